/**
 * The sums of a draft's accounts, as they would be after it. Like the accounts, they are copies until the entry is booked.
 *
 *     gather ─▶ find, for such accounts ─▶ apply ─▶ (limits.ts) ─▶ plan, or join each new account and write
 *
 * An open account points to its shared sums, and loading it has loaded them. So only a new account needs names or the disk,
 * and one that may belong to the sum of a name (name-sums.ts).
 */
import { copyWords } from "../../../core/copy-words.ts";
import { movedAccountsMax } from "../../../protocol/books/entry.ts";
import { roomMax } from "../../../protocol/books/envelope.ts";
import { bookLimits, recordLayout } from "../../../protocol/books/format.ts";
import { settingsAt } from "../../../protocol/books/records.ts";
import { textAt } from "../../../protocol/books/words.ts";
import { balanceWords } from "../../../protocol/records.ts";
import { bookAccountWords, pointAtSum, sumOf } from "../book-accounts.ts";
import type { Book } from "../directory.ts";
import { none, type Work } from "../disk.ts";
import type { Draft } from "../draft.ts";
import { Domain, keyWords, lengthOfParts } from "../keys.ts";
import { type BookParts, loadSettings } from "../parts.ts";
import { cellsFor } from "../records.ts";
import { NameSums } from "./name-sums.ts";
import { SumCopies } from "./sum-copies.ts";
import { addChange, applyOwnLimits, depthOf, sumRow, writeEmptySum, writeSumKey } from "./sums.ts";

const { sharedDepths, nameDepth } = bookLimits;
/** The slots of an account's shared sums, and then one for each name at or above it. */
export const sumSlots = sharedDepths + nameDepth;
const sumsMax = sumSlots * movedAccountsMax;

/** A *member* is one account in one sum. Its number is the account's place times `sumSlots`, plus the sum's slot. */
export const placeOfMember = (member: number): number => Math.floor(member / sumSlots);

