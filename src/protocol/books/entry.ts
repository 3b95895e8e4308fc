/**
 * Views of an entry, as a client sends it and as it is stored. A view holds positions and allocates nothing.
 *
 *     content:    flags   date   hold seconds   key   memo   link   data   tags   movements   expectations   extensions
 *     movements:  accounts (currency, name)   lines (debit, credit, amount)
 *
 * Each list begins with its length. A tag is one text: name, a zero byte, value. The content has no defaults filled in,
 * and one spelling only, so a repeated entry is recognised by its bytes.
 */
import {
  Action,
  Ask,
  absent,
  ExtensionKind,
  Extensions,
  SideCode,
  upToFlags,
} from "./extensions.ts";
import {
  bookLimits,
  dayMax,
  EntryFlag,
  ExpectFlag,
  expectLayout,
  linkFlags,
  recordHeadWords,
  recordLayout,
} from "./format.ts";
import { expectMarks, listBits, Mark, sideMarks } from "./marks.ts";
import { noWords, textWords, WordReader, type Words, type WordWriter } from "./words.ts";

/** One word with the positions of both accounts, then the amount. */
export const lineWords = 5;
export const expectWords = expectLayout.size / 4;
/** Where an entry's date, seconds and key are in its content. The memo follows the key. */
export const entryDateWord = 1;
export const entrySecondsWord = 2;
export const entryKeyWord = 3;
/** An entry that settles a hold moves the accounts of both. */
export const movedAccountsMax = 2 * bookLimits.accounts;

export const colon = 0x3a;
const flagBits = 2 * EntryFlag.forces - 1;
const markBits = listBits | Mark.onBranches | Mark.unguarded | Mark.onSides | Mark.nets;
const asterisk = 0x2a;
const space = 0x20;

/** Whether the text is a name: parts between colons, none of them empty or with a space at its end, and no `*`. */
export function isName({ words, bytes }: Words, at: number): boolean {
  let depth = 1;
  let before = colon;
  for (let next = 4 * at + 4, end = next + words[at]!; next < end; next += 1) {
    const byte = bytes[next]!;
    if (byte < space || byte === 0x7f || byte === asterisk) return false;
    if ((byte === colon || byte === space) && (before === colon || before === space)) return false;
    if (byte === colon) depth += 1;
    before = byte;
  }
  return before !== colon && before !== space && depth <= bookLimits.nameDepth;
}

function depthOf({ words, bytes }: Words, at: number): number {
  let depth = 1;
  for (let next = 4 * at + 4, end = next + words[at]!; next < end; next += 1)
    if (bytes[next] === colon) depth += 1;
  return depth;
}

/** Writes an entry without lines, which has only a date, and a key or a link. Texts are at source[at], or absent at -1. */
export function writeEmptyEntry(
  writer: WordWriter,
  flags: number,
  date: number,
  source: Uint32Array,
  keyAt: number,
  linkAt: number,
  data = "",
): void {
  writer.word(flags | EntryFlag.hasLines);
  writer.word(date);
  writer.word(0); // Seconds.
  if (keyAt === -1) writer.word(0);
  else writer.copyText(source, keyAt);
  writer.word(0); // Memo.
  if (linkAt === -1) writer.word(0);
  else writer.copyText(source, linkAt);
  writer.text(data);
  writer.zeros(4); // Tags, accounts, lines and expectations.
}

export class Movements {
  memory = noWords;
  accounts = 0;
  lines = 0;
  at = 0;
  linesAt = 0;
  end = 0;
  private readonly namesAt = new Int32Array(movedAccountsMax);

