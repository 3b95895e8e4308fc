// @module-tag quick
/** Links between pages lead somewhere, and so do the names of pages in comments. */
import { dirname, join, sep } from "node:path";
import { expect, test } from "vitest";
import { anchorsOf, exists, linksOf, pagesIn, sectionsOf, sourcesIn } from "./pages.ts";

const pages = pagesIn(".");
const anchors = new Map(pages.map((page) => [page.path, anchorsOf(page)]));
const sections = new Map(pages.map((page) => [page.path, sectionsOf(page)]));

test("relative links and their anchors exist", () => {
  const broken: string[] = [];
  let links = 0;
  for (const page of pages) {
    for (const link of linksOf(page)) {
      links += 1;
      const [file, anchor] = link.split("#") as [string, string?];
      const target = file === "" ? page.path : join(dirname(page.path), file);
      const found =
        exists(target) && (anchor === undefined || anchors.get(target)?.has(anchor) === true);
      if (!found) broken.push(`${page.path}: ${link}`);
    }
  }
  expect(broken).toEqual([]);
  expect(links).toBeGreaterThan(50);
});

test("the index links every page of the documentation", () => {
  const index = pages.find(({ path }) => path === join("docs", "README.md"))!;
  const linked = new Set([index.path, ...linksOf(index).map((link) => join("docs", link))]);
  const paths = pagesIn("docs").map(({ path }) => path);
  expect(paths.filter((path) => !linked.has(path))).toEqual([]);
  expect(paths.length).toBeGreaterThan(50);
});

test("anchors are made as GitHub makes them", () => {
  const prose = "# `pending_id`\n## What to do: a [link](x.md), and more\n## Twice\n## Twice";
  expect([...anchorsOf({ path: "", prose, blocks: [] })]).toEqual([
    "pending_id",
    "what-to-do-a-link-and-more",
    "twice",
    "twice-1",
  ]);
});

/** Blocks that begin a line, and what stands behind two slashes: neither occurs in strings here. */
const comment = /^\s*\/\*[\s\S]*?\*\/|(?:^|\s)\/\/ .*$/gm;

/**
 * What comments cite: `docs/protocol/wire.md`, with its path from the project's root, and `§3.1`, which is a section of
 * the page that was named last.
 */
function citationsOf(text: string): { page: string; section: string | undefined }[] {
  const comments = [...text.matchAll(comment)].map(([part]) => part).join("\n");
  let last = "a page";
  return [...comments.matchAll(/([\w./-]+\.md)\b|§(\d+(?:\.\d+)*)/g)].map(([, page, section]) => {
    last = page ?? last;
    return { page: last, section };
  });
}

const leadsNowhere = ({ page, section }: { page: string; section: string | undefined }): boolean =>
  section === undefined
    ? !exists(page)
    : sections.get(page.replaceAll("/", sep))?.has(section) !== true;

test("pages and sections that comments name exist", () => {
  const sources = ["src", "test", "native"].flatMap(sourcesIn);
  const cited = sources.flatMap(({ path, text }) =>
    citationsOf(text).map((citation) => ({ path, ...citation })),
  );
  expect(cited.filter(leadsNowhere)).toEqual([]);
  expect(cited.filter(({ section }) => section !== undefined).length).toBeGreaterThan(50);
});

test("a wrong name in a comment is noticed, whatever it is that is wrong", () => {
  const wrongIn = (text: string): string[] =>
    citationsOf(text)
      .filter(leadsNowhere)
      .map(({ page, section }) => `${page} ${section ?? ""}`.trim());
  expect(
    wrongIn("/** As docs/protocol/wire.md §3 and §4.1 say. */\nconst name = 'no.md §9';"),
  ).toEqual([]);
  expect(wrongIn("/** As wire.md has it. */")).toEqual(["wire.md"]);
  expect(wrongIn("/**\n * As in docs/protocol/wire.md\n * §3, §44.\n */")).toEqual([
    "docs/protocol/wire.md 44",
  ]);
  expect(wrongIn(`call(); ${"//"} docs/protocol/gone.md §1`)).toEqual([
    "docs/protocol/gone.md",
    "docs/protocol/gone.md 1",
  ]);
  expect(wrongIn("/** The table of §1. */")).toEqual(["a page 1"]);
});