export class DraftSums {
  /** Numbered as the draft's accounts meet them. */
  count = 0;
  /** Those that the entry adds to the table. */
  opens = 0;
  readonly copies = new SumCopies(sumsMax);
  /** By sum: its row or `none`, the parts of its name, and its first and last member. */
  private readonly rows = new Float64Array(sumsMax);
  private readonly depths = new Uint8Array(sumsMax);
  readonly first = new Int32Array(sumsMax);
  private readonly last = new Int32Array(sumsMax);
  /** By member: its sum, and that sum's next member. Both may be `none`. */
  private readonly sumOfMember = new Int32Array(sumsMax);
  readonly next = new Int32Array(sumsMax);
  private readonly key = new Uint32Array(keyWords);
  private readonly ofNames: NameSums;
  /** What `find` must look for. */
  private hasNew = false;
  private hasNames = false;

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
  ) {
    this.ofNames = new NameSums(parts, draft, this);
  }

  /** For an applied draft. Returns true if it must `find` sums. @param hasNames - See `mayHaveNameSums`. */
  gather(book: Book, hasNames: boolean): boolean {
    const { draft } = this;
    const { accounts } = this.parts;
    let hasNew = false;
    this.count = 0;
    this.opens = 0;
    this.ofNames.clear();
    this.copies.places.clear(sumSlots * draft.count);
    for (let place = 0; place < draft.count; place += 1) {
      const member = place * sumSlots;
      for (let slot = 0; slot < sumSlots; slot += 1) this.sumOfMember[member + slot] = none;
      if (draft.uses[place] === 0) continue;
      if (draft.rows[place]! < 0) hasNew = this.gatherByName(book, place) || hasNew;
      for (let slot = 0; slot < sharedDepths; slot += 1) {
        const row = sumOf(draft.accounts, place * bookAccountWords, slot);
        if (row === none) break;
        const words = accounts.words(row);
        this.add(member + slot, words, accounts.at(row), depthOf(words, accounts.at(row)), row);
      }
    }
    this.hasNew = hasNew;
    this.hasNames = hasNames;
    return hasNew || hasNames;
  }

  private gatherByName({ rules, number }: Book, place: number): boolean {
    const { moves } = this.draft;
    const nameAt = moves.nameAt(place);
    const depths = rules.shared.depthsOf(textAt(moves.memory, nameAt));
    for (const [slot, depth] of depths.entries()) {
      const length = lengthOfParts(moves.memory, nameAt, depth);
      const nameKey = this.parts.index.hash.of(number, Domain.name, moves.memory, nameAt, length);
      writeSumKey(this.key, 0, nameKey, moves.currency(place));
      this.add(place * sumSlots + slot, this.key, 0, depth, none);
    }
    return depths.length > 0;
  }

  /** Makes an account a member of the sum of a name. Returns that sum. */
  addToName(place: number, key: Uint32Array, depth: number, row: number): number {
    const slot = sharedDepths + depth - 1;
    this.add(place * sumSlots + slot, key, 0, depth, row);
    return this.inSlot(place, slot);
  }

  private add(member: number, key: Uint32Array, at: number, depth: number, row: number): void {
    const sum = this.copies.places.place(key, at);
    if (sum === this.count) {
      this.count += 1;
      this.rows[sum] = row;
      this.depths[sum] = depth;
      this.first[sum] = member;
    } else {
      this.next[this.last[sum]!] = member;
    }
    this.last[sum] = member;
    this.next[member] = none;
    this.sumOfMember[member] = sum;
  }

  *find(book: Book): Work {
    if (this.hasNew) yield* this.findShared(book);
    if (this.hasNames) yield* this.ofNames.find(book);
  }

  /** Finds the rows of the sums that only new accounts have named, and begins those that have none. */
  private *findShared(book: Book): Work {
    const { parts, rows } = this;
    const { accounts, loaded, room } = parts;
    const { moves, planned } = this.draft;
    const { words, places } = this.copies;
    yield* accounts.load(places.keys, 0, this.count);
    for (let sum = 0; sum < this.count; sum += 1) {
      const keyAt = sum * keyWords;
      if (rows[sum] === none) rows[sum] = accounts.find(places.keys, keyAt);
      if (rows[sum] !== none || planned.findSum(places.keys, keyAt) !== none) continue;
      const place = placeOfMember(this.first[sum]!);
      const at = sum * sumRow.words;
      this.opens += 1;
      writeEmptySum(words, at, places.keys, keyAt, book, this.nameOf(sum), moves.currency(place));
      const nameAt = moves.nameAt(place);
      const length = lengthOfParts(moves.memory, nameAt, this.depths[sum]!);
      if ((yield* loadSettings(parts, book, moves.memory, nameAt, length)).version === 0) continue;
      room.spend(cellsFor(loaded.word(recordLayout.word.words)));
      applyOwnLimits(words, at, book, settingsAt(loaded.memory, 0).shared ?? {});
    }
  }

  apply(): void {
    const { draft, rows } = this;
    const { accounts } = this.parts;
    const { planned } = draft;
    const { words, places } = this.copies;
    for (let sum = 0, at = 0; sum < this.count; sum += 1, at += sumRow.words) {
      const row = rows[sum]!;
      const slot = planned.findSum(places.keys, sum * keyWords);
      if (slot !== none)
        copyWords(words, at, planned.sums!.words, slot * sumRow.words, sumRow.words);
      else if (row !== none)
        copyWords(words, at, accounts.words(row), accounts.at(row), sumRow.words);
      copyWords(words, at + sumRow.version, draft.time, 0, 2);
      for (let member = this.first[sum]!; member !== none; member = this.next[member]!)
        addChange(words, at, draft.before, draft.after, placeOfMember(member) * balanceWords);
    }
  }

  nameOf(sum: number): string {
    const { moves } = this.draft;
    const account = textAt(moves.memory, moves.nameAt(placeOfMember(this.first[sum]!)));
    return account.split(":", this.depths[sum]).join(":");
  }

  /** The sum in one slot of an account, or `none`. */
  inSlot(place: number, slot: number): number {
    return this.sumOfMember[place * sumSlots + slot]!;
  }

  has(sum: number, place: number): boolean {
    for (let slot = 0; slot < sumSlots; slot += 1)
      if (this.inSlot(place, slot) === sum) return true;
    return false;
  }

  /** Keeps the sums of an accepted entry for the rest of its list. */
  plan(): void {
    const { planned } = this.draft;
    if (this.count === 0) return;
    planned.sums ??= new SumCopies(sumSlots * roomMax);
    for (let sum = 0; sum < this.count; sum += 1)
      planned.sums.keep(this.copies.words, sum * sumRow.words);
  }

  /** Before a new account is added to the table: adds its new sums, and points it to the shared ones. */
  join(place: number): void {
    const { rows, draft } = this;
    for (let slot = 0; slot < sumSlots; slot += 1) {
      const sum = this.inSlot(place, slot);
      if (sum === none) continue;
      if (rows[sum] === none)
        rows[sum] = this.parts.accounts.append(this.copies.words, sum * sumRow.words);
      if (slot < sharedDepths)
        pointAtSum(draft.accounts, place * bookAccountWords, slot, rows[sum]!);
    }
  }

  write(): void {
    for (let sum = 0; sum < this.count; sum += 1)
      this.parts.accounts.write(this.rows[sum]!, this.copies.words, sum * sumRow.words);
    this.ofNames.markOwnAccounts();
  }
}