  read(reader: WordReader, accountsMax = movedAccountsMax): void {
    this.memory = reader.memory;
    this.at = reader.at;
    this.accounts = reader.word(accountsMax);
    for (let account = 0; account < this.accounts && reader.sound; account += 1) {
      reader.word(bookLimits.currencies - 1);
      const at = reader.text(bookLimits.nameBytes);
      this.namesAt[account] = at;
      reader.require(reader.sound && isName(this.memory, at));
    }
    this.lines = reader.word(bookLimits.lines);
    this.linesAt = reader.skip(this.lines * lineWords);
    this.end = reader.at;
    for (let line = 0; line < this.lines && reader.sound; line += 1) {
      const debit = this.debit(line);
      const credit = this.credit(line);
      reader.require(debit < this.accounts && credit < this.accounts && debit !== credit);
      reader.require(reader.sound && this.currency(debit) === this.currency(credit));
      const top = this.memory.words[this.amountAt(line) + 3]!;
      reader.require(top >>> (bookLimits.amountBits - 96) === 0);
    }
  }

  nameAt(account: number): number {
    return this.namesAt[account]!;
  }

  /** A position in the chart's currencies. */
  currency(account: number): number {
    return this.memory.words[this.namesAt[account]! - 1]!;
  }

  setCurrency(account: number, currency: number): void {
    this.memory.words[this.namesAt[account]! - 1] = currency;
  }

  debit(line: number): number {
    return this.memory.words[this.linesAt + line * lineWords]! & 0xffff;
  }

  credit(line: number): number {
    return this.memory.words[this.linesAt + line * lineWords]! >>> 16;
  }

  amountAt(line: number): number {
    return this.linesAt + line * lineWords + 1;
  }
}

export class EntryView {
  memory = noWords;
  /** The content. */
  at = 0;
  end = 0;
  flags = 0;
  /** The other bits of that word (marks.ts). A record has none. */
  marks = 0;
  /** Its expectations and lines that are limited by a branch. A record has none. */
  branches = 0;
  /** It has a mark that needs level 7. A record has none. */
  marksSides = false;
  /** 0: the day on which it is posted. */
  date = 0;
  /** Their word is 0 if the hold has no deadline. */
  secondsAt = 0;
  keyAt = 0;
  memoAt = 0;
  /** The key of the entry that this one settles or reverses. */
  linkAt = 0;
  dataAt = 0;
  tags = 0;
  tagsAt = 0;
  /** Those of the content, also after `openRecord`. */
  ownLines = 0;
  expectations = 0;
  expectationsAt = 0;
  expectationsEnd = 0;
  readonly extensions = new Extensions();
  /** Those of the content. After `openRecord`, those that were booked: the same accounts first, then any others. */
  readonly moves = new Movements();
  private readonly reader = new WordReader();

  /** Reads untrusted content. Returns false if it is malformed. */
  open(memory: Words, at: number, end: number): boolean {
    const reader = this.reader.open(memory, at, end);
    this.memory = memory;
    this.at = at;
    this.end = end;
    reader.require(4 * (end - at) <= bookLimits.entryBytes);
    const first = reader.word();
    this.flags = first & flagBits;
    this.marks = first & ~flagBits;
    this.branches = 0;
    this.marksSides = (first & Mark.onSides) !== 0;
    this.date = reader.word(dayMax);
    this.secondsAt = reader.skip(1);
    this.keyAt = reader.text(bookLimits.keyBytes);
    this.memoAt = reader.text(bookLimits.memoBytes);
    this.linkAt = reader.text(bookLimits.keyBytes);
    this.dataAt = reader.text(bookLimits.dataBytes);
    this.tags = reader.word(bookLimits.tags);
    this.tagsAt = reader.at;
    for (let tag = 0; tag < this.tags; tag += 1) reader.text(bookLimits.tagBytes + 1);
    this.moves.read(reader, bookLimits.accounts);
    this.ownLines = this.moves.lines;
    this.expectations = reader.word(bookLimits.expectations);
    this.expectationsAt = reader.at;
    for (let index = 0; index < this.expectations; index += 1) {
      reader.require(reader.word() < this.moves.accounts);
      const flags = reader.word(2 * ExpectFlag.guessed - 1);
      const side = flags & sideMarks;
      reader.require(side !== sideMarks && (side !== 0 || flags < ExpectFlag.guessed));
      if ((flags & ExpectFlag.branch) !== 0) this.branches += 1;
      this.marksSides ||= side !== 0;
      reader.skip(expectWords - 2);
    }
    this.expectationsEnd = reader.at;
    this.extensions.clear();
    if (this.has(EntryFlag.extended)) this.extensions.read(reader, this.moves.lines);
    return reader.finished && this.flagsFit() && this.extensionsFit() && this.marksFit();
  }

