/**
 * What an undo must give (docs/operating/restore.md): every event happens again at its old hour, except the named ones.
 *
 * Invariants: a refusal stays one. An acknowledged key stays used. An entry that stays has its old amounts. It is
 * dropped only if a rule now refuses it, or if it takes all that is left of another and that has changed. A version that
 * it had expected is no such rule. A list stays or goes as a whole. A bound is judged on the side that it had.
 */
import { transientStatuses } from "../../reference/records.ts";
import { leftFor } from "./book.ts";
import { asBooked, byList, type Line, type Post, type Transfers } from "./calls.ts";
import { Model, type Past, statusName } from "./model.ts";

export const entryName = ({ book, key }: { book: string; key: string }): string => `${book} ${key}`;

export interface Undone {
  readonly model: Model;
  /** The rows of the list, each as its change and the entry's name, the transfer's id or the book. */
  readonly rows: readonly string[];
  /** The entries that were booked and now fail, each with the lines that it had booked. */
  readonly dropped: readonly Post[];
  /** Those of them that would have booked other amounts. */
  readonly changed: readonly Post[];
  /** By book: the date of each entry that changes in a locked period. */
  readonly lockedDates: ReadonlyMap<string, readonly string[]>;
}

const transientNames = new Set([...transientStatuses].map(statusName));

/** @param named - Names of entries, and ids of transfers. */
export function undone(old: Model, named: ReadonlySet<string>): Undone {
  const model = new Model();
  const rows = new Set<string>();
  const dropped: Post[] = [];
  const changed: Post[] = [];
  const lockedDates = new Map<string, string[]>();
  /** The holds that have lost a part or their end. */
  const unsettled: { book: string; key: string }[] = [];

  /** One entry, or those of a list. */
  function post(pasts: readonly Past[]): void {
    if (pasts[0]!.outcome.status !== "ok") return;
    const events = pasts.map(({ event, outcome }) => asBooked(event as Post, outcome));
    const isNamed = events.some((event) => named.has(entryName(event)));
    const differing = events.filter(
      (event, at) => !isNamed && takesOtherAmounts(model, event, pasts[at]!.outcome.lines!),
    );
    changed.push(...differing);
    const stays = !isNamed && differing.length === 0 && model.refusalsOf(events) === null;
    for (const [at, event] of events.entries()) {
      const { outcome, acknowledged } = pasts[at]!;
      const lines = outcome.lines!;
      if (stays) model.apply(event, acknowledged);
      else if (isNamed)
        empty(event, named.has(entryName(event)) ? "removed" : "removed_with_list", acknowledged);
      else {
        dropped.push(event.lines === undefined && lines.length > 0 ? { ...event, lines } : event);
        empty(event, "now_fails", acknowledged);
      }
    }
  }

  function empty(event: Post, change: string, acknowledged: Past["acknowledged"]): void {
    model.apply({ kind: "spend-key", book: event.book, key: event.key }, acknowledged);
    if (event.settles !== undefined) unsettled.push({ book: event.book, key: event.settles });
    rows.add(`${change} ${entryName(event)}`);
    if (event.date > old.books.get(event.book)!.lockedThrough) return;
    rows.add(`locked_period ${event.book}`);
    lockedDates.set(event.book, [...(lockedDates.get(event.book) ?? []), event.date].sort());
  }

  function transfers(event: Transfers, { outcome, acknowledged }: Past): void {
    const ids = event.chain.map(({ id }) => id);
    if (outcome.status !== "ok") {
      const statuses = outcome.status.split(",");
      const spent = ids.filter((_, at) => transientNames.has(statuses[at]!));
      model.apply({ kind: "spend-ids", ids: spent }, acknowledged);
    } else if (ids.some((id) => named.has(`${id}`))) {
      model.apply({ kind: "spend-ids", ids }, acknowledged);
      for (const id of ids)
        rows.add(`${named.has(`${id}`) ? "removed" : "removed_with_chain"} ${id}`);
    } else {
      const { moved } = model.apply(event, acknowledged);
      for (const [at, id] of ids.entries()) {
        if (moved === undefined) rows.add(`now_fails ${id}`);
        else if (moved[at] !== outcome.moved![at]) rows.add(`amount_differs ${id}`);
      }
    }
  }

  for (const pasts of byList(old.history, ({ event }) => event)) {
    const past = pasts[0]!;
    const { event } = past;
    if (event.kind === "post") post(pasts);
    else if (event.kind === "transfers") transfers(event, past);
    else model.apply(event, past.acknowledged);
  }
  const states = statesOf(model);
  for (const [name, before] of statesOf(old)) {
    const now = states.get(name);
    if (now === before) continue;
    if (now === "held" || now === "pending") rows.add(`held_again ${name}`);
    if (now === "expired") rows.add(`now_expires ${name}`);
    if (before === "expired") rows.add(`no_longer_expires ${name}`);
  }
  for (const hold of unsettled) {
    const [before, now] = [old, model].map(
      ({ books }) => books.get(hold.book)!.entries.get(hold.key)!,
    );
    if (before!.state === "held" && now!.state === "held" && `${before!.left}` !== `${now!.left}`)
      rows.add(`held_differs ${entryName(hold)}`);
  }
  return { model, rows: [...rows], dropped, changed, lockedDates };
}

/** @param booked - The lines that it had booked. */
function takesOtherAmounts({ books }: Model, post: Post, booked: readonly Line[]): boolean {
  const link = post.settles ?? post.reverses;
  if (link === undefined || post.lines !== undefined || post.action === "release") return false;
  const target = books.get(post.book)!.entries.get(link)!;
  const { left, lines } = target;
  // A reversal omits the lines with nothing left.
  const taken = post.reverses === undefined ? left : leftFor(post, target).filter(Boolean);
  return lines.length > 0 && `${taken}` !== `${booked.map(({ amount }) => amount)}`;
}

/** Of entries and plain holds, by name or id. */
function statesOf({ plain, books }: Model): Map<string, string> {
  const states = new Map([...plain.pendingStates].map(([id, state]) => [`${id}`, `${state}`]));
  for (const [book, { entries }] of books)
    for (const [key, { state }] of entries) states.set(entryName({ book, key }), state);
  return states;
}
