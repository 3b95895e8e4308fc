/**
 * Finds the entries that an undo must drop although nobody named them (findings.ts): those that a rule now refuses, and
 * those that would now book other amounts. Either takes its whole list with it.
 *
 * Only an entry that takes all that is left of another, its *target*, can do the latter. It cannot be given its old
 * amounts, because its item has no room for lines, and its retries must still match. The ledger does not refuse it, and
 * once it is booked, the rest of the rewrite proves nothing. So the judge looks ahead, and drops it before its op.
 */
import { isDeepStrictEqual } from "node:util";
import { correctStates, findEntry } from "../../../books/reads/entries.ts";
import { assert } from "../../../core/assert.ts";
import { u128IsZero } from "../../../core/u128.ts";
import type { Movements } from "../../../protocol/books/entry.ts";
import {
  BookStatus,
  EntryFlag,
  linkFlags,
  recordHeadWords,
} from "../../../protocol/books/format.ts";
import { ownerKeyAt, remaindersAt } from "../../../protocol/books/remainders.ts";
import type { Line } from "../../../protocol/books/values.ts";
import { textAt, type Words } from "../../../protocol/books/words.ts";
import { statusName } from "../../../protocol/status.ts";
import { headerOp } from "../../../wal/headers.ts";
import type { Findings } from "./findings.ts";
import { entryId } from "./id-set.ts";
import type { LostAccounts } from "./lost-accounts.ts";
import {
  hadEffect,
  type Item,
  isEntry,
  statusOf,
  unexecuted,
  type WatchedBooks,
} from "./watched-books.ts";

const amountDiffers = "amount_differs";
const otherRefused = statusName(BookStatus, BookStatus.otherRefused)!;

const bytesOf = ({ memory, at, end }: Movements): Uint8Array =>
  memory.bytes.subarray(4 * at, 4 * end);

function hasAmounts(moves: Movements): boolean {
  for (let line = 0; line < moves.lines; line += 1)
    if (!u128IsZero(moves.memory.words, moves.amountAt(line))) return true;
  return false;
}

export class EntryJudge {
  /** The `entryId`s of the targets that have lost a part or a reversal, also one that they owe to a bounce. */
  private readonly shaken = new Set<string>();

  /** @param removed - By time, the entries that the current op loses because they are named. */
  constructor(
    private readonly before: WatchedBooks,
    private readonly after: WatchedBooks,
    private readonly findings: Findings,
    private readonly removed: ReadonlyMap<bigint, unknown>,
    private readonly lost: LostAccounts,
  ) {}

  /** Drops and returns those of the next items that would book other amounts. It may miss some. */
  async lookAhead(count: number): Promise<Item[]> {
    const { before, findings, shaken } = this;
    if (!findings.areSound) return [];
    const next = this.after.items.length;
    /** The targets that one of these items may change first. */
    const busy = new Set<string>();
    const dropped: Item[] = [];
    const end = before.items[next + count - 1]?.end;
    for (const item of before.items.slice(next, end)) {
      const target = this.targetOf(item);
      if (target === null) continue;
      const takesAll = !before.open(item.time).has(EntryFlag.hasLines);
      if (this.isEmptied(item)) this.noteLoss(item);
      else if (takesAll && shaken.has(target) && !busy.has(target) && (await this.differs(item))) {
        this.dropForAmounts(item);
        dropped.push(...before.listOf(item));
      } else for (const id of this.changedBy(item)) busy.add(id);
    }
    return dropped;
  }

  /** After a part of an op, for its items from `first` on. */
  async judge(logged: Words, first: number): Promise<void> {
    const { before, after, findings } = this;
    const op = headerOp(logged.words, 0);
    const count = before.items.length;
    for (let index = first; index < after.items.length; index += 1) {
      const [old, now] = [before.items[index]!, after.items[index]!];
      const { time } = old;
      assert(now.time === time, "items keep their times");
      if (index === old.first && isEntry(old.kind) && hadEffect(old) && !this.isEmptied(old))
        await this.lost.noteNeeds(logged, old);
      if (!hadEffect(old)) assert(!hadEffect(now), "refusals stay");
      else if (hadEffect(now)) {
        // Otherwise the next chart would fail, and the books would lose its limits.
        assert(now.endsCount || !old.endsCount || !findings.areSound, "an undo adds no account");
        if (!isEntry(old.kind) || this.isEmptied(old)) continue;
        const moves = bytesOf(before.open(time).moves);
        if (Buffer.compare(moves, bytesOf(after.open(time).moves)) === 0) continue;
        if (findings.areSound) this.dropForAmounts(old);
        // In a smaller op, `lookAhead` sees more.
        findings.divide(op, count);
      } else {
        // Settings fail if an entry of the same op now opens their name.
        const suspectsOp = now.status === unexecuted || !isEntry(old.kind);
        if (findings.retries(op, count, suspectsOp) || !isEntry(old.kind)) continue;
        assert(!this.isEmptied(old), "an empty entry can take the place of a booked one");
        findings.drop(time, statusOf(now));
        this.noteLoss(old);
      }
    }
  }

  private dropForAmounts(item: Item): void {
    for (const each of this.before.listOf(item)) {
      this.findings.drop(each.time, each === item ? amountDiffers : otherRefused);
      this.noteLoss(each);
    }
  }

  private isEmptied({ time }: Item): boolean {
    return this.removed.has(time) || this.findings.dropped.has(time);
  }

  /** The `entryId` of what the item had settled or reversed, or null. */
  private targetOf(item: Item): string | null {
    if (!isEntry(item.kind) || !hadEffect(item)) return null;
    const entry = this.before.open(item.time);
    return entry.has(linkFlags) ? entryId(item.book, textAt(entry.memory, entry.linkAt)) : null;
  }

  /** The same with the entries above the target to which a reversal has given back, or from which it has taken again. */
  private changedBy(item: Item): string[] {
    const target = this.targetOf(item);
    if (target === null) return [];
    const { memory, at, moves } = this.before.open(item.time);
    const owners = remaindersAt(memory.words, at - recordHeadWords, moves.end);
    return [target, ...owners.map((from) => entryId(item.book, ownerKeyAt(memory, from)))];
  }

  private noteLoss(item: Item): void {
    for (const id of this.changedBy(item))
      if (hasAmounts(this.before.open(item.time).moves)) this.shaken.add(id);
  }

  /** For an item whose target is `shaken`. False if a rule will refuse it because that target is gone. */
  private async differs(item: Item): Promise<boolean> {
    const { entry, lines } = await this.before.entryOf(item);
    const target = await findEntry(this.after.channel(item.book), entry.settles ?? entry.reverses!);
    if (target === undefined || target.lines.length === 0) return false;
    // What the target has lost may cancel out, such as a refund and its bounce.
    const amounts = (list: readonly Line[]) => list.map(({ amount }) => amount);
    if (entry.reverses !== undefined) {
      await correctStates(this.after.channel(item.book), [target]);
      const left = amounts(target.reversible ?? []).filter((amount) => !/^[0.]+ /.test(amount));
      return !isDeepStrictEqual(left, amounts(lines));
    }
    return (
      target.remaining !== undefined &&
      !isDeepStrictEqual(amounts(target.remaining), amounts(lines))
    );
  }
}
