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

/**
 * A payment is often booked in parts, such as a net amount and its tax. So besides a line, the amount may be the entry's
 * total, or one account's debits, credits or change. Currencies are never added up.
 * @param code - Undefined for any currency.
 */
export function amountMatcher(
  whole: string,
  fraction: string,
  code: string | undefined,
): (lines: readonly Line[]) => boolean {
  const digits = fraction.replace(/0+$/, "");
  return (lines) => {
    const currencies = new Map<string, { wanted: bigint; moves: Move[] }>();
    for (const { debit, credit, amount } of lines) {
      const [number, currency] = amount.split(" ") as [string, string];
      // The ledger's amounts have exactly their currency's decimals.
      const [before, decimals = ""] = number.split(".");
      if (currency !== (code ?? currency) || digits.length > decimals.length) continue;
      if (!currencies.has(currency)) {
        const wanted = BigInt(whole + digits.padEnd(decimals.length, "0"));
        currencies.set(currency, { wanted, moves: [] });
      }
      currencies.get(currency)!.moves.push({ debit, credit, units: BigInt(before + decimals) });
    }
    return [...currencies.values()].some(({ wanted, moves }) => hasUnits(moves, wanted));
  };
}

interface Move {
  readonly debit: string;
  readonly credit: string;
  readonly units: bigint;
}

function hasUnits(moves: readonly Move[], wanted: bigint): boolean {
  if (moves.some(({ units }) => units === wanted)) return true;
  const total = moves.reduce((sum, { units }) => sum + units, 0n);
  if (total <= wanted || wanted === 0n) return total === wanted;
  const debits = new Map<string, bigint>();
  const credits = new Map<string, bigint>();
  for (const { debit, credit, units } of moves) {
    debits.set(debit, (debits.get(debit) ?? 0n) + units);
    credits.set(credit, (credits.get(credit) ?? 0n) + units);
  }
  const isOn = (side: Map<string, bigint>, other: Map<string, bigint>): boolean =>
    [...side].some(([name, sum]) => sum === wanted || sum - (other.get(name) ?? 0n) === wanted);
  return isOn(debits, credits) || isOn(credits, debits);
}
