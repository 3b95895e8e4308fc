/**
 * The entries of a report that asks about their tags, some at a time. A reversal or settlement that lacks a tag takes it
 * from the entry that it follows, and that one may have taken it in turn. The ledger's index knows only an entry's own
 * tags, so a filter goes down from those entries to their followers, and a follower looks up for the rest.
 *
 * Invariants:
 * - Each list has each of its entries once.
 * - It holds a few pages and a bounded number of followed entries, whatever the size of the book.
 */
import { checkReply } from "../../protocol/books/content.ts";
import { type BareEntry, readBareEntry } from "../../protocol/books/decode.ts";
import { dayMax, ItemKind } from "../../protocol/books/format.ts";
import type { Query } from "../../protocol/books/items.ts";
import { tagText } from "../input.ts";
import { type AskedTag, type Dimension, dimensionOf, type TagValues } from "../reads/asked-tags.ts";
import { pagesAhead } from "../reads/lists.ts";
import { itemsOf, lookUpAll } from "../transport/channel.ts";
import type { Snapshot } from "./snapshot.ts";

/** Tests shrink these. */
export const entryBudgets = {
  /** Posts wait while the ledger fills a page. */
  pageEntries: 2048,
  /** Of a page, so many are decoded together. Objects that live only briefly cost the garbage collector nothing. */
  decoded: 128,
  /** Followers that are read together. */
  followers: 256,
  /** The followed entries whose tags are kept. Any other takes a lookup. */
  kept: 2 ** 15,
};

/** The asked tags of one entry. */
interface Heir {
  values: TagValues;
  /** The key of the entry from which it has yet to take those that it lacks. */
  source: string | undefined;
}

type Entries = AsyncGenerator<BareEntry[]>;
type Test = (entry: BareEntry) => boolean;

export class TaggedEntries {
  /** How the text of each asked tag begins. */
  private readonly starts: readonly string[];
  /** By key. */
  private readonly kept = new Map<string, Heir>();

  constructor(
    private readonly snapshot: Snapshot,
    private readonly currency: number,
    private readonly asked: readonly AskedTag[] = [],
  ) {
    this.starts = asked.map(({ name }) => tagText(name, ""));
  }

  /** At least those that pass the filter and post at or below this name up to this day. */
  candidates(text: string, through: number): Entries {
    const wanted = this.asked[0]?.wanted;
    if (wanted === undefined) return this.list({ text, through }, entryBudgets.decoded);
    const start = this.starts[0]!;
    // A follower may have an earlier date, and a settlement other accounts, so neither narrows this list.
    return this.withFollowers(
      { tags: [start + wanted] },
      (entry) => ownValue(entry, start) === wanted,
      (follower) => ownValue(follower, start) === undefined,
    );
  }

  /** Those at or below this name that have any of the tags, and their reversals. */
  async *excluded(text: string, tags: readonly string[]): Entries {
    const firstTagOf = (entry: BareEntry) => tags.find((tag) => entry.tags.includes(tag));
    for (const tag of tags) {
      yield* this.withFollowers(
        { text, tags: [tag] },
        (entry) => firstTagOf(entry) === tag,
        (follower) => follower.isReversal && firstTagOf(follower) === undefined,
      );
    }
  }

  /** One for each entry. Undefined if that does not pass the filter. Calls must not overlap. */
  async dimensionsOf(entries: readonly BareEntry[]): Promise<(Dimension | undefined)[]> {
    const { kept } = this;
    if (kept.size > entryBudgets.kept) kept.clear();
    const heirs = entries.map((entry) => this.heirOf(entry, entry.followers.length > 0));
    for (let open = heirs; open.length > 0;) {
      const keys = new Set<string>();
      for (const { source } of open)
        if (source !== undefined && !kept.has(source)) keys.add(source);
      open = (await this.lookUp([...keys])).map((entry) => this.heirOf(entry, true));
      checkReply([...keys].every((key) => kept.has(key)));
    }
    return heirs.map((heir) => dimensionOf(this.asked, this.inherit(heir)));
  }

  private heirOf(entry: BareEntry, isFollowed: boolean): Heir {
    const values = this.starts.map((start) => ownValue(entry, start));
    const heir = { values, source: values.includes(undefined) ? entry.follows : undefined };
    if (isFollowed) this.kept.set(entry.key, heir);
    return heir;
  }

  /** A hold can be extended any number of times, so this does not recurse. */
  private inherit(heir: Heir): TagValues {
    if (heir.source === undefined) return heir.values;
    const chain: Heir[] = [];
    let above = heir;
    for (; above.source !== undefined; above = this.kept.get(above.source)!)
      checkReply(chain.push(above) <= this.kept.size);
    for (const next of chain.reverse()) {
      next.values = next.values.map((value, at) => value ?? above.values[at]);
      next.source = undefined;
      above = next;
    }
    return heir.values;
  }

  /** The listed entries that pass `isFirst`, and from them on all followers that pass `joins`. */
  private async *withFollowers(query: Omit<Query, "kind">, isFirst: Test, joins: Test): Entries {
    for await (const listed of this.list({ ...query, through: dayMax })) {
      const keys: string[] = [];
      for (let entries = listed.filter(isFirst); ;) {
        yield entries;
        for (const { followers } of entries) keys.push(...followers);
        if (keys.length === 0) break;
        entries = (await this.lookUp(keys.splice(-entryBudgets.followers))).filter(joins);
      }
    }
  }

  private async *list(given: Omit<Query, "kind">, size = entryBudgets.pageEntries): Entries {
    const query = { ...given, kind: ItemKind.listEntries, limit: entryBudgets.pageEntries };
    for await (const page of pagesAhead(this.snapshot, query)) {
      const reader = page.items();
      for (let left = page.count; left > 0; left -= size) {
        const entries: BareEntry[] = [];
        while (entries.length < Math.min(left, size))
          entries.push(readBareEntry(reader, this.currency));
        yield entries;
      }
    }
  }

  private async lookUp(keys: readonly string[]): Promise<BareEntry[]> {
    const read = async (text: string) =>
      itemsOf(await this.snapshot.read({ kind: ItemKind.readEntry, text }), (reader) =>
        readBareEntry(reader, this.currency),
      );
    return (await lookUpAll(keys, read)).flat();
  }
}

function ownValue({ tags }: BareEntry, start: string): string | undefined {
  return tags.findLast((text) => text.startsWith(start))?.slice(start.length);
}
