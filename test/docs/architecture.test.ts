// @module-tag quick
/** The architecture page names folders and files, which move. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "../..");
const page = readFileSync(join(root, "docs/internals/architecture.md"), "utf8");

function foldersIn(folder: string): string[] {
  return readdirSync(join(root, "src", folder), { withFileTypes: true })
    .filter((each) => each.isDirectory())
    .map(({ name }) => (folder === "" ? name : `${folder}/${name}`));
}

test("the table of layers has every folder", () => {
  const rows = [...page.matchAll(/^\| \[?`([a-z\d./-]+)`/gm)].map(([, folder]) => folder);
  const folders = foldersIn("").flatMap((folder) =>
    ["tools", "edges"].includes(folder) ? foldersIn(folder) : folder,
  );
  expect(folders.filter((folder) => !rows.includes(folder))).toEqual([]);
});

test("the paths that the page names exist", () => {
  const paths = [...page.matchAll(/`([a-z]+\/[\w./-]*)`/g)]
    .map(([, path]) => path!)
    .filter((path) => !/^(dist|pacioli)\//.test(path));
  const exists = (path: string) => ["", "src"].some((top) => existsSync(join(root, top, path)));
  expect(paths.length).toBeGreaterThan(50);
  expect(paths.filter((path) => !exists(path))).toEqual([]);
});
