/** Requests that write, and pulses, on the reference model of books. posts.ts has the entries. */
import { isDeepStrictEqual } from "node:util";
import { Book, type Stored } from "./book.ts";
import { type NewRecord, planOf, type ReferenceBooks, sizeOf } from "./books.ts";
import {
  conflicts,
  covers,
  limitsBranch,
  parseChart,
  parseSettings,
  type Settings,
} from "./chart.ts";
import { Posts } from "./posts.ts";
import { idsAreFree, Room } from "./room.ts";
import { dateFault, deadlineOf, settle } from "./rules.ts";
import {
  adding,
  Count,
  countingIn,
  sharedConflicts,
  sumGrowsByDebit,
  sumsAbove,
} from "./shared.ts";
import {
  BookOperation,
  type BookRequest,
  blankEntry,
  cellsOf,
  decode,
  encodeResults,
  type Item,
  isName,
  Kind,
  lastDay,
  nameOf,
  type Result,
  rowsMax,
  type Status,
  spanOf,
  text,
} from "./wire.ts";

/** Exact while fewer than 4,096 deadlines pass between two pulses. @param reserved - Nanoseconds of plain expiries. */
export function expireHolds(
  books: ReferenceBooks,
  end: bigint,
  reserved: number,
  rows = rowsMax,
): void {
  const room = new Room(books, rows);
  let time = end - 8190n;
  const due = [...books.openHolds].filter((hold) => deadlineOf(hold) <= time);
  for (const hold of due.sort((a, b) => Number(deadlineOf(a) - deadlineOf(b)))) {
    const release = settle({ ...blankEntry, settles: true, link: hold.entry.key }, hold);
    const plan = planOf(hold.book, { ...release, outcome: "expired" }, 0, "");
    time += BigInt(plan.transfers);
    if (room.work <= 0 || time > end - BigInt(reserved)) return;
    if (!room.fits(plan) || !idsAreFree(books, time, plan.transfers)) return;
    room.readTarget(hold);
    room.read(hold.parts.at(-1));
    books.book(plan, time);
  }
}

export interface ExpiryStep {
  readonly cutoff: bigint;
  readonly rows: number;
}

export function beginOp(books: ReferenceBooks, step: ExpiryStep | null): void {
  books.skipsEntries = false;
  if (step === null) return;
  expireHolds(books, step.cutoff + 8190n, 0, step.rows);
  books.skipsEntries = [...books.openHolds].some((hold) => deadlineOf(hold) <= step.cutoff);
}

/** The `branch` that the ledger gives settings which state none (docs/protocol/books.md §9.1). */
function inferBranch(before: Settings, next: Settings): Settings["branch"] {
  const fields = (["frozen", "min", "max"] as const).filter(
    (field) =>
      next[field] && (covers(before, field) || !isDeepStrictEqual(before[field], next[field])),
  );
  return fields.length > 0 ? Object.fromEntries(fields.map((field) => [field, true])) : undefined;
}

const detailOf = (settings: Settings): number =>
  +Boolean(settings.frozenBelow) + 2 * +covers(settings, "frozen") + 4 * +limitsBranch(settings);

/** One request. A method returns null if the request ends before the item. */
export class Write {
  readonly room: Room;
  /** Of the item in progress. */
  private time: bigint;

  constructor(
    private readonly books: ReferenceBooks,
    private readonly request: BookRequest,
    end: bigint,
    replyCells?: number,
  ) {
    this.room = new Room(books, request.rows, replyCells);
    this.time = end - BigInt(spanOf(request.items));
  }

  run(operation: number): Uint8Array {
    const { books, request, room } = this;
    const book = books.byName.get(request.book);
    let results: Result[];
    if (operation !== BookOperation.post)
      results = this.answerEach((item) => this.change(books.byName.get(request.book), item));
    else if (book === undefined) results = this.answerEach(() => "unknown_book");
    else if (books.skipsEntries) results = [];
    else results = new Posts(books, book, request, room, this.time).run();
    for (const { status } of results) books.count(status);
    if (results.length < request.items.length) books.count("cut short");
    return encodeResults(results);
  }

  private answerEach(execute: (item: Item) => Status | Result | null): Result[] {
    const { room } = this;
    const results: Result[] = [];
    for (const item of this.request.items) {
      this.time += BigInt(spanOf([item]));
      room.replyWords -= 2;
      const answer = room.work > 0 && room.replyWords >= 0 ? execute(item) : null;
      if (answer === null) break;
      results.push(typeof answer === "string" ? { status: answer, content: [] } : answer);
    }
    return results;
  }

