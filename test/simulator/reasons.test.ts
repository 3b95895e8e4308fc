/** docs/internals/failed-seeds.md explains every reason for which a seed can fail. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const folder = join("test", "simulator", "checkers");

/** What the checkers say, with `…` for what differs. Some pass on what others have found. */
function reasons(): string[] {
  const found: string[] = [];
  for (const name of readdirSync(folder)) {
    if (name.endsWith(".test.ts")) continue;
    const source = readFileSync(join(folder, name), "utf8");
    for (const [, call] of source.matchAll(/\bfail\(([\s\S]*?)\);\n/g)) {
      const parts = [...call!.matchAll(/`([^`]*)`|"([^"]*)"/g)].map(([, a, b]) => a ?? b);
      const reason = parts.join("").replace(/\$\{[^}]*\}/g, "…");
      if (/[a-z]+ [a-z]+/.test(reason)) found.push(reason);
    }
  }
  return found;
}

/** The first column of the tables. */
function explained(): RegExp[] {
  const page = readFileSync(join("docs", "internals", "failed-seeds.md"), "utf8");
  const [, section] = /## How to read a reason\n([\s\S]*?)\n## /.exec(page)!;
  const cells = [...section!.matchAll(/^\| (.*?) \| /gm)].map(([, cell]) => cell!);
  const texts = cells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map(([, text]) => text!));
  return texts
    .filter((text) => /[a-z]{2}/.test(text))
    .map((text) => new RegExp(text.split("…").map(literally).join(".*")));
}

function literally(text: string): string {
  return text.trim().replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
}

test("every reason that a checker gives is in the tables of the page", () => {
  const known = explained();
  const all = reasons();
  expect(all.length).toBeGreaterThan(60);
  expect(all.filter((reason) => !known.some((pattern) => pattern.test(reason)))).toEqual([]);
});