  /** Reads the stored entry or expiry at memory.words[at]. Its poster is then at `end`. */
  openRecord(memory: Words, at: number): boolean {
    const { words } = memory;
    const from = at + recordHeadWords;
    if (!this.open(memory, from, from + words[at + recordLayout.word.contentWords]!)) return false;
    if (!this.has(linkFlags)) return true;
    const end = at + words[at + recordLayout.word.words]!;
    this.moves.read(this.reader.open(memory, this.end + textWords(words, this.end), end));
    return this.reader.sound;
  }

  /**
   * Whether the content of so many words at other[at] is the same entry. A copy states the date that its original got by
   * default, and omits the seconds of a hold that has ended. So with a copy, these count only if both have them.
   * An amount that the ledger works out never counts, and neither do this entry's marks.
   * @param ignoresSides - Nor does a last extension `sides`. It reads at most two words more than this entry has.
   */
  repeats(other: Uint32Array, at: number, otherWords: number, ignoresSides = true): boolean {
    const { words } = this.memory;
    const { sidesAt, sidesEnd } = this.extensions;
    const length = (ignoresSides && sidesEnd === this.end ? sidesAt - 2 : this.end) - this.at;
    const endsWithSides =
      ignoresSides &&
      otherWords >= length + 2 &&
      other[at + length] === ExtensionKind.sides &&
      other[at + length + 1] === otherWords - length - 2;
    if (otherWords !== length && !endsWithSides) return false;
    const copied = (this.flags | other[at]!) & EntryFlag.copied;
    for (let word = 1; word < length; word += 1) {
      const ours = words[this.at + word];
      const theirs = other[at + word];
      if (ours === theirs || this.isWorkedOut(this.at + word)) continue;
      if (this.isExpectFlags(this.at + word) && (ours! & ~expectMarks) === theirs) continue;
      if (copied === 0 || word >= entryKeyWord || (ours !== 0 && theirs !== 0)) return false;
    }
    // The words have shown whether the two have the same extensions.
    const ignored = copied | EntryFlag.extended;
    return (this.flags | ignored) === (other[at]! | ignored);
  }

  has(flags: number): boolean {
    return (this.flags & flags) !== 0;
  }

  get isMarked(): boolean {
    return this.marks !== 0 || this.branches > 0 || this.marksSides;
  }

  /** Clears the marks in the copy of its content at copy[at]. */
  unmark(copy: Uint32Array, at: number): void {
    copy[at] = this.flags;
    for (let from = this.expectationsAt; from < this.expectationsEnd; from += expectWords)
      copy[at + from - this.at + expectLayout.word.flags]! &= ~expectMarks;
  }

  /** Where the expectations end that the ledger judges. */
  get judgedEnd(): number {
    return (this.marks & Mark.unguarded) === 0 ? this.expectationsEnd : this.expectationsAt;
  }

  guardsBranch(expectation: number): boolean {
    const at = this.expectationsAt + expectation * expectWords + expectLayout.word.flags;
    return (this.memory.words[at]! & ExpectFlag.branch) !== 0;
  }

  /** The `SideCode` by which the ledger judges the expectation. */
  sideOfGuard(expectation: number): number {
    const at = this.expectationsAt + expectation * expectWords + expectLayout.word.flags;
    return (this.memory.words[at]! & sideMarks) / ExpectFlag.debit;
  }

  /** The same for the branch of a line. */
  sideOfLine(line: number): number {
    return (this.marks & Mark.onSides) === 0 ? SideCode.none : this.extensions.sideOf(line);
  }