  private change(book: Book | undefined, { kind, content }: Item): Status | Result | null {
    if (kind === Kind.chart)
      return this.define(book ?? new Book(this.books.byName.size + 1, this.books), content);
    if (book === undefined) return "unknown_book";
    if (kind === Kind.lock) return this.lock(book, content);
    if (kind === Kind.count && this.books.level >= 8) return this.count(book, content);
    return kind === Kind.settings ? this.update(book, content) : "malformed";
  }

  private store(book: Book, fields: NewRecord): Stored | null {
    const record = { ...fields, poster: this.request.poster };
    return this.room.has(cellsOf(sizeOf(record)))
      ? this.books.store(book, { time: this.time }, record)
      : null;
  }

  private define(book: Book, content: number[]): Status | null {
    const { books, request } = this;
    const item = decode(content, (reader) => {
      const [version, json] = [reader.word(), reader.text(524_288)];
      return { version, json, chart: parseChart(json, books.level) };
    });
    if (item === null || !/^[a-z\d][\w.-]*$/i.test(request.book)) return "malformed";
    const { version, chart } = item;
    if (version !== book.charts.length) return "outdated";
    this.room.work = Number.NEGATIVE_INFINITY;
    const old = book.charts.at(-1)?.chart;
    const carried = chart.shared ? undefined : old?.shared;
    chart.shared ??= carried;
    const json = text(carried ? adding(item.json, "shared", carried) : item.json);
    const gains = old && countingIn(old).some((pattern) => !countingIn(chart).includes(pattern));
    if (gains && !book.count?.isComplete) books.count("pattern in force too early");
    if (old && (conflicts(old, chart) || sharedConflicts(book, chart))) return "chart_conflict";
    if (book.number > (books.level < 7 ? 1000 : 10_000)) return "too_many_books";
    const others = [...books.byName.values()].filter((other) => other !== book);
    if (
      json[0]! > 524_288 ||
      others.reduce((bytes, { charts }) => bytes + charts.at(-1)!.words[16]!, json[0]!) >
        (books.level < 7 ? 2 ** 24 : 2 ** 26)
    )
      return "too_large";
    const used = new Set([...books.ledger.accounts.values()].map(({ ledger }) => ledger));
    const ledgers = [...book.ledgers];
    for (
      let next = 1_000_000_001, count = Object.keys(chart.currencies).length;
      ledgers.length < count;
      next += 1
    ) {
      if (!used.has(next) && !books.claimedLedgers.has(next)) ledgers.push(next);
    }
    const derived = [...text(request.book), ...ledgers];
    const stored = this.store(book, {
      kind: "chart",
      content: json,
      sequence: version + 1,
      derived,
    });
    if (stored === null) return null;
    if (carried) books.count("shared carried over a chart");
    if (gains) books.count("pattern in force after a count");
    if (countingIn(chart).some((pattern) => !Object.hasOwn(old?.shared ?? {}, pattern))) {
      if (book.count?.isComplete === false) books.count("count begins again");
      book.count = null;
    }
    book.charts.push({ chart, rules: new Map(), codes: new Map(), ...stored });
    book.ledgers = ledgers;
    for (const ledger of ledgers) books.claimedLedgers.add(ledger);
    books.byName.set(request.book, book);
    return "ok";
  }

  private count(book: Book, content: number[]): Status | Result | null {
    const { books, room } = this;
    const number = decode(content, (reader) => reader.word(256));
    if (!number) return "malformed";
    room.replyWords -= 1;
    if (room.replyWords < 0 || !room.has(0, 0, 0, 4 * number + 1)) return null;
    if (countingIn(book.chart).length === 0 || book.count?.isComplete)
      return { status: "ok", content: [1] };
    room.work = Number.NEGATIVE_INFINITY;
    book.count ??= new Count(book);
    const visited = book.count.run(number);
    for (const key of sumsAbove(book, visited)) book.sums.add(key);
    if (visited.some((key) => book.totals(key).debitsHeld + book.totals(key).creditsHeld > 0n))
      books.count("count visits an account with holds");
    if (!book.count.isComplete) books.count("count is incomplete");
    return { status: "ok", content: [+book.count.isComplete] };
  }

