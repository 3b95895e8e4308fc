/**
 * A *bounce* takes a reversal back, as when a bank returns a refund. The original stays reversed, so the ledger refuses
 * to reverse it again. Reversing the bounce moves the same money, and this finds the bounces for the refusal to name.
 * If the original has enough left, the ledger books the refund instead, and a warning names them (../traps/watch.ts).
 *
 *     order ◀─ refund ◀─ bounce ◀─ second refund ◀─ second bounce …
 *
 * Invariant: it only adds to a message. If a read fails, the refusal stays as the ledger gave it.
 */
import { checkReply } from "../../protocol/books/content.ts";
import { EntryView } from "../../protocol/books/entry.ts";
import type { Refused } from "../../protocol/books/refused.ts";
import { type Currency, moneyText } from "../../protocol/books/texts.ts";
import type { Entry, Line } from "../../protocol/books/values.ts";
import { textAt } from "../../protocol/books/words.ts";
import { amountOf } from "../money.ts";
import { correctStates, entriesOf, findEntry } from "../reads/entries.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { Result } from "../transport/item.ts";
import type { Doubt } from "../traps/doubts.ts";
import type { EntryItem } from "./entry-item.ts";
import { refusalOf } from "./refusals.ts";

/** Enough for 1,000 refunds that have each bounced twice. */
const readsMax = 4096;
const namedMax = 3;

/** It can still be reversed. */
interface Bounce {
  readonly entry: Entry;
  /** The reversal of the original, with which its chain begins. */
  readonly refund: Entry;
}

interface Reversals {
  readonly original: Entry;
  /** By key. */
  readonly refunds: ReadonlyMap<string, Entry>;
  readonly bounces: readonly Bounce[];
}

/** The refusals of one reply share a search for each target, as do the looks of one round. Later ones may find more. */
const searches = new WeakMap<object, Map<ReadChannel, Map<string, Promise<Reversals>>>>();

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
    const { bounces } = await sharedSearch(channel, result.memory, item.link);
    const pairs = pairsOf(item, refusal.line);
    const way = wayOf(channel, bounces, (pair) => pairs.size === 0 || pairs.has(pair));
    if (way === undefined) return refusal;
    const advice = `; to reverse again what was taken back, reverse ${way} instead`;
    return refusalOf(result, item, advice);
  } catch {
    return refusal;
  }
}

/** Of a reversal that is booked. @param takesAll - It has no lines. */
export function doubtOfRefund(key: string, target: string, takesAll: boolean): Doubt {
  return {
    code: "PACIOLI_REFUND_IGNORES_BOUNCE",
    subject: key,
    async look(channel) {
      const { original, refunds, bounces } = await sharedSearch(channel, channel, target);
      const own = refunds.get(key);
      if (own === undefined) return null;
      const earlier = bounces.filter(({ entry }) => entry.recorded < own.recorded);
      const way = wayOf(
        channel,
        earlier,
        (pair, { refund }) => takesAll || mayRepeat(original, refund, own, pair),
      );
      if (way === undefined) return null;
      return `${JSON.stringify(key)} counts against what is left of ${JSON.stringify(target)}, which excludes an earlier reversal although that was taken back; to reverse that amount again, reverse ${way}`;
    },
  };
}

/** Whether the second refund may mean the same as the first between these accounts. Memos can tell items apart. */
function mayRepeat(original: Entry, first: Entry, second: Entry, pair: string): boolean {
  const items = new Set(
    original.lines.flatMap((line) => (pairOf(line) === pair && line.memo) || []),
  );
  const memosOf = ({ lines }: Entry): string[] =>
    lines
      .filter((line) => pairOf({ ...line, debit: line.credit, credit: line.debit }) === pair)
      .map(({ memo = "" }) => (items.has(memo) ? memo : ""));
  const before = new Set(memosOf(first));
  return memosOf(second).some((memo) => memo === "" || before.has(memo) || before.has(""));
}

function sharedSearch(channel: ReadChannel, occasion: object, target: string): Promise<Reversals> {
  const byChannel =
    searches.get(occasion) ?? new Map<ReadChannel, Map<string, Promise<Reversals>>>();
  const byTarget = byChannel.get(channel) ?? new Map<string, Promise<Reversals>>();
  const search = byTarget.get(target) ?? channel.inOneHistory(() => reversalsOf(channel, target));
  searches.set(occasion, byChannel.set(channel, byTarget.set(target, search)));
  return search;
}

async function reversalsOf(channel: ReadChannel, target: string): Promise<Reversals> {
  const original = await findEntry(channel, target);
  checkReply(original !== undefined);
  const refunds = new Map<string, Entry>();
  const bounces: Bounce[] = [];
  /** The keys of one depth, each with the refund of its chain. */
  let keys = new Map<string, Entry | null>(original!.followers.map((key) => [key, null]));
  for (let depth = 1, reads = 1; keys.size > 0; depth += 1) {
    const next = new Map<string, Entry>();
    reads += keys.size;
    for await (const entry of entriesOf(channel, [...keys.keys()])) {
      const refund = keys.get(entry.key) ?? entry;
      for (const key of entry.followers) if (reads + next.size < readsMax) next.set(key, refund);
      if (depth === 1) refunds.set(entry.key, entry);
      if (depth % 2 === 0 && entry.reversible !== undefined) bounces.push({ entry, refund });
    }
    keys = next;
  }
  await correctStates(
    channel,
    bounces.map(({ entry }) => entry),
  );
  return { original: original!, refunds, bounces };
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
  bounces: readonly Bounce[],
  wants: (pair: string, bounce: Bounce) => boolean,
): string | undefined {
  const named: string[] = [];
  for (const bounce of bounces) {
    const { key, reversible } = bounce.entry;
    const left = new Map<Currency, bigint>();
    for (const line of reversible!) {
      const { units, currency } = amountOf("amount", line.amount, channel.chart!);
      if (units > 0n && wants(pairOf(line), bounce))
        left.set(currency, units + (left.get(currency) ?? 0n));
    }
    const amounts = Array.from(left, ([currency, units]) => moneyText(units, currency));
    if (amounts.length > 0) named.push(`${JSON.stringify(key)} (${amounts.join(", ")})`);
    if (named.length > namedMax) break;
  }
  if (named.length === 0) return undefined;
  if (named.length > namedMax) named[namedMax] = "further ones";
  return named.join(" and ");
}
