/** What `--words` says that a file's own words mean: a currency, or a side. Cells are translated before they are read. */
import { UserError } from "../../core/user-error.ts";
import { CellError, shown } from "../tables/table.ts";
import { isCurrencyLike } from "./cell-kinds.ts";
import { plain } from "./find-start.ts";

const wordsMax = 100;
/** Characters. */
const wordMax = 60;

const keyOf = (word: string): string => word.toLowerCase().replace(/(?<=.)\.$/, "");
const isSide = (meaning: string): boolean => meaning === "debit" || meaning === "credit";
const figure = /^\D*\d(?:[\d.,'’ ]*\d)?\D*$/;
const markOf = (side: string): string => (side === "debit" ? " DR" : " CR");
/** The dash in `12.-` and the hyphen in `GIFT-CARD 5` are none. */
const sign = /(?<![.,][-–]?)(?!(?<=\p{L})-\p{L})[-−–+]/u;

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
  /** The words that were given with a final dot. */
  private readonly dotted = new Set<string>();
  private readonly shifts = new Map<number, number>();
  /** Finds the words beside a figure, and their dots. */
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
      if (word.endsWith(".")) this.dotted.add(keyOf(word));
    }
    const words = [...this.meanings.keys()]
      .filter((word) => /[\p{L}\p{Sc}*]/u.test(word) && !/\d/.test(word))
      .sort((a, b) => b.length - a.length)
      .map((word) => word.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&"));
    const source = String.raw`(?<![\p{L}\p{Sc}])(${words.join("|")})(?![\p{L}\p{Sc}])(\.?)`;
    this.pattern = words.length === 0 ? undefined : new RegExp(source, "giu");
  }

  /** A code that stands for itself names a currency that is to be set apart. @throws {UserError} */
  refuseUnknownCurrencies(currencies: Readonly<Record<string, number>>): void {
    const codes = Object.keys(currencies).map(keyOf);
    for (const meaning of this.meanings.values()) {
      if (isSide(meaning) || codes.includes(keyOf(meaning)) || isCurrencyLike(meaning)) continue;
      if (this.meanings.get(keyOf(meaning)) === meaning) continue;
      throw new UserError(
        `--words has the meaning ${shown(meaning)}, which is neither debit, credit nor a currency; correct it, or add that currency with 'pacioli books define'.`,
      );
    }
  }

  get isEmpty(): boolean {
    return this.meanings.size === 0;
  }

  /** Whether a sign, or the lack of one, has a meaning. */
  get hasSigns(): boolean {
    return !this.isEmpty && ["", ..."-−–+"].some((each) => this.meanings.has(each));
  }

  has(word: string): boolean {
    return this.meanings.has(keyOf(word));
  }

  /** The power of ten that would change the figure if the dot of `Rs.500` were a decimal mark. */
  shiftOf(figure: number): number | undefined {
    return this.shifts.get(Math.abs(figure));
  }

  /** The meaning of a whole cell, or else the cell. */
  of(cell: string): string {
    return cell && this.inSide(cell);
  }

  /** In a column of sides, an empty cell may have a meaning too. */
  inSide(cell: string): string {
    return this.isEmpty ? cell : (this.meanings.get(keyOf(cell)) ?? cell);
  }

  /**
   * Spells a figure as in `EUR 5.00 DR`.
   * @param role - Of its column. A column of debits needs no `DR`.
   * @param onOpenDot - Gets the advice for a figure such as `R.50`, which may be 50 or 0.50.
   */
  inFigure(cell: string, role = "", onOpenDot?: (advice: string) => void): string {
    if (this.pattern === undefined || !figure.test(cell)) return cell;
    let [before, after] = ["", ""];
    const rest = cell.replace(this.pattern, (whole, word: string, dot: string, at: number) => {
      const meaning = this.meanings.get(keyOf(word));
      if (meaning === undefined) return whole;
      if (!isSide(meaning)) before += `${meaning} `;
      else if (meaning !== role) after += markOf(meaning);
      const digits = dot && /^(\d+)\D*$/.exec(cell.slice(at + whole.length))?.[1];
      if (!digits) return "";
      // As without the option, `Rs.500` is an abbreviation, and `$.50` is half a dollar.
      if (this.dotted.has(keyOf(word)) || /\p{Ll}$/u.test(word)) {
        this.shifts.set(Number(digits), -digits.length);
        return "";
      }
      if (!/\p{Sc}$/u.test(word)) {
        onOpenDot?.(
          `${shown(cell)} has a dot that may belong to ${shown(word)}; add ${wordsOption(meaning, `${word}.`)} if it does, or write a 0 before it.`,
        );
      }
      return dot;
    });
    const bare = plain(rest.replace("()", ""));
    // The currency is read only directly beside the digits.
    return before + (before ? bare.replace(/^([dc]r)\.? ?(\d.*)/i, "$2 $1") : bare) + after;
  }

  /** For an amount that has no column of sides: gives it the side that its sign, or the lack of one, is said to mean. */
  inSigned(text: string): string {
    if (!this.hasSigns || !/\d/.test(text) || /[dc]r\.?$/i.test(text)) return text;
    const written = sign.exec(text)?.[0] ?? "";
    const isPlus = written === "+";
    const meaning = this.meanings.get(written) ?? (written && !isPlus && this.meanings.get("-"));
    if (!meaning || !isSide(meaning) || (written === "" && text.includes("("))) return text;
    return plain(text.replace(sign, "")) + markOf(meaning);
  }
}