  private lock(book: Book, content: number[]): Status | null {
    const item = decode(content, (reader) => ({
      day: reader.word(lastDay),
      reopen: reader.word(1) === 1,
    }));
    if (item === null || item.day === 0) return "malformed";
    const day = item.reopen ? item.day : Math.max(item.day, book.lockedThrough);
    if (day === book.lockedThrough) return "ok";
    if (this.request.chartVersion !== book.charts.length) return "outdated";
    if (dateFault(day, this.request.today, this.time) !== null) return "future_date";
    const stored = this.store(book, {
      kind: "lock",
      content: [],
      day,
      sequence: book.locks.length + 1,
    });
    if (stored === null) return null;
    book.locks.push(stored);
    return "ok";
  }

  private update(book: Book, content: number[]): Status | null {
    const spare = this.books.level >= 9 ? 1 : 0;
    const item = decode(content, (reader) => {
      const [version, name, json] = [reader.word(), reader.text(200), reader.text(32_768 + spare)];
      return { version, name, json, settings: parseSettings(json, book.chart, this.books.level) };
    });
    if (item === null || !isName(item.name)) return "malformed";
    const { version, name, settings } = item;
    const { books, room } = this;
    const before = book.settingsOf(name);
    const infers = books.level >= 9 && !settings.branch && item.json[0] !== " ";
    const inferred = infers ? inferBranch(before, settings) : undefined;
    if (inferred) settings.branch = inferred;
    const mayFreeze = books.level >= 9 && settings.frozen === Boolean(settings.branch?.frozen);
    const fields = Object.keys(settings);
    const describes = books.level >= 9;
    const suits = (field: string) =>
      field === "frozen"
        ? mayFreeze
        : /^(frozenBelow|shared|branch)$/.test(field) ||
          (describes && /^(title|tags)$/.test(field));
    const suitsGroup = (describes || fields.length > 0) && fields.every(suits);
    if (book.rule(name) === undefined && !(suitsGroup && book.isGroup(name)))
      return "unknown_account";
    if (settings.shared && sumGrowsByDebit(book.chart, name) === undefined)
      return "unknown_account";
    const earlier = book.settings.get(name) ?? [];
    room.work -= book.ledgers.length;
    room.read(earlier.at(-1));
    const below = book.accountsBelow(name);
    const counted = limitsBranch(settings) && !limitsBranch(before) ? below : [];
    const countMax = Math.min(4000, room.accountsLeft);
    room.work -= 4 * Math.min(counted.length, countMax + 1);
    if (counted.length > countMax) {
      books.count("count lacks room");
      return countMax < 4000 ? null : "accounts_below";
    }
    if (version !== earlier.length) return "outdated";
    const { shared = {} } = before;
    const carries = !settings.shared && Object.keys(shared).length > 0;
    if (carries) settings.shared = shared;
    const carried = carries ? adding(item.json, "shared", shared) : item.json;
    const json = text(inferred ? adding(carried, "branch", inferred) : carried);
    if (json[0]! > 32_768 + (item.json.startsWith(" {") ? spare : 0)) return "too_large";
    const record: NewRecord = {
      kind: "settings",
      content: text(name).concat(json),
      poster: this.request.poster,
      sequence: version,
      target: earlier[0],
      detail: detailOf(settings),
    };
    const changed = detailOf(settings) ^ detailOf(before);
    const countsUp =
      changed & 1 || (changed && book.freezes === 0) || (changed & 2 && below.length > 0);
    const derived = Array(countsUp ? Math.max(0, 33 - sizeOf(record)) : 0).fill(0);
    const stored = this.store(book, { ...record, derived });
    if (stored === null) return null;
    if (countsUp) book.freezes += 1;
    if (carries) books.count("shared carried over settings");
    if (inferred) books.count("branch inferred");
    if (
      infers &&
      (["frozen", "min", "max"] as const).some(
        (field) => settings[field] && !covers(settings, field),
      )
    )
      books.count("old field keeps its meaning");
    book.settings.set(name, [...earlier, { settings, ...stored }]);
    for (const key of book.limitedAbove(counted).filter((key) => nameOf(key) === name)) {
      books.count(book.nameSums.has(key) ? "limit counts again" : "limit counts older accounts");
      if (!book.nameSums.has(key)) books.accounts += 1;
      book.nameSums.add(key);
    }
    return "ok";
  }
}
