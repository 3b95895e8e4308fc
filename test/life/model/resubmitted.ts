/**
 * What `resubmit` must do with the events that a restore has left out (docs/operating/export.md): each happens again at
 * the present hour, with its old date and amounts, and a bound on its old side. An item stands for one line of the
 * restore's files, or one chain.
 *
 * Invariant: an item holds only what its call had changed, so nothing brings a deleted one back.
 */
import { createHash } from "node:crypto";
import { makeSettling } from "../../reference/make.ts";
import { TransferFlag } from "../../reference/records.ts";
import {
  asBooked,
  atLevel,
  type BookCall,
  type BookEffect,
  byList,
  type Call,
  isPart,
  type Transfers,
} from "./calls.ts";
import type { Model, Past } from "./model.ts";

export interface Item<Kind> {
  readonly event: Kind;
  readonly moved?: readonly string[] | undefined;
  readonly acknowledged?: Call | undefined;
}
export type BookItem = Item<BookCall | BookEffect>;
export type PlainItem = Item<Transfers> & { readonly expires?: bigint };

export function bookItems(later: readonly Past[]): BookItem[] {
  return later.flatMap(({ event, outcome, acknowledged }): BookItem[] => {
    const { status, recorded = true, changed, moved, expired } = outcome;
    if (expired) return expired.entries.map((hold) => ({ event: { kind: "end-hold", ...hold } }));
    if (!("book" in event) || status !== "ok" || !recorded) return [];
    if (event.kind === "update") return [{ event: { ...event, settings: changed! } }];
    if (event.kind === "lock") return [{ event: { ...event, reopen: true } }];
    return [
      { event: event.kind === "post" ? asBooked(event, outcome) : event, moved, acknowledged },
    ];
  });
}

export function plainItems(later: readonly Past[]): PlainItem[] {
  return later.flatMap(({ event, outcome: { moved, expired }, acknowledged }): PlainItem[] => {
    if (expired) return expired.transfers.map((id) => ({ event: voidOf(id), expires: id }));
    if (event.kind !== "transfers" || moved === undefined) return [];
    const chain = event.chain.map((transfer, at) => ({ ...transfer, amount: BigInt(moved[at]!) }));
    return [{ event: { ...event, chain }, moved, acknowledged }];
  });
}

function voidOf(pendingId: bigint): Transfers {
  const digest = createHash("sha256").update(`expiry of ${pendingId}`).digest("hex");
  const id = BigInt(`0x${digest.slice(0, 32)}`);
  const chain = [makeSettling(id, pendingId, 0n, TransferFlag.voidPendingTransfer)];
  return { kind: "transfers", chain };
}

/** A hold that ends among the items has no deadline. */
export function withoutEndedDeadlines(items: readonly BookItem[]): BookItem[] {
  const ends = ({ event }: BookItem, book: string, key: string): boolean =>
    event.book === book &&
    (event.kind === "end-hold"
      ? event.key === key
      : event.kind === "post" && event.settles === key && !isPart(event));
  return items.map((item) => {
    const { event } = item;
    const hasEnd =
      event.kind === "post" && event.hold && items.some((end) => ends(end, event.book, event.key));
    return hasEnd ? { ...item, event: { ...event, hold: {} } } : item;
  });
}

/** Applies the items, and returns those that are refused or move other amounts than they did. */
export function resubmit<Kind extends BookItem | PlainItem>(
  model: Model,
  items: readonly Kind[],
  level: number,
): Kind[] {
  const isFaulty = (item: Kind): boolean => {
    const { event, moved, acknowledged } = item;
    // An expiry asks for nothing if its hold has ended, or was deleted from the list.
    if ("expires" in item && model.plain.pendingStates.get(item.expires!) !== "pending")
      return false;
    const now = model.apply(atLevel(event, level), acknowledged);
    if (now.status !== "ok") model.dropRefusal();
    return now.status !== "ok" || (moved !== undefined && `${now.moved}` !== `${moved}`);
  };
  return byList(items, ({ event }) => event).flatMap((group) => {
    const posts = group.flatMap(({ event }) =>
      event.kind === "post" ? atLevel(event, level) : [],
    );
    return group.length > 1 && model.refusalsOf(posts) !== null ? group : group.filter(isFaulty);
  });
}
