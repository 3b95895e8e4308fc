// @module-tag quick
/** The compiler keeps logged codes within `logCodes`. These tests tie that list to the manual and to the sources. */
import { expect, test } from "vitest";
import { logCodes } from "../../src/core/log.ts";
import { pagesIn, sourcesIn } from "./pages.ts";

const sources = sourcesIn("src").filter(({ path }) => !/\.test\.ts$|core.log\.ts$/.test(path));

test("the manual explains each code once, and no other", () => {
  const [, tables] = pagesIn("docs/operating/troubleshooting.md")[0]!.prose.split("\n## Codes\n");
  const rows = [...tables!.matchAll(/^\| (`[^|]+`) \| \S.+ \|$/gm)];
  const explained = rows.flatMap(([, codes]) => codes!.replaceAll("`", "").split(", "));
  expect(explained.sort()).toEqual([...logCodes].sort());
});

test("each code is in use", () => {
  const unused = logCodes.filter((code) => !sources.some(({ text }) => text.includes(`"${code}"`)));
  expect(unused).toEqual([]);
});

// Some callbacks take the code as an optional argument, so the compiler does not insist on it.
test("each call that logs a warning or an error passes a code", () => {
  const call = /(?:log|onLog|write)\(\s*"(?:warn|error)",.*?\)[;,]$/gms;
  const calls = sources.flatMap(({ text }) => text.match(call) ?? []);
  expect(calls.length).toBeGreaterThan(30);
  expect(calls.filter((text) => !/,\s+(code|"[a-z_]+"),?\s*\)+[;,]$/.test(text))).toEqual([]);
});
