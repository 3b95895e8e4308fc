/** The pages of the documentation, as texts with code blocks, headings and links. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { projectRoot } from "../../src/service/project-root.ts";

export interface Block {
  readonly language: string;
  readonly text: string;
  /** Line of the page on which it begins. */
  readonly line: number;
  /** Nothing but empty lines stands between the block before and this one. */
  readonly followsBlock: boolean;
}

export interface Page {
  /** From the project's root. */
  readonly path: string;
  /** Without code blocks. */
  readonly prose: string;
  readonly blocks: readonly Block[];
}

/** What is made or installed, not written. */
const skipped = new Set(["node_modules", "dist", "build", "data", "coverage", "prebuilt"]);

/** Files in a folder, with those in the folders within. */
function* filesIn(folder: string, ending: RegExp): Generator<string> {
  for (const name of readdirSync(folder).sort()) {
    if (skipped.has(name) || name.startsWith(".")) continue;
    const path = join(folder, name);
    if (statSync(path).isDirectory()) yield* filesIn(path, ending);
    else if (ending.test(name)) yield path;
  }
}

/** All pages in a folder of the project, or the one page of that name. */
export function pagesIn(name: string): Page[] {
  const path = join(projectRoot, name);
  const files = statSync(path).isDirectory() ? [...filesIn(path, /\.md$/)] : [path];
  return files.map(readPage);
}

/** The code blocks of a page from a heading on, such as `## Resize`. */
export function blocksFrom(name: string, heading: string): Block[] {
  const start = readFileSync(join(projectRoot, name), "utf8").split("\n").indexOf(heading);
  if (start < 0) throw new Error(`${name} has no heading '${heading}'`);
  return pagesIn(name)[0]!.blocks.filter(({ line }) => line > start);
}

function readPage(path: string): Page {
  const prose: string[] = [];
  const blocks: Block[] = [];
  let open: { language: string; line: number; followsBlock: boolean; lines: string[] } | null =
    null;
  let followsBlock = false;
  for (const [index, line] of readFileSync(path, "utf8").split("\n").entries()) {
    if (open !== null) {
      if (line.trimEnd() !== "```") {
        open.lines.push(line);
        continue;
      }
      blocks.push({ ...open, text: open.lines.map((one) => `${one}\n`).join("") });
      open = null;
      followsBlock = true;
    } else if (line.startsWith("```")) {
      open = { language: line.slice(3).trim(), line: index + 1, followsBlock, lines: [] };
    } else {
      prose.push(line);
      if (line.trim() !== "") followsBlock = false;
    }
  }
  if (open !== null) throw new Error(`${path}: the block of line ${open.line} does not end`);
  return { path: relative(projectRoot, path), prose: prose.join("\n"), blocks };
}

/** Names by which links reach the page's headings, made as GitHub makes them. */
export function anchorsOf({ prose }: Page): Set<string> {
  const anchors = new Set<string>();
  for (const [, title] of prose.matchAll(/^#{1,6} +(.+?)\s*$/gm)) {
    const text = title!.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1").toLowerCase();
    const anchor = text.replace(/[^\p{L}\p{N}\p{M}_\- ]/gu, "").replaceAll(" ", "-");
    let unique = anchor;
    for (let count = 1; anchors.has(unique); count += 1) unique = `${anchor}-${count}`;
    anchors.add(unique);
  }
  return anchors;
}

/** Numbers of the page's sections: 4.1 for `### 4.1 Order of checks`. */
export function sectionsOf({ prose }: Page): Set<string> {
  return new Set(
    [...prose.matchAll(/^#{1,6} +(\d+(?:\.\d+)*)\.? /gm)].map(([, number]) => number!),
  );
}

/** Targets of links and images that lie in the project. */
export function linksOf({ prose }: Page): string[] {
  const text = prose.replace(/`[^`\n]*`/g, "");
  return [...text.matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target]) => target!)
    .filter((target) => !/^[a-z]+:/.test(target));
}

export interface Source {
  /** From the project's root. */
  readonly path: string;
  readonly text: string;
}

/** Programs, tests and headers in a folder of the project. */
export function sourcesIn(name: string): Source[] {
  const files = [...filesIn(join(projectRoot, name), /\.(ts|mjs|cc|h)$/)];
  return files.map((path) => ({
    path: relative(projectRoot, path),
    text: readFileSync(path, "utf8"),
  }));
}

export const exists = (path: string): boolean => existsSync(join(projectRoot, path));
