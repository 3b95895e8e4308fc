/**
 * The *extensions* at the end of an entry with the flag `extended`, from format level 5 on:
 *
 *     (kind  words  content)…        kinds ascend
 *
 * The ledger refuses an unknown kind below `freeKindsFirst`. Those from there on it only stores and compares, so a new
 * one needs no format level. A client must therefore not trust their content.
 */
import { u128IsZero } from "../../core/u128.ts";
import { bookLimits } from "./format.ts";
import { defineWords } from "./items.ts";
import { noWords, WordReader, type Words, type WordWriter } from "./words.ts";

export const freeKindsFirst = 128;

export const ExtensionKind = {
  /** One word: an `Action`. */
  action: 1,
  /** An `askLayout` for each line. */
  asks: 2,
  /** For each account: `Past` bits, and its name. */
  force: 3,
  /** A text for each line. */
  lineMemos: freeKindsFirst,
  /**
   * For each line: how many parts of its `upTo` account name the branch that limits it, or 0. It is a free kind so that
   * earlier releases read such entries. The ledger heeds it only under `Mark.onBranches`.
   */
  lineBranches: freeKindsFirst + 1,
  /** The stated `SideCode` of each line, then of each expectation. It is free for the same reason. Marks make it count. */
  sides: freeKindsFirst + 2,
} as const;

export const SideCode = { none: 0, debit: 1, credit: 2 } as const;

/**
 * In place of a line's side: its `upTo` means only the account. Below level 9 it always does, and the word states no side.
 * A comparison ignores sides, so a retry matches with or without it.
 */
export const exactLine = 3;

/** What an entry does to the hold that it settles. From `capturePart` on, it is a *part*, and the hold stays open. */
export const Action = {
  none: 0,
  capture: 1,
  release: 2,
  capturePart: 3,
  releasePart: 4,
  increase: 5,
} as const;

/** The library's names, by `Action` less one. */
export const actionNames = [
  "capture",
  "release",
  "capture-part",
  "release-part",
  "increase",
] as const;

export const Ask = { upToDebit: 1, upToCredit: 2, rest: 4, all: 8 } as const;
export const upToFlags = Ask.upToDebit | Ask.upToCredit;

/**
 * What a line asks for, if the ledger is to work out its amount. That amount then takes its place in the stored line, so
 * all readers of lines see plain amounts. `floor` is signed. For a plain line, everything is zero.
 */
export const askLayout = defineWords({ flags: 1, amount: 4, floor: 4 });

/** The settings of an account that do not refuse a forced entry. */
export const Past = { limits: 1, frozen: 2 } as const;

/** In place of a position. */
export const absent = -1;

const amountTopBits = bookLimits.amountBits - 96;

export function writeExtension(writer: WordWriter, kind: number, write: () => void): void {
  writer.word(kind);
  const at = writer.reserve(1);
  write();
  writer.set(at, writer.at - at - 1);
}

export class Extensions {
  action: number = Action.none;
  /** Where each begins and ends, or `absent`. */
  asksAt = absent;
  forceAt = absent;
  forceEnd = absent;
  lineMemosAt = absent;
  lineMemosEnd = absent;
  lineBranchesAt = absent;
  sidesAt = absent;
  sidesEnd = absent;
  private memory: Words = noWords;
  private readonly inner = new WordReader();

  clear(): void {
    this.action = Action.none;
    this.asksAt = absent;
    this.forceAt = absent;
    this.forceEnd = absent;
    this.lineMemosAt = absent;
    this.lineBranchesAt = absent;
    this.sidesAt = absent;
    this.sidesEnd = absent;
  }

  /** After `clear`: reads at least one, and on to the reader's end. */
  read(reader: WordReader, lines: number): void {
    this.memory = reader.memory;
    for (let before = 0; reader.sound && (before === 0 || !reader.finished);) {
      const kind = reader.word();
      const at = reader.skip(reader.word());
      reader.require(kind > before && this.readOne(kind, at, reader.at, lines));
      before = kind;
    }
  }

  get isPart(): boolean {
    return this.action >= Action.capturePart;
  }

  askAt(line: number): number {
    return this.asksAt + line * askLayout.words;
  }

  /** The `Ask` bits of a line. */
  askOf(line: number): number {
    return this.asksAt === absent ? 0 : this.memory.words[this.askAt(line) + askLayout.flags]!;
  }

  /** The parts that name the branch of a line, or 0. */
  branchOf(line: number): number {
    return this.lineBranchesAt === absent ? 0 : this.memory.words[this.lineBranchesAt + line]!;
  }

  /** A `SideCode`. Anything else in the extension counts as `none`. @param index - Expectations follow the lines. */
  sideOf(index: number): number {
    const code = this.sideWord(index);
    return code <= SideCode.credit ? code : SideCode.none;
  }

  isExact(line: number): boolean {
    return this.sideWord(line) === exactLine;
  }

  private sideWord(index: number): number {
    return index < this.sidesEnd - this.sidesAt ? this.memory.words[this.sidesAt + index]! : 0;
  }

  private readOne(kind: number, at: number, end: number, lines: number): boolean {
    const reader = this.inner.open(this.memory, at, end);
    if (kind === ExtensionKind.action) {
      this.action = reader.word(Action.increase);
      return reader.finished && this.action !== Action.none;
    }
    if (kind === ExtensionKind.asks) {
      this.asksAt = at;
      return end - at === lines * askLayout.words && this.asksAreSound(lines);
    }
    if (kind === ExtensionKind.force) {
      this.forceAt = at;
      this.forceEnd = end;
      for (let count = 0; count < bookLimits.forces && reader.sound; count += 1) {
        reader.require(reader.word(Past.limits | Past.frozen) !== 0);
        reader.text(bookLimits.nameBytes);
        if (reader.finished) return true;
      }
      return false;
    }
    if (kind === ExtensionKind.lineMemos) {
      this.lineMemosAt = at;
      this.lineMemosEnd = end;
    }
    if (kind === ExtensionKind.lineBranches && end - at === lines) this.lineBranchesAt = at;
    if (kind === ExtensionKind.sides) {
      this.sidesAt = at;
      this.sidesEnd = end;
    }
    return kind >= freeKindsFirst;
  }

  private asksAreSound(lines: number): boolean {
    let any = 0;
    for (let line = 0; line < lines; line += 1) {
      if (!this.askIsSound(line)) return false;
      any |= this.askOf(line);
    }
    return any !== 0;
  }

  private askIsSound(line: number): boolean {
    const { words } = this.memory;
    const flags = this.askOf(line);
    const amountAt = this.askAt(line) + askLayout.amount;
    const floorAt = this.askAt(line) + askLayout.floor;
    const upTo = flags & upToFlags;
    const amount = flags - upTo;
    if (upTo === upToFlags || amount > Ask.all || (amount === Ask.all && upTo === 0)) return false;
    if (amount === Ask.rest) {
      const before = line === 0 ? 0 : this.askOf(line - 1);
      if ((before & upToFlags) === 0 || (before & Ask.all) !== 0) return false;
    }
    if (!(upTo !== 0 && amount === 0) && !u128IsZero(words, amountAt)) return false;
    if (upTo === 0 && !u128IsZero(words, floorAt)) return false;
    const floorSign = words[floorAt + 3]! >> amountTopBits;
    return words[amountAt + 3]! >>> amountTopBits === 0 && (floorSign === 0 || floorSign === -1);
  }
}
