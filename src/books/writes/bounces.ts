/**
 * A *bounce* takes a reversal back, as when a bank returns a refund. One from before level 9 has given nothing back to the
 * original, so the ledger refuses to reverse that again. Reversing the bounce moves the same money, and this finds such
 * bounces for the refusal to name.
 *
 * Invariant: it only adds to a message. If a read fails, the refusal stays as the ledger gave it.
 */
import { nettingEntries } from "../../protocol/books/decode.ts";
import { EntryView } from "../../protocol/books/entry.ts";
import type { Refused } from "../../protocol/books/refused.ts";
import { type Currency, moneyText } from "../../protocol/books/texts.ts";
import type { Entry, Line } from "../../protocol/books/values.ts";
import { textAt } from "../../protocol/books/words.ts";
import { amountOf } from "../money.ts";
import { correctStates, entriesOf } from "../reads/entries.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { Result } from "../transport/item.ts";
import type { EntryItem } from "./entry-item.ts";
import { refusalOf } from "./refusals.ts";

/** Enough for 1,000 refunds that have each bounced twice. */
const readsMax = 4096;
const namedMax = 3;

/** The refusals of one reply share a search for each target. Later ones may find more. */
const searches = new WeakMap<object, Map<ReadChannel, Map<string, Promise<Entry[]>>>>();

const pairOf = ({ debit, credit, amount }: Line): string =>
  `${debit}\n${credit}\n${amount.slice(amount.indexOf(" ") + 1)}`;

/** As `refusalOf`. */
export async function refusalWithWay(
  channel: ReadChannel,
  result: Result,
  item: EntryItem,
): Promise<Refused> {
  const refusal = refusalOf(result, item);
  if (refusal.code !== "already_reversed" && refusal.code !== "exceeds_original") return refusal;
  try {
    const bounces = await sharedSearch(channel, result.memory, item.link);
    const pairs = pairsOf(item, refusal.line);
    const way = wayOf(channel, bounces, (pair) => pairs.size === 0 || pairs.has(pair));
    if (way === undefined) return refusal;
    const advice = `; to reverse again what was taken back, reverse ${way} instead`;
    return refusalOf(result, item, advice);
  } catch {
    return refusal;
  }
}

function sharedSearch(channel: ReadChannel, reply: object, target: string): Promise<Entry[]> {
  const byChannel = searches.get(reply) ?? new Map<ReadChannel, Map<string, Promise<Entry[]>>>();
  const byTarget = byChannel.get(channel) ?? new Map<string, Promise<Entry[]>>();
  const search = byTarget.get(target) ?? channel.inOneHistory(() => bouncesOf(channel, target));
  searches.set(reply, byChannel.set(channel, byTarget.set(target, search)));
  return search;
}

/** Those that have given nothing back, and can still be reversed. */
async function bouncesOf(channel: ReadChannel, target: string): Promise<Entry[]> {
  const bounces: Entry[] = [];
  for (let keys = [target], depth = 0, reads = 0; keys.length > 0; depth += 1) {
    const next: string[] = [];
    reads += keys.length;
    for await (const entry of entriesOf(channel, keys)) {
      if (depth > 0 && nettingEntries.has(entry)) continue;
      for (const key of entry.followers) if (reads + next.length < readsMax) next.push(key);
      if (depth > 0 && depth % 2 === 0 && entry.reversible !== undefined) bounces.push(entry);
    }
    keys = next;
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

/** Names the bounces that have something left between the wanted accounts. */
function wayOf(
  channel: ReadChannel,
  bounces: readonly Entry[],
  wants: (pair: string) => boolean,
): string | undefined {
  const named: string[] = [];
  for (const { key, reversible } of bounces) {
    const left = new Map<Currency, bigint>();
    for (const line of reversible!) {
      const { units, currency } = amountOf("amount", line.amount, channel.chart!);
      if (units > 0n && wants(pairOf(line))) left.set(currency, units + (left.get(currency) ?? 0n));
    }
    const amounts = Array.from(left, ([currency, units]) => moneyText(units, currency));
    if (amounts.length > 0) named.push(`${JSON.stringify(key)} (${amounts.join(", ")})`);
    if (named.length > namedMax) break;
  }
  if (named.length === 0) return undefined;
  if (named.length > namedMax) named[namedMax] = "further ones";
  return named.join(" and ");
}
