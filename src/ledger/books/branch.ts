/**
 * The accounts of one currency at and below a name, for an entry that is limited by their sum. Those that the entry names
 * are read from the draft whenever a figure is needed. The *others* cannot change meanwhile, and are added up once.
 *
 * The figures are those of the library's `balance`: the branch has one side, and counts the holds of the accounts that
 * have this side.
 */
import { copyWords } from "../../core/copy-words.ts";
import { u64CompareAt, wordRange } from "../../core/u128.ts";
import { bookLimits, growsByDebit } from "../../protocol/books/format.ts";
import { balanceWords } from "../../protocol/records.ts";
import { heldTotal, Total } from "./amounts.ts";
import { bookAccountLayout, bookAccountWords } from "./book-accounts.ts";

const field = bookAccountLayout.word;

/** A sum is cut to ±2^126, which is beyond any single account. This is its upper word. */
const topMax = 2 ** 30;

/** Adds an account's totals word by word, without carries, and without the holds that would raise it. */
function addTotals(lanes: Float64Array, type: number, totals: Uint32Array, at: number): void {
  const held = heldTotal(type);
  for (let word = 0; word < 4; word += 1) {
    lanes[Total.debits + word]! += totals[at + Total.debits + word]!;
    lanes[Total.credits + word]! += totals[at + Total.credits + word]!;
    lanes[held + word]! += totals[at + held + word]!;
  }
}

export class Branch {
  /** Of the name's rule, or else of its oldest open account. 0 if it has neither. */
  type = 0;
  /** Its accounts in the draft. */
  count = 0;
  readonly places = new Int32Array(bookLimits.branchAccounts);
  readonly types = new Uint8Array(bookLimits.branchAccounts);
  private readonly others = new Float64Array(balanceWords);
  private readonly othersVersion = new Uint32Array(2);
  private readonly lanes = new Float64Array(balanceWords);

  begin(type: number): void {
    this.type = type;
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
    for (let index = 0; index < this.count; index += 1)
      if (this.places[index] === place) return true;
    return false;
  }

  addOther(account: Uint32Array, at: number, totals: Uint32Array, totalsAt: number): void {
    addTotals(this.others, account[at + field.type]!, totals, totalsAt);
    keepNewer(this.othersVersion, account, at + field.version);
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

  /** Writes its available balance as a signed amount. @param totals - Of the draft's accounts. */
  writeAvailable(into: Uint32Array, at: number, byDebit: boolean, totals: Uint32Array): void {
    const { lanes } = this;
    lanes.set(this.others);
    for (let index = 0; index < this.count; index += 1)
      addTotals(lanes, this.types[index]!, totals, this.places[index]! * balanceWords);
    const raised = byDebit ? Total.debits : Total.credits;
    const lowered = byDebit ? Total.credits : Total.debits;
    const held = byDebit ? Total.creditsHeld : Total.debitsHeld;
    let sum = 0;
    for (let word = 0; word < 4; word += 1) {
      const carry = Math.floor(sum / wordRange);
      sum = lanes[raised + word]! - lanes[lowered + word]! - lanes[held + word]! + carry;
      into[at + word] = sum;
    }
    if (sum >= -topMax && sum < topMax) return;
    into.fill(0, at, at + 3);
    into[at + 3] = Math.sign(sum) * topMax;
  }
}

function keepNewer(version: Uint32Array, other: Uint32Array, at: number): void {
  if (u64CompareAt(other, at, version, 0) > 0) copyWords(version, 0, other, at, 2);
}
