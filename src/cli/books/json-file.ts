/** Reads a chart or an entry from a file. The library checks the content. */
import { oneLine } from "../../formats/sheets/text-forms.ts";
import { parseStrictly } from "../../formats/strict-json.ts";
import { openText } from "../../formats/tables/open-table.ts";
import { bookLimits, jsonDepthMax } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { CommandError } from "../command-error.ts";

/** With room for indentation. Characters. */
const fileSizeMax = 8 * Math.max(bookLimits.chartBytes, bookLimits.entryBytes);

/** @param advice - For a file that is no JSON. */
export async function readJson(
  path: string,
  encoding: string | undefined,
  what: string,
  advice: string,
): Promise<unknown> {
  let text = "";
  for await (const chunk of openText(path, encoding).chunks()) {
    text += chunk.text;
    if (text.length > fileSizeMax)
      throw new CommandError(`'${path}' is larger than ${what} can be; check the path.`);
  }
  // A name can never be corrected, so none is stored with the mark of a character that another program has lost.
  const unreadable = text.indexOf("\ufffd");
  if (unreadable !== -1) {
    const line = text.slice(0, unreadable).split("\n").length;
    throw new CommandError(
      `'${path}', line ${line}, has the mark of a lost character (U+FFFD); correct it.`,
    );
  }
  try {
    return parseStrictly(`'${path}'`, text, jsonDepthMax);
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    throw new CommandError(`${oneLine(error.message)}; ${advice}.`);
  }
}
