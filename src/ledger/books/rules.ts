/**
 * The rules that an entry must meet, in their order of precedence (docs/protocol/books.md). Each check returns a
 * `BookStatus`, and changes only the draft.
 *
 * A limit refuses only an entry that moves the balance further beyond it. An account that a new limit has caught can
 * thus be topped up, and its holds can be captured or released.
 */

import { assert } from "../../core/assert.ts";
import { copyWords } from "../../core/copy-words.ts";
import { u64CompareAt, u128Copy, u128IsZero } from "../../core/u128.ts";
import { expectWords } from "../../protocol/books/entry.ts";
import { Ask, absent, Past, upToFlags } from "../../protocol/books/extensions.ts";
import {
  accountTypes,
  BookStatus,
  dayOfEpoch,
  EntryFlag,
  ExpectFlag,
  expectLayout,
  growsByDebit,
} from "../../protocol/books/format.ts";
import { textAt } from "../../protocol/books/words.ts";
import { balanceWords } from "../../protocol/records.ts";
import { Figure, overflows, signedCompare, typeOfSide, writeFigures } from "./amounts.ts";
import { Backwards } from "./backwards.ts";
import {
  applyRule,
  BookAccountFlag,
  bookAccountLayout,
  bookAccountWords,
} from "./book-accounts.ts";
import type { Branch } from "./branch.ts";
import type { Book } from "./directory.ts";
import { none } from "./disk.ts";
import { type Draft, Stage, Use } from "./draft.ts";
import { beforeDiverting } from "./forced-holds.ts";
import type { BookParts } from "./parts.ts";
import { SharedLimits } from "./shared/limits.ts";

const field = bookAccountLayout.word;
const expect = expectLayout.word;
const { ok } = BookStatus;

/** No zone is further from UTC than 14 hours ahead or 12 behind. One more allows for a client's clock. */
const hoursAhead = 15;
const hoursBehind = 13;

function dayAt(time: Uint32Array, hours: number): number {
  const seconds = (time[1]! * 2 ** 32 + time[0]!) / 1e9;
  return dayOfEpoch + Math.floor((seconds + 3600 * hours) / 86_400);
}

/**
 * The ledger has no time zones, so the client says which day today is. That must be today somewhere on earth.
 * @param date - 0 for today.
 */
export function checkDate(date: number, today: number, time: Uint32Array): number {
  const latest = dayAt(time, hoursAhead);
  if (date !== 0) return date > Math.min(today, latest) ? BookStatus.futureDate : ok;
  return today > latest || today < dayAt(time, -hoursBehind) ? BookStatus.clockSkew : ok;
}

/** For a release that is dated in a locked period, whose figures it must not change. If today is locked, that is today. */
export function firstOpenDay(lockedThrough: number, today: number, time: Uint32Array): number {
  return Math.min(lockedThrough + 1, Math.max(today, dayAt(time, -hoursBehind)));
}

export class EntryRules {
  private readonly before = new Uint32Array(16);
  private readonly after = new Uint32Array(16);
  private readonly version = new Uint32Array(2);
  private readonly backwards: Backwards;
  private readonly shared: SharedLimits;

  constructor(
    private readonly parts: BookParts,
    private readonly draft: Draft,
  ) {
    this.backwards = new Backwards(draft);
    this.shared = new SharedLimits(draft);
  }

  /** With `ok`, the draft is accepted. */
  check(book: Book): number {
    const { draft } = this;
    const { count, entry, link } = draft;
    assert(draft.stage === Stage.applied, "the rules judge a draft that was applied");
    const { expectationsAt, judgedEnd: end } = entry;
    const earlier = link.isForced && link.renewed === 0 ? beforeDiverting(draft) : draft.before;
    let status: number = ok;
    for (let place = 0; place < count && status === ok; place += 1)
      status = this.checkUse(book, place);
    if (status === ok && entry.extensions.asksAt !== absent) status = this.checkAsks();
    for (let at = expectationsAt; at < end && status === ok; at += expectWords)
      status = this.checkVersion(at);
    for (let place = 0; place < count && status === ok; place += 1)
      status = this.checkLimits(place, earlier);
    if (status === ok && draft.sums !== null) status = this.shared.check(book, draft.sums);
    for (let at = expectationsAt; at < end && status === ok; at += expectWords) {
      status = this.checkBound(book, at, true);
      if (status === ok) status = this.checkBound(book, at, false);
    }
    if (status === ok) draft.accept();
    return status;
  }

