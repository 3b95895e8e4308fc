/**
 * Opens accounts without booking anything. Only an entry can open one, so a tool posts a hold of zero between the accounts
 * and releases it at once. Unlike a posted zero, that shows in no statement and makes no later entry late.
 *
 * The keys depend only on the arguments, so a repetition books nothing more.
 */
import { createHash } from "node:crypto";
import { bookLimits } from "../../protocol/books/format.ts";
import type { Day, Force, Line, NewEntry } from "../../protocol/books/values.ts";

/** With the longest names, so many lines still fit an entry. */
const linesMax = 250;

export interface Opening {
  readonly key: string;
  readonly entry: NewEntry;
}

export const currencyOf = ({ amount }: Line): string => amount.slice(amount.indexOf(" ") + 1);

/**
 * Yields each hold, and then its release.
 * @param recorded - Of the entry that has these lines, or of the first of their list.
 * @param force - Of those entries. It lets the holds pass the same freezes.
 */
export function* openingHolds(
  recorded: string,
  date: Day,
  given: readonly Line[],
  force: readonly Force[],
): Generator<Opening> {
  const thawed = new Set(
    force.flatMap(({ account, past }) => (past.includes("frozen") ? account : [])),
  );
  const size = thawed.size > bookLimits.forces ? bookLimits.forces / 2 : linesMax;
  for (let at = 0; at < given.length; at += size) {
    const lines = given
      .slice(at, at + size)
      .map((line) => ({ debit: line.debit, credit: line.credit, amount: `0 ${currencyOf(line)}` }));
    const entry: NewEntry = { date, hold: {}, lines };
    const names = new Set(lines.flatMap(({ debit, credit }) => [debit, credit]));
    const frozen = [...thawed].filter((name) => names.has(name));
    if (frozen.length > 0) entry.force = frozen.map((account) => ({ account, past: ["frozen"] }));
    const digest = createHash("sha256").update(`${recorded} ${JSON.stringify(entry)}`);
    const key = `opening:${digest.digest("hex").slice(0, 32)}`;
    yield { key, entry };
    yield { key: `${key}:release`, entry: { date, settles: key, lines: [] } };
  }
}
