/** `pacioli books define`: reads a chart file, and says what it changes. */
import type { Books, ChartChange, ChartPart, Unlimited } from "../../books/index.ts";
import { jsonLine, oneLine } from "../../import-export/export/text-forms.ts";
import { openText } from "../../import-export/import/open-table.ts";
import { parseStrictly } from "../../import-export/strict-json.ts";
import { bookLimits, jsonDepthMax } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Terminal } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { setTitles, splitTitles, type TitleChange } from "./chart-titles.ts";
import type { BooksValues } from "./syntax.ts";

/** With room for indentation. Characters. */
const fileSizeMax = 8 * bookLimits.chartBytes;

/** The library checks the content. */
export async function readChart(path: string, encoding: string | undefined): Promise<ChartPart> {
  let text = "";
  for await (const chunk of openText(path, undefined, encoding).chunks()) {
    text += chunk.text;
    if (text.length > fileSizeMax)
      throw new CommandError(`'${path}' is larger than a chart can be; check the path.`);
  }
  // A name can never be corrected, so none is stored with the mark of an unreadable byte.
  const unreadable = text.indexOf("\ufffd");
  if (unreadable !== -1) {
    const line = text.slice(0, unreadable).split("\n").length;
    throw new CommandError(
      `'${path}', line ${line}, has an unreadable character; save the file as UTF-8, or name its encoding, such as --encoding=windows-1252.`,
    );
  }
  try {
    return parseStrictly(`'${path}'`, text, jsonDepthMax) as ChartPart;
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    throw new CommandError(
      `${oneLine(error.message)}; write one object with "zone", "currencies" and "accounts".`,
    );
  }
}

export async function defineChart(
  books: Books,
  file: ChartPart,
  values: BooksValues,
  terminal: Terminal,
): Promise<void> {
  const dryRun = values["dry-run"];
  const { chart, titles } = splitTitles(file);
  const merged = await books.define(chart, { dryRun });
  const titled = merged.newerRevision === undefined ? await setTitles(books, titles, dryRun) : [];
  const defined = { ...merged, changes: [...merged.changes, ...titled] };
  if (values.json) return terminal.out(`${jsonLine(defined)}\n`);
  const { changes, unlimited, newerRevision } = defined;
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
  for (const each of unlimited) terminal.error(`pacioli: ${oneLine(unlimitedText(each))}\n`);
}

function changeText({ field, of, from, to }: ChartChange | TitleChange): string {
  const shown = (value: unknown): string => (value === null ? "none" : JSON.stringify(value));
  return `${of === undefined ? field : `${field} of ${of}`}: ${shown(from)} -> ${shown(to)}`;
}

function unlimitedText({ pattern, field, wider, names = [] }: Unlimited): string {
  const examples = names.length === 0 ? "" : ` In use: ${names.join(", ")}.`;
  return `${pattern} does not get the ${field} of ${wider}; if it needs one, give it its own.${examples}`;
}