  /** The parts that name the branch at whose floor the ledger stops this line, or 0. A copy books its amounts as they are. */
  takesFromBranch(line: number): number {
    const heeds = (this.marks & Mark.onBranches) !== 0 && !this.has(EntryFlag.copied);
    return heeds ? this.extensions.branchOf(line) : 0;
  }

  /** The lines that it books may differ from those that it was sent with. */
  get derivesLines(): boolean {
    return this.has(linkFlags) || this.extensions.asksAt !== absent;
  }

  /** It only changes what a hold reserves, so its lines move no money. */
  get onlyAdjusts(): boolean {
    return this.extensions.action > Action.capturePart;
  }

  /** It gives back all or some of a hold, and does nothing else. Not after `openRecord`. */
  get releases(): boolean {
    if (this.extensions.action === Action.releasePart) return true;
    return this.has(EntryFlag.settles) && this.has(EntryFlag.hasLines) && this.moves.lines === 0;
  }

  private isWorkedOut(at: number): boolean {
    const { linesAt, end } = this.moves;
    if (at < linesAt || at >= end || (at - linesAt) % lineWords === 0) return false;
    return this.extensions.askOf(Math.floor((at - linesAt) / lineWords)) !== 0;
  }

  private isExpectFlags(at: number): boolean {
    const isInside = at >= this.expectationsAt && at < this.expectationsEnd;
    return isInside && (at - this.expectationsAt) % expectWords === expectLayout.word.flags;
  }

  private marksFit(): boolean {
    const { marks, extensions, moves } = this;
    if ((marks & ~markBits) !== 0) return false;
    const takes = this.has(EntryFlag.reverses) || extensions.isPart;
    if ((marks & Mark.nets) !== 0 && !(this.has(EntryFlag.copied) && takes)) return false;
    const marksGuards = this.branches > 0 || this.marksSides;
    if ((marks & Mark.unguarded) !== 0 && (!this.has(EntryFlag.copied) || marksGuards))
      return false;
    if ((marks & Mark.onBranches) === 0) return (marks & Mark.onSides) === 0;
    const guards = this.branches;
    for (let line = 0; line < moves.lines; line += 1) {
      const parts = extensions.branchOf(line);
      if (parts === 0) continue;
      const upTo = extensions.askOf(line) & upToFlags;
      const account = upTo === Ask.upToDebit ? moves.debit(line) : moves.credit(line);
      if (upTo === 0 || parts >= depthOf(this.memory, moves.nameAt(account))) return false;
      this.branches += 1;
    }
    return this.branches > guards && this.branches <= bookLimits.branches;
  }

  private extensionsFit(): boolean {
    const { extensions, moves } = this;
    const { action, isPart } = extensions;
    if (this.has(EntryFlag.forces) !== (extensions.forceAt !== absent)) return false;
    const { words } = this.memory;
    for (let at = extensions.forceAt; at < extensions.forceEnd; at += 1 + textWords(words, at + 1))
      if (!isName(this.memory, at + 1)) return false;
    if (action !== Action.none) {
      if (!this.has(EntryFlag.settles) || this.has(EntryFlag.hold)) return false;
      if (isPart ? moves.lines === 0 : (action === Action.release) !== this.releases) return false;
    }
    if (extensions.asksAt === absent) return true;
    for (let line = 1; line < moves.lines; line += 1) {
      if ((extensions.askOf(line) & Ask.rest) === 0) continue;
      if (moves.currency(moves.debit(line)) !== moves.currency(moves.debit(line - 1))) return false;
    }
    return !isPart && !this.has(EntryFlag.reverses);
  }

  private flagsFit(): boolean {
    const { words } = this.memory;
    const { hasLines, hold, settles, reverses } = EntryFlag;
    if (this.has(linkFlags) !== words[this.linkAt]! > 0) return false;
    if (this.has(reverses) && this.has(settles | hold)) return false;
    if (!this.has(hold) && words[this.secondsAt] !== 0) return false;
    if (!this.has(hasLines)) return this.has(linkFlags) && this.moves.lines === 0;
    return this.moves.lines > 0 || !this.has(hold | reverses);
  }
}
