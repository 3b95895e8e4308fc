/**
 * An open hold keeps the deadline that its application was told, to the nanosecond. The model knows only the hour.
 * An expired hold of a book ends there in past figures too, although the clock has jumped over its deadline.
 * An import may round the deadline of a book's hold up. The time of a resubmitted hold starts again.
 */
import { momentOf } from "../../../src/books/calendar.ts";
import type { Books } from "../../../src/books/index.ts";
import { momentText } from "../../../src/protocol/books/texts.ts";
import type { Life } from "../life.ts";
import { type Event, isAsset, secondsOf } from "../model/calls.ts";
import { entryName } from "../model/undone.ts";
import { figureOf } from "../world/application.ts";

const secondNs = 1_000_000_000n;

/** The timed holds that the event makes, each with its position among the event's results. */
function timedHolds(event: Event): { name: string; seconds: number; at: number }[] {
  if (event.kind === "transfers")
    return event.chain.flatMap(({ id, timeout }, at) =>
      timeout > 0 ? { name: `${id}`, seconds: timeout, at } : [],
    );
  if (event.kind !== "post" || event.hold?.hours === undefined) return [];
  return [{ name: entryName(event), seconds: secondsOf(event.hold.hours), at: 0 }];
}

export class Deadlines {
  /** By the name of an entry or the id of a transfer. */
  readonly promised = new Map<string, { earliestNs: bigint; latestNs: bigint; ofBook: boolean }>();

  /** @param timesNs - When the ledger has recorded the entry, or each transfer. */
  note(event: Event, timesNs: readonly bigint[]): void {
    for (const { name, seconds, at } of timedHolds(event)) {
      const ns = timesNs[at]! + BigInt(seconds) * secondNs;
      this.promised.set(name, { earliestNs: ns, latestNs: ns, ofBook: event.kind === "post" });
    }
  }

  forget(events: readonly Event[]): void {
    for (const { name } of events.flatMap(timedHolds)) this.promised.delete(name);
  }

  /** An import works out whole seconds, and posts the hold at some moment of its run. */
  allowRounding(runNs: bigint): void {
    for (const range of this.promised.values())
      if (range.ofBook) range.latestNs += secondNs + runNs;
  }
}

/** Between the last nanosecond of a hold and its deadline, a balance loses just what that hold had left. */
async function checkPastEnd(life: Life, books: Books, key: string): Promise<void> {
  const { state, recorded, hold } = (await books.entry(key))!;
  // An import or a resubmit has made a release of the expiry.
  if (state !== "expired") return;
  const deadline = momentOf("recorded", recorded) + BigInt(hold!.seconds!) * secondNs;
  const moments = [deadline - 1n, deadline].map((ns) => ({ knownAt: momentText(ns) }));
  const [last, ended] = await Promise.all(moments.map((at) => books.entry(key, at)));
  life.checkEqual([last!.state, ended!.state], "held,expired", "a hold ends at its deadline");
  const { debit, amount } = last!.remaining![0]!;
  const code = amount.split(" ")[1]!;
  const lowers = (line: { debit: string; credit: string; amount: string }): boolean =>
    (isAsset(debit) ? line.credit : line.debit) === debit && line.amount.endsWith(code);
  const left = last!
    .remaining!.filter(lowers)
    .reduce((sum, line) => sum + figureOf(line.amount), 0);
  const [before, after] = await Promise.all(moments.map((at) => books.balance(debit, code, at)));
  const freed = figureOf(before!.held) - figureOf(after!.held);
  life.checkEqual(freed, left, "a past balance frees a hold at its deadline");
}

export async function checkDeadlines(life: Life): Promise<void> {
  const { auditor, model, deadlines } = life;
  const check = (name: string, timeNs: bigint, seconds = 0): void => {
    const range = deadlines.promised.get(name);
    if (range === undefined) return;
    const ns = timeNs + BigInt(seconds) * secondNs;
    const isKept = range.earliestNs <= ns && ns <= range.latestNs;
    life.check(
      isKept,
      "a hold keeps its deadline",
      `${name}: moved by ${ns - range.earliestNs} ns`,
    );
  };
  for (const hold of await auditor.client.lookupTransfers(model.openTransfers()))
    check(`${hold.id}`, hold.timestamp, hold.timeout);
  for (const [book, { entries }] of model.books) {
    for (const [key, { state, deadline }] of entries) {
      if (state === "expired") await checkPastEnd(life, await auditor.books(book), key);
      if (state !== "held" || deadline === undefined) continue;
      const { recorded, hold } = (await (await auditor.books(book)).entry(key))!;
      check(entryName({ book, key }), momentOf("recorded", recorded), hold?.seconds);
    }
  }
}
