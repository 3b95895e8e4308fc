// @module-tag nightly
/** Runs every command of the page "Closing a month" in its order, and compares what the page shows of their output. */
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "csv-parse/sync";
import { afterAll, expect, test } from "vitest";
import { mainScript } from "../../src/cli/paths.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { pagesIn } from "../docs/pages.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { wordsOf } from "../support/shell-words.ts";

afterAll(cleanUp);

const { blocks } = pagesIn("docs/guide/closing-a-month.md")[0]!;
const editedMatches = blocks.find(({ language }) => language === "csv")!.text;
const steps = blocks.flatMap(({ language, text }) =>
  text
    .replaceAll("\\\n", "")
    .split(/^(?:\$ )?pacioli /m)
    .slice(1)
    .map((step) => {
      const [command, ...output] = step.split("\n");
      return { command: command!, shown: language === "console" ? output.join("\n") : undefined };
    }),
);

const withoutTimes = (text: string): string => text.replace(/known at \S+Z/g, "known at a time");

test("the month is closed as the page says", () => {
  const cwd = temporaryFolder();
  cpSync(join(projectRoot, "examples", "closing"), cwd, { recursive: true });
  let handedOver = "";
  for (const { command, shown } of steps) {
    const [line, target] = command.split(" > ");
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [mainScript, ...wordsOf(line!)],
      { cwd, encoding: "utf8", timeout: 120_000 },
    );
    if (shown !== undefined)
      expect(withoutTimes(stdout + stderr), command).toBe(withoutTimes(shown));
    expect(status, `${command}\n${stderr}`).toBe(/^pacioli: /m.test(shown ?? "") ? 1 : 0);
    if (target !== undefined) handedOver = stdout;
    if (command.includes("--write-matches")) {
      const path = join(cwd, "matches.csv");
      const unedited = editedMatches.replace(/^([^,]+),\d,/gm, "$1,,");
      expect(readFileSync(path, "utf8")).toBe(`\ufeff${unedited}`);
      writeFileSync(path, editedMatches);
    }
  }
  const rows = parse<Record<string, string>>(handedOver, { columns: true });
  const net = (some: typeof rows): number =>
    some.reduce((sum, row) => sum + Number(row["debit"]) - Number(row["credit"]), 0);
  expect(net(rows)).toBe(0);
  expect(net(rows.filter((row) => row["account"] === "assets:bank"))).toBe(10_842.5 - 8800);
  const supplies = rows.filter((row) => row["account"] === "expenses:supplies");
  expect(supplies).toMatchObject([
    { debit: "54.00" },
    { credit: "54.00", reverses: supplies[0]!["key"] },
    { debit: "45.00" },
  ]);
}, 300_000);
