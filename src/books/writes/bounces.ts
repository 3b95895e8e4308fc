/**
 * A *bounce* takes a reversal back, as when a bank returns a refund. The original stays reversed, so the ledger refuses
 * to reverse it again. Reversing the bounce moves the same money, and this finds the bounces for the refusal to name.
 *
 *     order ◀─ refund ◀─ bounce ◀─ second refund ◀─ second bounce …
 *
 * Invariant: it only adds to a message. If a read fails, the refusal stays as the ledger gave it.
 */
import { EntryView } from "../../protocol/books/entry.ts";
import type { Refused } from "../../protocol/books/refused.ts";
import { type Currency, moneyText } from "../../protocol/books/texts.ts";
import type { Entry } from "../../protocol/books/values.ts";
import { textAt } from "../../protocol/books/words.ts";
import type { ReadChannel } from "../channel.ts";
import { correctStates, entriesOf } from "../entries.ts";
import type { Result } from "../lane.ts";
import { amountOf } from "../money.ts";
import type { EntryItem } from "./entry-item.ts";
import { refusalOf } from "./refusals.ts";

/** Enough for 1,000 refunds that have each bounced twice. */
const readsMax = 4096;
const namedMax = 3;

/** The refusals of one reply share a search for each target. A later reply may follow a newer bounce. */
const searches = new WeakMap<object, Map<ReadChannel, Map<string, Promise<Entry[]>>>>();

/** As `refusalOf`. */
export async function refusalWithWay(
  channel: ReadChannel,
  result: Result,
  item: EntryItem,
): Promise<Refused> {
  const refusal = refusalOf(result, item, item.chart);
  if (refusal.code !== "already_reversed" && refusal.code !== "exceeds_original") return refusal;
  try {
    const bounces = await sharedSearch(channel, result, item.link);
    const way = wayOf(channel, bounces, pairsOf(item, refusal.line));
    return way === undefined ? refusal : refusalOf(result, item, item.chart, way);
  } catch {
    return refusal;
  }
}

function sharedSearch(channel: ReadChannel, { memory }: Result, target: string): Promise<Entry[]> {
  const byChannel = searches.get(memory) ?? new Map<ReadChannel, Map<string, Promise<Entry[]>>>();
  const byTarget = byChannel.get(channel) ?? new Map<string, Promise<Entry[]>>();
  const search = byTarget.get(target) ?? channel.inOneHistory(() => bouncesOf(channel, target));
  searches.set(memory, byChannel.set(channel, byTarget.set(target, search)));
  return search;
}

/** Those that can still be reversed. */
async function bouncesOf(channel: ReadChannel, target: string): Promise<Entry[]> {
  const bounces: Entry[] = [];
  let keys = [target];
  for (let depth = 0, reads = 0; keys.length > 0; depth += 1) {
    const next: string[] = [];
    for await (const entry of entriesOf(channel, keys)) {
      next.push(...entry.followers);
      if (depth > 0 && depth % 2 === 0 && entry.reversible !== undefined) bounces.push(entry);
    }
    reads += keys.length;
    keys = next.slice(0, readsMax - reads);
  }
  await correctStates(channel, bounces);
  return bounces;
}

/** The lines that a reversal wants to take from: those of its refused line, or else of all. Empty if it wants all. */
function pairsOf({ content, chart }: EntryItem, refusedLine: number | undefined): Set<string> {
  const entry = new EntryView();
  entry.open(content.memory, content.at, content.end);
  const { moves } = entry;
  const nameOf = (place: number): string => textAt(moves.memory, moves.nameAt(place));
  const pairs = new Set<string>();
  for (let line = 0; line < moves.lines; line += 1) {
    if (line !== (refusedLine ?? line)) continue;
    const { code } = chart.numbered(moves.currency(moves.debit(line)));
    pairs.add(`${nameOf(moves.credit(line))}\n${nameOf(moves.debit(line))}\n${code}`);
  }
  return pairs;
}

function wayOf(
  channel: ReadChannel,
  bounces: readonly Entry[],
  pairs: ReadonlySet<string>,
): string | undefined {
  const named: string[] = [];
  for (const { key, reversible } of bounces) {
    const left = new Map<Currency, bigint>();
    for (const { debit, credit, amount } of reversible!) {
      const { units, currency } = amountOf("amount", amount, channel.chart!);
      const isWanted = pairs.size === 0 || pairs.has(`${debit}\n${credit}\n${currency.code}`);
      if (isWanted && units > 0n) left.set(currency, units + (left.get(currency) ?? 0n));
    }
    const amounts = Array.from(left, ([currency, units]) => moneyText(units, currency));
    if (amounts.length > 0) named.push(`${JSON.stringify(key)} (${amounts.join(", ")})`);
    if (named.length > namedMax) break;
  }
  if (named.length === 0) return undefined;
  if (named.length > namedMax) named[namedMax] = "further ones";
  return `; to reverse again what was taken back, reverse ${named.join(" and ")} instead`;
}
