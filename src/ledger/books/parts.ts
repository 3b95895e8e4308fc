/** What the operations of books share. One request runs at a time, so they share its scratch memory too. */
import type { EntryKernels } from "../../core/entry-kernels.ts";
import { Envelope } from "../../protocol/books/envelope.ts";
import { textAt, type Words } from "../../protocol/books/words.ts";
import { Recycler } from "../indexes/recycler.ts";
import type { AllocateWords } from "../indexes/slabs.ts";
import { BookAccounts } from "./book-accounts.ts";
import { DayTree } from "./day-tree.ts";
import { type Book, Directory } from "./directory.ts";
import { type Disk, none, type Work } from "./disk.ts";
import { Chain, Domain } from "./keys.ts";
import { Parents } from "./parents.ts";
import { PlainRows } from "./plain-rows.ts";
import { RecordIndex } from "./record-index.ts";
import { LoadedRecords, RecordWriter } from "./records.ts";
import { Reply, Room } from "./room.ts";
import { GroupSums } from "./totals/group-sums.ts";

/** As for the indexes of `LedgerState`. */
export interface BookOptions {
  readonly allocateWords: AllocateWords;
  readonly seed: number;
  readonly accountIdsMax: number;
  readonly kernels: EntryKernels | null;
}

export class BookParts {
  readonly directory: Directory;
  readonly index: RecordIndex;
  readonly accounts: BookAccounts;
  readonly parents: Parents;
  readonly tree: DayTree;
  readonly sums: GroupSums;
  readonly plain: PlainRows;
  readonly record: RecordWriter;
  readonly loaded: LoadedRecords;
  readonly envelope = new Envelope();
  readonly room: Room;
  readonly reply = new Reply();

  constructor(
    readonly disk: Disk,
    { allocateWords, seed, accountIdsMax }: BookOptions,
  ) {
    const memory = new Recycler(allocateWords);
    this.directory = new Directory(disk);
    this.index = new RecordIndex(disk, seed, memory);
    this.accounts = new BookAccounts(disk, seed, memory, accountIdsMax);
    this.parents = new Parents(this);
    this.tree = new DayTree(disk);
    this.sums = new GroupSums(disk);
    this.plain = new PlainRows(disk);
    this.record = new RecordWriter(disk, this.index);
    this.loaded = new LoadedRecords(disk);
    this.room = new Room(disk);
  }

  /** See `FormatLevel`. */
  get extendsEntries(): boolean {
    return this.disk.store.settings.level.extendsEntries;
  }

  get marksEntries(): boolean {
    return this.disk.store.settings.level.marksEntries;
  }

  get netsRefunds(): boolean {
    return this.disk.store.settings.level.netsRefunds;
  }

  get statesSides(): boolean {
    return this.disk.store.settings.level.statesSides;
  }

  get countsAllHolds(): boolean {
    return this.disk.store.settings.level.countsAllHolds;
  }

  get sharesLimits(): boolean {
    return this.disk.store.settings.level.sharesLimits;
  }

  get coversBranches(): boolean {
    return this.disk.store.settings.level.coversBranches;
  }

  /** The book that the request names. */
  findBook(): Book | null {
    return this.directory.named(textAt(this.envelope.memory, this.envelope.bookAt));
  }
}

interface FoundSettings {
  /** The name's first record, which owns the chain of the others. */
  readonly first: number;
  readonly newest: number;
  /** The number of its records. */
  readonly version: number;
}

/** @param length - Fewer bytes than the name has, for its ancestor. */
export function* findSettings(
  { index }: BookParts,
  book: Book,
  name: Words,
  nameAt: number,
  length?: number,
): Work<FoundSettings> {
  const first = yield* index.find(index.hash.of(book.number, Domain.name, name, nameAt, length));
  if (first === none) return { first, newest: none, version: 0 };
  const last = yield* index.endOfChain(Chain.settings, first);
  return { first, newest: last.row === none ? first : last.row, version: 1 + last.length };
}

/** Loads the newest settings of a name into `parts.loaded`, if it has any. */
export function* loadSettings(
  parts: BookParts,
  book: Book,
  name: Words,
  nameAt: number,
  length?: number,
): Work<FoundSettings> {
  const found = yield* findSettings(parts, book, name, nameAt, length);
  if (found.version > 0) yield* parts.loaded.load(found.newest);
  return found;
}
