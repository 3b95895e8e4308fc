/** `pacioli books define`: reads a chart file, and says what it changes. */

import { channelOf } from "../../books/book.ts";
import { define } from "../../books/charts/define.ts";
import type { Books, ChartChange, ChartPart } from "../../books/index.ts";
import { requireValues } from "../../books/missing.ts";
import { jsonLine, oneLine } from "../../formats/sheets/text-forms.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { setTitles, splitTitles, type TitleChange } from "./chart-titles.ts";
import { readJson } from "./json-file.ts";
import type { BooksValues } from "./syntax.ts";

export async function readChart(path: string, encoding: string | undefined): Promise<ChartPart> {
  const advice = 'write one object with "zone", "currencies" and "accounts"';
  return (await readJson(path, encoding, "a chart", advice)) as ChartPart;
}

/** With a line for each currency and pattern. */
export function chartText(chart: object): string {
  const block = (value: object, indent: string): string => {
    const fields = Object.entries(value).map(([name, field]) => {
      const isBlock = indent === "" && typeof field === "object";
      return `${indent}  ${jsonLine(name)}: ${isBlock ? block(field, "  ") : jsonLine(field)}`;
    });
    return `{\n${fields.join(",\n")}\n${indent}}`;
  };
  return block(chart, "");
}

const countingNote =
  "pacioli: counting the existing accounts for the new shared limits; if this is interrupted, repeat the command\n";

export async function defineChart(
  books: Books,
  file: ChartPart,
  values: BooksValues,
  terminal: Terminal,
): Promise<void> {
  const dryRun = values["dry-run"];
  const { chart, titles } = splitTitles(file);
  const warnings: string[] = [];
  const warn = ({ text }: { text: string }): void =>
    void warnings.push(`pacioli: ${oneLine(text)}\n`);
  const channel = channelOf(books);
  let steps = 0;
  const counted = (): void => {
    steps += 1;
    if (steps === 1) terminal.error(countingNote);
  };
  requireValues("strict", "a chart", chart);
  const merged = await define(channel, chart, { dryRun }, { counted });
  for (const { pattern, field, wider, names = [] } of dryRun ? merged.unlimited : []) {
    const inUse = names.length === 0 ? "" : `; in use: ${names.join(", ")}`;
    warn({ text: `${pattern} does not get the ${field} of ${wider}${inUse}` });
  }
  if (merged.needSide !== undefined) warn({ text: needSideText(merged.needSide) });
  for (const { account, fields } of merged.missBelow ?? [])
    warn({
      text: `${account} has accounts below it that are outside its ${fields.join(" and ")}; to cover them, set the same again with 'pacioli books update'`,
    });
  const titled = merged.newerRevision === undefined ? await setTitles(books, titles, dryRun) : [];
  const defined = { ...merged, changes: [...merged.changes, ...titled] };
  for (const warning of warnings) terminal.error(warning);
  if (values.json) return terminal.out(`${jsonLine(defined)}\n`);
  const { changes, newerRevision } = defined;
  const print = (text: string): void => terminal.out(`${oneLine(text)}\n`);
  if (newerRevision !== undefined) {
    print(
      `ignored revision ${chart.revision}, because the book ${values.book} has ${newerRevision}`,
    );
  } else if (dryRun) {
    for (const change of changes) print(changeText(change));
    print(`would ${changes.length === 0 ? "not change" : "define"} the book ${values.book}`);
  } else {
    print(`defined the book ${values.book}`);
  }
}

const needSideText = (branches: readonly string[]): string =>
  `${branches.join(" and ")} would allow accounts of both sides, so a guard or upTo there that has no side would be refused; add side to those first`;

function changeText({ field, of, from, to }: ChartChange | TitleChange): string {
  const shown = (value: unknown): string => (value === null ? "none" : JSON.stringify(value));
  return `${of === undefined ? field : `${field} of ${of}`}: ${shown(from)} -> ${shown(to)}`;
}
