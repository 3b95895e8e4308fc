/** The programs of this folder and the manual, compiled against the built package, as an ES module and as CommonJS. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";
import { pagesIn } from "../docs/pages.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

const directive = /\/\/ @ts-expect-error (.*)/;

function programOf(name: string): string {
  const text = readFileSync(join(import.meta.dirname, `${name}.ts`), "utf8");
  return text.replace("../../src/books/index.ts", "pacioli/books");
}

/** The README's program, with a wrong name and a wrong currency. CommonJS has no top-level `await`. */
const [firstImport, ...firstLines] = pagesIn("README.md")[0]!
  .blocks.find(({ language }) => language === "js")!
  .text.split("\n");
const readme = `${firstImport}
  export async function main() {
    ${firstLines.join("\n")}
    // @ts-expect-error '"walets:ada"' is not assignable
    books.balance("walets:ada", "USD");
    // @ts-expect-error '"12.50 UDS"' is not assignable
    books.post("k", { lines: [{ debit: ada, credit: bob, amount: "12.50 UDS" }] });
  }`;

const rules = Array.from({ length: 500 }, (_, n) => `"g${n % 50}:a${n}${n % 5 ? "" : ":*"}"`);
const programs = {
  readme,
  manual: pagesIn("docs/guide/charts.md")[0]!.blocks.find(({ text }) => text.includes("NamesOf"))!
    .text,
  plain: programOf("plain-books"),
  typed: programOf("typed-books"),
  large: `import { type Books, openBooks } from "pacioli/books";
    export async function large(): Promise<Books> {
      const books = await openBooks("x", { chart: { accounts: { ${rules.map((rule) => `${rule}: { type: "asset" }`)} } } });
      books.post("k", { lines: [{ debit: "g49:a499", credit: "g45:a495:ada", amount: "1 USD" }] });
      // @ts-expect-error '"g49:a500"' is not assignable
      books.balance("g49:a500", "USD");
      return books;
    }`,
};

test("only the mistakes fail to compile, and each error names its mistake", () => {
  // Within the project, where `pacioli/books` is the project itself.
  const folder = temporaryFolder(join(projectRoot, "build"));
  const files: string[] = [];
  const expected: Record<string, unknown> = {};
  for (const [name, text] of Object.entries(programs)) {
    for (const file of [`${name}.mts`, `${name}.cts`]) {
      const lines = text.split("\n").map((line, index) => {
        const message = directive.exec(line)?.[1];
        if (message) expected[`${file}(${index + 2}`] = expect.stringContaining(message);
        return line.replace(directive, "");
      });
      writeFileSync(join(folder, file), lines.join("\n"));
      files.push(file);
    }
  }
  const compiler = join(projectRoot, "node_modules", "typescript", "bin", "tsc");
  const settings = ["--ignoreConfig", "--noEmit", "--target", "es2023", "--module", "nodenext"];
  const { stdout } = spawnSync(process.execPath, [compiler, ...settings, "--strict", ...files], {
    cwd: folder,
    encoding: "utf8",
  });
  // Indented lines explain the error before them.
  const errors = stdout.match(/^\S.*/gm) ?? [];
  expect(Object.fromEntries(errors.map((line) => [line.split(",")[0], line]))).toEqual(expected);
});