  private checkUse(book: Book, place: number): number {
    const { draft } = this;
    const { moves, accounts } = draft;
    const at = place * bookAccountWords;
    // The keys of two names differ by exactly the distance of two currencies.
    if (accounts[at + field.currency] !== moves.currency(place)) return BookStatus.malformed;
    if (accounts[at + field.chartVersion] !== book.chartVersion) {
      const name = textAt(moves.memory, moves.nameAt(place));
      const rule = book.rules.of(name);
      if (rule === null && this.mayBeGroup(place) && book.rules.hasBranch(name)) return ok;
      if (rule === null) return this.refuse(BookStatus.unknownAccount, place, true);
      accounts[at + field.type] = accountTypes.indexOf(rule.type) + 1;
      applyRule(accounts, at, book, rule);
    }
    const frozenBytes = accounts[at + field.frozenBytes]!;
    const frozen = frozenBytes > 0 || (accounts[at + field.flags]! & BookAccountFlag.frozen) !== 0;
    const hasLine = (draft.uses[place]! & Use.line) !== 0;
    if (!frozen || !hasLine || draft.forces(place, Past.frozen)) return ok;
    const skipsZero = this.parts.coversBranches;
    this.blame(place, true, skipsZero);
    if (draft.refusedLine === none) return ok;
    draft.refusedPlace = place;
    draft.refusedAmounts[0] = frozenBytes;
    return BookStatus.accountFrozen;
  }

  /** Whether the entry needs the name only as that of a branch, which may have no account of its own. */
  private mayBeGroup(place: number): boolean {
    const { entry, uses } = this.draft;
    let isNamed = false;
    for (let at = entry.expectationsAt; at < entry.expectationsEnd; at += expectWords) {
      if (entry.memory.words[at + expect.account] !== place) continue;
      if (at < entry.judgedEnd && this.branchAt(at) === null) return false;
      isNamed = true;
    }
    return isNamed && uses[place] === 0;
  }

  /** Of the expectation at this word. */
  private branchAt(at: number): Branch | null {
    return this.draft.guardBranch((at - this.draft.entry.expectationsAt) / expectWords);
  }

  private checkAsks(): number {
    const { draft } = this;
    const { moves, entry } = draft;
    for (let line = 0; line < moves.lines; line += 1) {
      const upTo = entry.extensions.askOf(line) & upToFlags;
      const place = upTo === Ask.upToDebit ? moves.debit(line) : moves.credit(line);
      if (upTo === 0 || this.lowers(line, place)) continue;
      draft.refusedPlace = place;
      draft.refusedLine = line;
      return BookStatus.notLowered;
    }
    return ok;
  }

  /** Whether the line lowers this one of its accounts, and its branch if it has one. */
  private lowers(line: number, place: number): boolean {
    const { draft } = this;
    const { moves } = draft;
    const credits = moves.credit(line) === place;
    if (growsByDebit(draft.field(place, field.type)) !== credits) return false;
    if (draft.entry.takesFromBranch(line) === 0) return true;
    const branch = draft.lineBranch(line)!;
    const other = credits ? moves.debit(line) : moves.credit(line);
    return branch.growsByDebit(draft.uses) === credits && !branch.hasPlace(other);
  }

  private checkVersion(at: number): number {
    const { version } = this;
    const { entry, accounts, refusedAmounts } = this.draft;
    const { words } = entry.memory;
    if ((words[at + expect.flags]! & ExpectFlag.version) === 0 || entry.has(EntryFlag.copied))
      return ok;
    const place = words[at + expect.account]!;
    const branch = this.branchAt(at);
    if (branch !== null) branch.writeVersion(version, accounts);
    else copyWords(version, 0, accounts, place * bookAccountWords + field.version, 2);
    if (u64CompareAt(version, 0, words, at + expect.version) === 0) return ok;
    copyWords(refusedAmounts, 0, version, 0, 2);
    copyWords(refusedAmounts, 4, words, at + expect.version, 2);
    return this.refuse(BookStatus.versionChanged, place, true);
  }

