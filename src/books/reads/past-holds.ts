/**
 * What postings do not say about holds, worked out from the holds themselves: what was captured or released with an
 * earlier date, what had reached its deadline before the ledger recorded that, and what holds could still add at a past
 * moment.
 */
import { readEntry } from "../../protocol/books/decode.ts";
import { QueryFlag } from "../../protocol/books/format.ts";
import { dayText, momentText } from "../../protocol/books/texts.ts";
import type { Entry, Line } from "../../protocol/books/values.ts";
import { amountOf } from "../money.ts";
import type { ReadChannel } from "../transport/channel.ts";
import { findEntry, isDueAt } from "./entries.ts";
import { entrySource, readPage } from "./lists.ts";

/** What a hold reserves between two accounts in one currency. */
export interface Reserved {
  readonly debit: string;
  readonly credit: string;
  units: bigint;
}

const least = (a: bigint, b: bigint): bigint => (a < b ? a : b);

/** Those that the totals of that moment count, overdue or not. The empty name is the whole book. */
async function* openHolds(
  channel: ReadChannel,
  account: string,
  at: bigint,
  changedThrough = 0,
): AsyncGenerator<Entry[]> {
  const filter = { ...(account && { account }), state: "held", knownAt: momentText(at) } as const;
  const flags = QueryFlag.held | (changedThrough === 0 ? 0 : QueryFlag.overdue);
  const { query } = await entrySource(channel, filter);
  const source = { query: { ...query, flags, changedThrough }, read: readEntry };
  let after: string | undefined;
  do {
    const { items, next } = await readPage(channel, async () => source, { after, limit: 1000 });
    yield items.filter(({ state }) => state === "held");
    after = next;
  } while (after !== undefined);
}

function reservedBy(
  channel: ReadChannel,
  lines: readonly Line[],
  code: string,
): Map<string, Reserved> {
  const byPair = new Map<string, Reserved>();
  for (const { debit, credit, amount } of lines) {
    const { units, currency } = amountOf("amount", amount, channel.chart!);
    const pair = `${debit}\n${credit}`;
    if (currency.code === code)
      byPair.set(pair, { debit, credit, units: units + (byPair.get(pair)?.units ?? 0n) });
  }
  return byPair;
}

/** What the holds that touch the name reserved at that moment. */
export async function* reservedAt(
  channel: ReadChannel,
  account: string,
  code: string,
  at: bigint,
): AsyncGenerator<Reserved> {
  for await (const holds of openHolds(channel, account, at))
    for (const { remaining } of holds) yield* reservedBy(channel, remaining!, code).values();
}

/**
 * Of what the totals count as reserved at `then`: what was overdue, and what was later captured, released or replaced by
 * less, with a date up to `day`. Such a capture is in the day's posted balance already.
 */
export async function* endedSince(
  channel: ReadChannel,
  account: string,
  code: string,
  { then, day, knownAt }: { then: bigint; day: number; knownAt: bigint },
): AsyncGenerator<Reserved> {
  const endedOf = async (hold: Entry): Promise<Reserved[]> => {
    const reserved = reservedBy(channel, hold.remaining!, code);
    if (isDueAt(hold, then)) return [...reserved.values()];
    if (then === knownAt) return [];
    const left = reservedBy(channel, hold.remaining!, code);
    const change = (lines: readonly Line[], to: (units: bigint, given: bigint) => bigint): void => {
      const given = reservedBy(channel, lines, code);
      for (const [pair, each] of left) each.units = to(each.units, given.get(pair)?.units ?? 0n);
    };
    const { followers } = (await findEntry(channel, hold.key, knownAt))!;
    for (let keys = followers.slice(hold.followers.length); keys.length > 0;) {
      const entries = await Promise.all(keys.map((key) => findEntry(channel, key, knownAt)));
      keys = [];
      for (const { hold: renewed, action, date, lines, followers } of entries as Entry[]) {
        // An extension goes on under another key.
        if (renewed !== undefined) keys = followers;
        if (date > dayText(day)) continue;
        if (action === "increase") change(lines, (units, more) => units + more);
        else if (action?.endsWith("-part"))
          change(lines, (units, part) => units - least(units, part));
        else change(renewed === undefined ? [] : lines, least);
      }
    }
    for (const [pair, each] of reserved) each.units -= least(each.units, left.get(pair)!.units);
    return [...reserved.values()];
  };
  // If later entries do not count, the first day lets the ledger leave out the most.
  const changedThrough = then === knownAt ? 1 : day;
  for await (const holds of openHolds(channel, account, then, changedThrough))
    yield* (await Promise.all(holds.map(endedOf))).flat();
}
