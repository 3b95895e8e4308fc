/** What counts as a match in a search. The console uses it too, so it needs nothing of Node.js. */
import type { Line } from "../../protocol/books/values.ts";

/** Without case and accents. Upper case has one form of sigma, and writes "ß" as "SS". */
function folded(text: string): string {
  if (!/[\u0080-\uffff]/.test(text)) return text.toUpperCase();
  return text
    .normalize("NFKD")
    .replace(/[\u0300-\u036f]/g, "")
    .replace(/[\u2018\u2019]/g, "'")
    .toLowerCase()
    .toUpperCase();
}

/** Runs of letters and digits, with one space before and after each. */
const spaced = (text: string): string => ` ${text} `.replace(/[^\p{L}\p{N}]+/gu, " ");

/** Null if there are none, and the search then finds everything. */
export const wordsOf = (wanted: string): string[] | null => folded(wanted).match(/\S+/g);

/**
 * Each word must be a part of one of the texts, or a whole word in one of the ids. Many ids are random digits and letters,
 * among which "fee" or "1042" would occur by chance. No character is a wildcard.
 */
export function wordMatcher(
  wanted: string,
): (texts: readonly (string | null | undefined)[], ids?: readonly string[]) => boolean {
  const words = wordsOf(wanted);
  if (words === null) return () => true;
  return (texts, ids = []) => {
    const text = folded(texts.join(" "));
    const id = folded(ids.join(" "));
    let idWords: string | undefined;
    return words.every((word) => {
      if (text.includes(word)) return true;
      if (!id.includes(word)) return false;
      idWords ??= spaced(id);
      return idWords.includes(spaced(word));
    });
  };
}

/** A bound for all currencies may have more decimals than this one. Then it allows no part of the smallest unit. */
export function limitUnits(limit: string, decimals: number, bound: "min" | "max"): bigint {
  const [whole, fraction = ""] = limit.split(".");
  const units = BigInt(whole + fraction.padEnd(decimals, "0").slice(0, decimals));
  if (!/[1-9]/.test(fraction.slice(decimals))) return units;
  if (limit.startsWith("-")) return bound === "max" ? units - 1n : units;
  return bound === "min" ? units + 1n : units;
}

/** Both ends are included. */
export interface AmountRange {
  readonly least: string;
  readonly most: string;
  /** Undefined for any currency. */
  readonly code: string | undefined;
}

const digitsMax = 40;
const number = String.raw`\d{1,${digitsMax}}(?:\.\d{1,${digitsMax}})?`;
const rangePattern = new RegExp(
  String.raw`^(?:[-+]?(${number})|(${number})\.\.(${number}))(?: ([A-Za-z][\w.-]{0,23}))?$`,
);

/** Reads `"49.99"` or `"40..50"`, with or without a currency. Null for other text, and for a range that runs backwards. */
export function rangeOf(text: string): AmountRange | null {
  const [, exact, least = exact, most = exact, code] = rangePattern.exec(text) ?? [];
  if (least === undefined || most === undefined) return null;
  const isInOrder = limitUnits(least, digitsMax, "min") <= limitUnits(most, digitsMax, "max");
  return isInOrder ? { least, most, code } : null;
}

export interface MatchedAmount {
  readonly code: string;
  readonly units: bigint;
  readonly decimals: number;
}

/**
 * The first amount of an entry that lies in the range, or null. A payment is often booked in parts, such as a net amount
 * and its tax. So it may be the entry's total, a line, or one account's debits, credits or change. Currencies are never
 * added up.
 */
export function matchedAmount(range: AmountRange, lines: readonly Line[]): MatchedAmount | null {
  const currencies = new Map<string, { decimals: number; moves: Move[] }>();
  for (const { debit, credit, amount } of lines) {
    const [figure, code] = amount.split(" ") as [string, string];
    if (code !== (range.code ?? code)) continue;
    // The ledger's amounts have exactly their currency's decimals.
    const [whole, fraction = ""] = figure.split(".");
    if (!currencies.has(code)) currencies.set(code, { decimals: fraction.length, moves: [] });
    currencies.get(code)!.moves.push({ debit, credit, units: BigInt(whole + fraction) });
  }
  for (const [code, { decimals, moves }] of currencies) {
    const least = limitUnits(range.least, decimals, "min");
    const units = unitsWithin(moves, least, limitUnits(range.most, decimals, "max"));
    if (units !== undefined) return { code, units, decimals };
  }
  return null;
}

interface Move {
  readonly debit: string;
  readonly credit: string;
  readonly units: bigint;
}

function unitsWithin(moves: readonly Move[], least: bigint, most: bigint): bigint | undefined {
  const total = moves.reduce((sum, { units }) => sum + units, 0n);
  if (total <= most) return total >= least ? total : undefined;
  const fits = (units: bigint): boolean => least <= units && units <= most;
  const line = moves.find(({ units }) => fits(units));
  if (line) return line.units;
  const debits = new Map<string, bigint>();
  const credits = new Map<string, bigint>();
  for (const { debit, credit, units } of moves) {
    debits.set(debit, (debits.get(debit) ?? 0n) + units);
    credits.set(credit, (credits.get(credit) ?? 0n) + units);
  }
  // An account through which money only passes has no change to find.
  const foundOn = (side: Map<string, bigint>, other: Map<string, bigint>) =>
    [...side]
      .flatMap(([name, sum]) => [sum, sum - (other.get(name) ?? 0n)])
      .find((units) => units > 0n && fits(units));
  return foundOn(debits, credits) ?? foundOn(credits, debits);
}
