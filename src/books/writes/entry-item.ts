/**
 * An entry as an item of a lane, with the room that it needs in a request.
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
import { bookLimits, cellWords, EntryFlag, ItemKind } from "../../protocol/books/format.ts";
import { bookedHead, movedAccount } from "../../protocol/books/items.ts";
import type { Line, NewEntry } from "../../protocol/books/values.ts";
import { Operation } from "../../protocol/operations.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import type { Item } from "../transport/item.ts";
import type { EncodedEntry } from "./encode-entry.ts";
import type { Guard } from "./encode-moves.ts";

export interface PreparedEntry extends EncodedEntry {
  /** A copy of the caller's entry. It is there whenever a refusal or a retry may need it: see prepare-entry.ts. */
  readonly source?: { readonly entry: NewEntry; readonly booked: readonly Line[] | undefined };
}

/** The most cells that an account needs when it is opened or backdated. */
const accountCells = 6;
/** A guess at the accounts of the entry that another settles or reverses. With more, it is sent once more. */
const linkedAccounts = 4;
/** A request may do four units of work for each row of its room, and the largest branch takes one more than its accounts. */
const branchRows = Math.ceil((1 + bookLimits.branchAccounts) / 4);

export class EntryItem implements Item {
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
  readonly guards: readonly Guard[];
  readonly source: PreparedEntry["source"];

  /** @param by - Its poster, in place of the request's. */
  constructor(entry: PreparedEntry, dryRun: boolean, by?: string) {
    const { content, link, flags, accounts, lines } = entry;
    const padding = by === undefined ? undefined : posterPadding(by, flags);
    const cells = 1 + Math.ceil(((padding?.length ?? 0) + content.end - content.at) / cellWords);
    const moved = accounts + (link === "" ? 0 : linkedAccounts);
    const resultCells = (itemHeadWords + bookedHead.words + movedAccount.words * moved) / cellWords;
    const branches = entry.guards.length + entry.branchLines;
    this.kind = padding ? ItemKind.entryBy : dryRun ? ItemKind.dryRun : ItemKind.entry;
    this.padding = padding;
    this.content = content;
    this.rows = Math.max(cells, lines, (resultCells * roomMax) / writeReplyCellsMax);
    this.rowsMax = 2 * cells + lines + moved * accountCells + branches * branchRows;
    this.forces = (flags & EntryFlag.forces) !== 0;
    this.chart = entry.chart;
    this.key = entry.key;
    this.link = link;
    this.flags = flags;
    this.accounts = accounts;
    this.lines = lines;
    this.guards = entry.guards;
    this.source = entry.source;
  }
}
