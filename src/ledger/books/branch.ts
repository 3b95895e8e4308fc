/**
 * The accounts of one currency at and below a name, for an entry that is limited by their sum. Those that the entry names
 * are read from the draft whenever a figure is needed. The *others* cannot change meanwhile, and are added up once.
 * If the chart shares the branch, the others are its sum without the draft's accounts.
 *
 * The branch has one side. Its figures count the holds of all its accounts, as the library's `balance` does with a stated
 * side. Below level 7, they count only the holds that would lower an account of the branch's side.
 */
import { copyWords } from "../../core/copy-words.ts";
import { u64CompareAt, wordRange } from "../../core/u128.ts";
import { type Movements, movedAccountsMax } from "../../protocol/books/entry.ts";
import { growsByDebit } from "../../protocol/books/format.ts";
import { balanceWords } from "../../protocol/records.ts";
import { cutSum, Figure, heldTotal, incomingTotal, Total } from "./amounts.ts";
import { bookAccountLayout, bookAccountWords } from "./book-accounts.ts";
import { none } from "./disk.ts";
import { laneOf, sumRow } from "./shared/sums.ts";

const field = bookAccountLayout.word;

export class Branch {
  /** Of the stated side, or else of the name's rule, or else of its oldest open account. 0 if it has none of these. */
  type = 0;
  /** It has a sum, which is in `others` and includes the draft's accounts as they were. */
  isShared = false;
  private countsAllHolds = false;
  /** Its accounts in the draft. */
  count = 0;
  readonly places = new Uint16Array(movedAccountsMax);
  readonly types = new Uint8Array(movedAccountsMax);
  private readonly others = new Float64Array(balanceWords);
  private readonly othersVersion = new Uint32Array(2);
  private readonly lanes = new Float64Array(balanceWords);

  /** @param before - The totals of the draft's accounts before the entry. */
  constructor(private readonly before: Uint32Array) {}

  begin(type: number, countsAllHolds: boolean, isShared: boolean): void {
    this.type = type;
    this.isShared = isShared;
    this.countsAllHolds = countsAllHolds;
    this.count = 0;
    this.others.fill(0);
    this.othersVersion.fill(0);
  }

  addPlace(place: number, type: number): void {
    this.places[this.count] = place;
    this.types[this.count] = type;
    this.count += 1;
  }

  hasPlace(place: number): boolean {
    return this.indexOf(place) !== none;
  }

  private indexOf(place: number): number {
    for (let index = 0; index < this.count; index += 1)
      if (this.places[index] === place) return index;
    return none;
  }

  addOther(account: Uint32Array, at: number, totals: Uint32Array, totalsAt: number): void {
    this.addTotals(this.others, account[at + field.type]!, totals, totalsAt);
    keepNewer(this.othersVersion, account, at + field.version);
  }

  addSum(words: Uint32Array, at: number): void {
    for (let lane = 0; lane < 4; lane += 1) {
      this.others[Total.debits + lane] = laneOf(words, at + sumRow.net, lane);
      this.others[Total.debitsHeld + lane] = laneOf(words, at + sumRow.debitsHeld, lane);
      this.others[Total.creditsHeld + lane] = laneOf(words, at + sumRow.creditsHeld, lane);
    }
    keepNewer(this.othersVersion, words, at + sumRow.version);
  }

  /** Whether debits raise it. Without a type yet, it gets that of the first account that the draft opens. */
  growsByDebit(uses: Uint8Array): boolean {
    let { type } = this;
    for (let index = 0; index < this.count && type === 0; index += 1)
      if (uses[this.places[index]!] !== 0) type = this.types[index]!;
    return growsByDebit(type);
  }

  /** Writes the newest version of its accounts. @param accounts - Of the draft. */
  writeVersion(into: Uint32Array, accounts: Uint32Array): void {
    into.set(this.othersVersion);
    for (let index = 0; index < this.count; index += 1)
      keepNewer(into, accounts, this.places[index]! * bookAccountWords + field.version);
  }

  /** Writes `Figure.available` or `Figure.highest` as a signed amount. @param totals - Of the draft's accounts. */
  writeFigure(
    into: Uint32Array,
    at: number,
    figure: number,
    byDebit: boolean,
    totals: Uint32Array,
  ): void {
    const { lanes } = this;
    lanes.set(this.others);
    for (let index = 0; index < this.count; index += 1) {
      const from = this.places[index]! * balanceWords;
      this.addTotals(lanes, this.types[index]!, totals, from);
      for (let word = 0; this.isShared && word < balanceWords; word += 1)
        lanes[word]! -= this.before[from + word]!;
    }
    const raised = byDebit ? Total.debits : Total.credits;
    const lowered = byDebit ? Total.credits : Total.debits;
    const heldSign = figure === Figure.available ? -1 : 1;
    const held = byDebit === heldSign < 0 ? Total.creditsHeld : Total.debitsHeld;
    let sum = 0;
    for (let word = 0; word < 4; word += 1) {
      const carry = Math.floor(sum / wordRange);
      sum = lanes[raised + word]! - lanes[lowered + word]! + heldSign * lanes[held + word]! + carry;
      into[at + word] = sum;
    }
    cutSum(into, at, sum);
  }

  /**
   * 1 if the lines debit the branch more than they credit it, -1 if less, or else 0.
   * @param byDebit - Counts only the accounts of this side.
   */
  direction(moves: Movements, byDebit?: boolean): number {
    const { lanes } = this;
    lanes.fill(0);
    for (let line = 0; line < moves.lines; line += 1) {
      const sign = this.share(moves.debit(line), byDebit) - this.share(moves.credit(line), byDebit);
      const at = moves.amountAt(line);
      for (let word = 0; word < 4; word += 1) lanes[word]! += sign * moves.memory.words[at + word]!;
    }
    let sum = 0;
    let isZero = true;
    for (let word = 0; word < 4; word += 1) {
      sum = lanes[word]! + Math.floor(sum / wordRange);
      isZero &&= sum % wordRange === 0;
    }
    return sum < 0 ? -1 : isZero ? 0 : 1;
  }

  /** 1 if the account in this place counts, or else 0. */
  private share(place: number, byDebit: boolean | undefined): number {
    const index = this.indexOf(place);
    if (index === none) return 0;
    return byDebit === undefined || byDebit === growsByDebit(this.types[index]!) ? 1 : 0;
  }

  /** Word by word, without carries. */
  private addTotals(lanes: Float64Array, type: number, totals: Uint32Array, at: number): void {
    const held = heldTotal(type);
    const incoming = incomingTotal(type);
    for (let word = 0; word < 4; word += 1) {
      lanes[Total.debits + word]! += totals[at + Total.debits + word]!;
      lanes[Total.credits + word]! += totals[at + Total.credits + word]!;
      lanes[held + word]! += totals[at + held + word]!;
      if (this.countsAllHolds) lanes[incoming + word]! += totals[at + incoming + word]!;
    }
  }
}

function keepNewer(version: Uint32Array, other: Uint32Array, at: number): void {
  if (u64CompareAt(other, at, version, 0) > 0) copyWords(version, 0, other, at, 2);
}
