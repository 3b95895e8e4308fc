/** What `--words` says that a file's own words mean: a currency, or a side. Cells are translated before they are read. */
import { UserError } from "../../core/user-error.ts";
import { CellError, shown } from "../../formats/tables/table.ts";
import { plain } from "./find-start.ts";

const wordsMax = 100;
/** Characters. */
const wordMax = 60;

const keyOf = (word: string): string => word.toLowerCase().replace(/(?<=.)\.$/, "");
const isSide = (meaning: string): boolean => meaning === "debit" || meaning === "credit";

/** As it is typed in a shell. */
export function wordsOption(meaning: string, word: string): string {
  const pair = `${meaning}=${word.length > wordMax ? "WORD" : word}`;
  return /^[\w=./+\-\P{ASCII}]*$/u.test(pair)
    ? `--words=${pair}`
    : `--words='${pair.replaceAll("'", "'\\''")}'`;
}

export const unknownSideError = (word: string): CellError =>
  new CellError(
    "side",
    `${shown(word)} is neither debit nor credit; add ${wordsOption("debit", word)} or ${wordsOption("credit", word)} to say which, or delete the row if it moved no money.`,
  );

export class Words {
  private readonly meanings = new Map<string, string>();
  /** Finds the words beside a figure. A dot ends an abbreviation, except in `$.50`. */
  private readonly pattern: RegExp | undefined;

  /** @param option - Each is `MEANING=WORD`, or several with commas between. @throws {UserError} */
  constructor(option: readonly string[] = []) {
    const pairs = option.flatMap((list) => list.split(/,(?= ?[\w.-]+ ?=)/));
    if (pairs.length > wordsMax)
      throw new UserError(`--words has more than ${wordsMax} words; give only those of this file.`);
    for (const pair of pairs) {
      const [, start = "", word = ""] = /^([A-Za-z][\w.-]{0,23}) ?= ?(.*)$/.exec(plain(pair)) ?? [];
      const meaning = isSide(start.toLowerCase()) ? start.toLowerCase() : start;
      if (word.length > wordMax || (word === "" && !isSide(meaning))) {
        throw new UserError(
          `--words has ${shown(pair)}; write MEANING=WORD, with debit, credit or a currency's code, and a word of at most ${wordMax} characters.`,
        );
      }
      if ((this.meanings.get(keyOf(word)) ?? meaning) !== meaning)
        throw new UserError(`--words gives ${shown(word)} two meanings; leave one out.`);
      this.meanings.set(keyOf(word), meaning);
    }
    const words = [...this.meanings.keys()]
      .filter((word) => /[\p{L}\p{Sc}*]/u.test(word) && !/\d/.test(word))
      .sort((a, b) => b.length - a.length)
      .map((word) => word.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&"));
    const source = String.raw`(?<![\p{L}\p{Sc}])(${words.join("|")})(?![\p{L}\p{Sc}])(?:(?<!\p{Sc})\.)?`;
    this.pattern = words.length === 0 ? undefined : new RegExp(source, "giu");
  }

  has(word: string): boolean {
    return this.meanings.has(keyOf(word));
  }

  /** The meaning of a whole cell, or else the cell. */
  of(cell: string): string {
    return cell && this.inSide(cell);
  }

  /** In a column of sides, an empty cell may have a meaning too. */
  inSide(cell: string): string {
    return this.meanings.size === 0 ? cell : (this.meanings.get(keyOf(cell)) ?? cell);
  }

  /** Spells a figure as in `EUR 5.00 DR`. @param role - Of its column. A column of debits needs no `DR`. */
  inFigure(cell: string, role = ""): string {
    if (this.pattern === undefined || !/^\D*\d(?:[\d.,'’ ]*\d)?\D*$/.test(cell)) return cell;
    let [before, after] = ["", ""];
    const rest = cell.replace(this.pattern, (whole, word: string) => {
      const meaning = this.meanings.get(keyOf(word));
      if (meaning === undefined) return whole;
      if (!isSide(meaning)) before += `${meaning} `;
      else if (meaning !== role) after += meaning === "debit" ? " DR" : " CR";
      return "";
    });
    return before + plain(rest.replace("()", "")) + after;
  }
}
