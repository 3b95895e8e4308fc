/**
 * Takes an entry from its caller to the lane, and judges a result that is not `ok`.
 *
 * Invariant: the caller's objects are read before `begin` returns. Either they are encoded then, or copied.
 *
 * What lives until the reply is an instance of a class. V8 allocates an object literal in the old generation once most
 * of its kind have survived a collection, and there the dead ones keep young objects alive. That costs a third more time.
 */

import type { Content } from "../../protocol/books/content.ts";
import {
  itemHeadWords,
  posterPadding,
  roomMax,
  writeReplyCellsMax,
} from "../../protocol/books/envelope.ts";
import { BookStatus, cellWords, EntryFlag, ItemKind } from "../../protocol/books/format.ts";
import { bookedHead, movedAccount } from "../../protocol/books/items.ts";
import type { Line, NewEntry } from "../../protocol/books/values.ts";
import { Operation } from "../../protocol/operations.ts";
import { type Channel, hasCode } from "../channel.ts";
import { repeatsCopy, repeatsUndone } from "../entries.ts";
import type { KnownChart } from "../known-chart.ts";
import { type Item, type Result, type Series, Waiter } from "../lane.ts";
import { copyOfEntry, type EncodedEntry, encodeEntry } from "./encode-entry.ts";
import { checkEntry } from "./guards.ts";
import { withOlderData } from "./older-data.ts";
import { levelTooLow, refusalOf } from "./refusals.ts";

/** The most cells that an account needs when it is opened or backdated. */
const accountCells = 6;
/** A guess at the accounts of the entry that another settles or reverses. With more, it is sent once more. */
const linkedAccounts = 4;

type SentEntry = Omit<EncodedEntry, "guards" | "oddNames" | "isEmptyCapture" | "echo">;

export class EntryItem implements Item, SentEntry {
  readonly operation = Operation.postEntries;
  readonly dated = true;
  readonly kind: number;
  readonly padding: Uint32Array | undefined;
  readonly content: Content;
  readonly rows: number;
  readonly rowsMax: number;
  readonly forces: boolean;
  /** The ledger judges only entries that were sent with its current chart, so this one has every currency of a result. */
  chart: KnownChart;
  readonly key: string;
  readonly link: string;
  readonly flags: number;
  readonly accounts: number;
  readonly lines: number;

  /** @param by - Its poster, in place of the request's. */
  constructor(entry: SentEntry, dryRun: boolean, by?: string) {
    const { content, link, flags, accounts, lines } = entry;
    const padding = by === undefined ? undefined : posterPadding(by, flags);
    const cells = 1 + Math.ceil(((padding?.length ?? 0) + content.end - content.at) / cellWords);
    const moved = accounts + (link === "" ? 0 : linkedAccounts);
    const resultCells = (itemHeadWords + bookedHead.words + movedAccount.words * moved) / cellWords;
    this.kind = padding ? ItemKind.entryBy : dryRun ? ItemKind.dryRun : ItemKind.entry;
    this.padding = padding;
    this.content = content;
    this.rows = Math.max(cells, lines, (resultCells * roomMax) / writeReplyCellsMax);
    this.rowsMax = 2 * cells + lines + moved * accountCells;
    this.forces = (flags & EntryFlag.forces) !== 0;
    this.chart = entry.chart;
    this.key = entry.key;
    this.link = link;
    this.flags = flags;
    this.accounts = accounts;
    this.lines = lines;
  }
}

/** A copy needs no guards: it was checked when it was first booked. */
const isReady = ({ flags, guards, oddNames, isEmptyCapture }: EncodedEntry): boolean =>
  (flags & EntryFlag.copied) !== 0 || (guards.length + oddNames.length === 0 && !isEmptyCapture);

/** Subclasses turn the result into what their caller gets. */
export abstract class EntryWaiter extends Waiter {
  /** Undefined until it enters the lane. */
  item!: EntryItem;
  /** The caller's object, for older-data.ts. */
  private data: unknown;

  constructor(
    protected readonly channel: Channel,
    series: Series | null,
  ) {
    super(series);
  }

  /** Every error goes to `fail`. See `post` for the arguments. */
  begin(key: string, entry: NewEntry, dryRun = false, booked?: readonly Line[], by?: string): void {
    try {
      const ready = this.encode(key, entry, booked);
      this.data = entry.data;
      const turn = this.channel.inTurn(ready);
      if (turn instanceof Promise) void this.enterLater(turn, dryRun, by);
      else this.enter(turn, dryRun, by);
    } catch (error) {
      this.fail(error);
    }
  }

  private encode(
    key: string,
    entry: NewEntry,
    booked: readonly Line[] | undefined,
  ): EncodedEntry | Promise<EncodedEntry> {
    const { chart } = this.channel;
    try {
      const encoded = chart && encodeEntry(key, entry, chart, booked);
      if (encoded !== null && isReady(encoded)) return encoded;
    } catch (error) {
      if (!hasCode(error, "unknown_currency")) throw error;
    }
    return this.encodeLater(key, copyOfEntry(entry), booked);
  }

  private encodeLater(
    key: string,
    copy: NewEntry,
    booked: readonly Line[] | undefined,
  ): Promise<EncodedEntry> {
    const { channel } = this;
    return channel.inOneHistory(async () => {
      const encoded = await channel.withChart((chart) => encodeEntry(key, copy, chart, booked));
      if (isReady(encoded)) return encoded;
      await this.beforeChecks?.();
      return checkEntry(channel, copy, encoded);
    });
  }

  /** What the reads of guards.ts wait for. */
  protected beforeChecks?(): Promise<void>;

  private async enterLater(
    turn: Promise<EncodedEntry>,
    dryRun: boolean,
    by: string | undefined,
  ): Promise<void> {
    try {
      this.enter(await turn, dryRun, by);
    } catch (error) {
      this.fail(error);
    }
  }

  protected enter(encoded: EncodedEntry, dryRun: boolean, by: string | undefined): void {
    this.item = new EntryItem(encoded, dryRun, by);
    this.channel.startWrite(this);
  }

  /** For any status but `ok`. @throws {Refused} unless the key has this entry already. */
  protected async requireReplay(result: Result): Promise<void> {
    const { channel, item } = this;
    if (result.status === BookStatus.exists) return;
    if (result.status === BookStatus.unknownBook) throw channel.unknownBook();
    if (result.status === BookStatus.malformed && (item.flags & EntryFlag.extended) !== 0)
      throw levelTooLow("action, force, upTo and the memo of a line need");
    if (result.status === BookStatus.keyReused) {
      if (this.data !== undefined && (await this.repeatsOlderData())) return;
      if (await repeatsCopy(channel, item.key, item.content)) return;
      if (await repeatsUndone(channel, item.key, item.content)) return;
    }
    throw refusalOf(result, item, item.chart);
  }

  private async repeatsOlderData(): Promise<boolean> {
    const { channel, item } = this;
    const content = await withOlderData(channel, item.key, item.content, this.data);
    if (content === null) return false;
    const { status } = await channel.write(new EntryItem({ ...item, content }, true));
    return status === BookStatus.exists;
  }
}