  /** @param earlier - The totals that the entry must not make worse. */
  private checkLimits(place: number, earlier: Uint32Array): number {
    const { draft, before, after } = this;
    const { accounts } = draft;
    const { available, highest } = Figure;
    const at = place * bookAccountWords;
    if (overflows(draft.after, place * balanceWords))
      return this.refuse(BookStatus.overflow, place, false);
    writeFigures(after, accounts[at + field.type]!, draft.after, place * balanceWords);
    const below = signedCompare(after, available, accounts, at + field.min) < 0;
    const above = signedCompare(after, highest, accounts, at + field.max) > 0;
    if ((!below && !above) || draft.forces(place, Past.limits)) return ok;
    writeFigures(before, accounts[at + field.type]!, earlier, place * balanceWords);
    if (below && signedCompare(after, available, before, available) < 0) {
      this.noteAmounts(available, accounts, at + field.min);
      return this.refuse(BookStatus.belowMinimum, place, true);
    }
    if (above && signedCompare(after, highest, before, highest) > 0) {
      this.noteAmounts(highest, accounts, at + field.max);
      return this.refuse(BookStatus.aboveMaximum, place, false);
    }
    return ok;
  }

  private checkBound(book: Book, at: number, isMin: boolean): number {
    const { draft, after, backwards } = this;
    const { entry } = draft;
    const { words } = entry.memory;
    if ((words[at + expect.flags]! & (isMin ? ExpectFlag.min : ExpectFlag.max)) === 0) return ok;
    const place = words[at + expect.account]!;
    const boundAt = at + (isMin ? expect.min : expect.max);
    const figure = isMin || !this.parts.countsAllHolds ? Figure.available : Figure.highest;
    const ownType = draft.field(place, field.type);
    const branch = this.branchAt(at);
    const type = branch?.isShared
      ? branch.type
      : typeOfSide[entry.sideOfGuard((at - entry.expectationsAt) / expectWords)] || ownType;
    if (branch === null) writeFigures(after, type, draft.after, place * balanceWords);
    else branch.writeFigure(after, figure, figure, branch.growsByDebit(draft.uses), draft.after);
    const order = signedCompare(after, figure, words, boundAt);
    if (isMin ? order >= 0 : order <= 0) {
      const mayBeTurned = branch !== null && !branch.isShared && this.parts.statesSides;
      if (!mayBeTurned || !backwards.passes(book, at, branch, isMin)) return ok;
      u128Copy(after, figure, backwards.figure, 0);
    }
    this.noteAmounts(figure, words, boundAt);
    const lowers = isMin === (growsByDebit(type) === growsByDebit(ownType));
    return this.refuse(BookStatus.expectationFailed, place, lowers);
  }

  private noteAmounts(figure: number, bound: Uint32Array, boundAt: number): void {
    u128Copy(this.draft.refusedAmounts, 0, this.after, figure);
    u128Copy(this.draft.refusedAmounts, 4, bound, boundAt);
  }

  private refuse(status: number, place: number, lowers: boolean): number {
    this.draft.refusedPlace = place;
    this.blame(place, lowers, false);
    return status;
  }

  /** Blames the first line that lowers (or raises) the account, or else the first that names it. */
  private blame(place: number, lowers: boolean, skipsZero: boolean): void {
    const { draft } = this;
    const { moves } = draft;
    const debits = growsByDebit(draft.field(place, field.type)) !== lowers;
    for (let line = 0; line < moves.lines; line += 1) {
      if (moves.debit(line) !== place && moves.credit(line) !== place) continue;
      if (skipsZero && u128IsZero(moves.memory.words, moves.amountAt(line))) continue;
      const fits = (moves.debit(line) === place) === debits;
      if (fits || draft.refusedLine === none) draft.refusedLine = line;
      if (fits) break;
    }
  }
}
