/**
 * A short chart can imply an amount for each rule and currency. It is refused before those are written out. The programs
 * run with a heap and a processor time in which that would fail.
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { type ChartPart, openBooks } from "../../src/books/index.ts";
import type { Chart, LimitPart } from "../../src/protocol/books/chart.ts";
import { chartJson } from "../../src/protocol/books/chart-notes.ts";
import { bookLimits } from "../../src/protocol/books/format.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { cleanUp, mainScript, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

const folder = temporaryFolder();
const objectOf = <T>(length: number, pair: (index: number) => [string, T]): Record<string, T> =>
  Object.fromEntries(Array.from({ length }, (_, index) => pair(index)));
const byCurrency = <T>(value: T) =>
  objectOf(bookLimits.currencies, (index) => [`C${index}`, value]);
const currencies = byCurrency(2);
const names = (limits: object, count = 4900) =>
  objectOf(count, (index) => [`d:${index}`, { type: "asset" as const, ...limits }]);
const below = (min: LimitPart, accounts: Chart["accounts"]): Chart => ({
  zone: "UTC",
  currencies,
  accounts: { "d:*": { type: "asset", min }, ...accounts },
});
const overdrafts = below("0", names({ min: { C0: "-5" } }));
const tooLarge = `a chart may have at most ${bookLimits.chartBytes} bytes`;

/** The limit counts seconds of processor time, so a busy machine does not matter. */
function capped(...args: string[]) {
  const line = 'ulimit -t 8 && exec "$0" --max-old-space-size=96 "$@"';
  return spawnSync("sh", ["-c", line, process.execPath, ...args], {
    cwd: projectRoot,
    encoding: "utf8",
  });
}

function fileWith(name: string, content: unknown): string {
  writeFileSync(join(folder, name), JSON.stringify(content));
  return join(folder, name);
}

/** Defines the parts in turn, and prints what comes of each. */
const program = `import { readFileSync } from "node:fs";
  import { openBooks } from "pacioli/books";
  const books = await openBooks(":memory:");
  for (const part of JSON.parse(readFileSync(process.argv[1], "utf8")))
    console.log(await books.define(part).then(() => "defined", ({ code }) => code));
  await books.close();`;

function outcomes(parts: ChartPart[]): string[] {
  const path = fileWith("parts.json", parts);
  const { status, stdout, stderr } = capped("--input-type=module", "--eval", program, path);
  expect(status, stderr).toBe(0);
  return stdout.trimEnd().split("\n");
}

test.each<[string, ChartPart[]]>([
  ["state one currency, and inherit the others", [overdrafts]],
  ["inherit a long list", [below(byCurrency("0"), names({}))]],
  [
    "have an amount for all others",
    [{ zone: "UTC", currencies, accounts: names({ max: { "*": "9" } }) }],
  ],
  [
    "turn a limit for all currencies into a list",
    [
      { zone: "UTC", currencies, accounts: names({ min: "0" }) },
      { accounts: names({ min: { C0: "-5" } }) },
    ],
  ],
  [
    "get many new currencies",
    [
      { zone: "UTC", currencies: { C0: 2 }, accounts: names({ min: { "*": "0" } }) },
      { currencies },
    ],
  ],
  [
    "begin to inherit",
    [
      { ...below("0", names({ min: "-5" }, 1)), inherit: false },
      { ...overdrafts, inherit: true },
    ],
  ],
])("a chart is refused early if its many rules %s", (_, parts) => {
  expect(outcomes(parts)).toEqual([...parts.slice(1).map(() => "defined"), "too_large"]);
});

test("as many rules and currencies fit if each rule gets few amounts", () => {
  expect(outcomes([below({ C1: "0", "*": null }, names({ min: { C0: "-5" } }))])).toEqual([
    "defined",
  ]);
});

test("the command refuses such a chart early", () => {
  const file = `--file=${join(folder, "books.pacioli")}`;
  const { status, stderr } = capped(
    mainScript,
    "books",
    "define",
    fileWith("chart.json", overdrafts),
    file,
  );
  expect([status, stderr]).toEqual([1, expect.stringContaining(tooLarge)]);
});

test("a chart that fills its bytes with the shortest amounts is stored", async () => {
  const letters = [..."ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"];
  const min = Object.fromEntries(letters.map((code) => [code, "0"]));
  const chart: Chart = {
    zone: "UTC",
    currencies: Object.fromEntries(letters.map((code) => [code, 0])),
    accounts: names({ min, max: min }, 598),
  };
  expect(bookLimits.chartBytes - chartJson(chart).length).toBeLessThan(2000);
  const books = await openBooks(":memory:");
  await books.define(chart);
  expect(await books.chart()).toMatchObject(chart);
  await books.close();
});
