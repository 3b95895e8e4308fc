/**
 * Requests and pulses on the reference model of books. Where a request ends is part of the format, because all replicas
 * must agree on it. So the model counts rows, work and the reply's words as the ledger must.
 */

import { Book, type Booked, lineageOf, namedBy, type Resolved, type Stored } from "./book.ts";
import { idAt, type NewRecord, type Plan, planOf, type ReferenceBooks, sizeOf } from "./books.ts";
import { conflicts, parseChart, parseSettings } from "./chart.ts";
import { dateFault, deadlineOf, judge, type Refusal, resolve, settle, workOut } from "./rules.ts";
import {
  amounts,
  BookOperation,
  type BookRequest,
  blankEntry,
  cellsOf,
  dayAt,
  decode,
  decodeEntry,
  decodePoster,
  type Entry,
  encodeAccount,
  encodeEntry,
  encodeExtensions,
  encodeMovements,
  encodeResults,
  type Item,
  isAsked,
  isName,
  isPadded,
  Kind,
  lastDay,
  nameOf,
  type Result,
  releasesAll,
  rowsMax,
  type Status,
  spanOf,
  text,
  wide,
} from "./wire.ts";

class Room {
  work: number;
  private readonly ends: number[];

  constructor(
    private readonly books: ReferenceBooks,
    rows: number,
  ) {
    this.ends = this.counts().map((count) => count + rows);
    this.work = 4 * rows;
  }

  private counts(): number[] {
    return [this.books.cells, this.books.ledger.transfers.size, this.books.postings];
  }

  read(record: Stored | undefined): void {
    this.work -= cellsOf(record?.words.length ?? 0);
  }

  readTarget(target: Booked): void {
    this.read(target);
    this.work -= target.accounts.length;
  }

  /** An account looks at the names above it, if a branch was frozen or thawed since its last line. */
  readFreezes(book: Book, resolved: Resolved): void {
    for (const key of namedBy(resolved)) {
      if ((book.accounts.get(key)?.freezes ?? 0) !== book.freezes)
        this.work -= lineageOf(book.frozenBranch(nameOf(key)) ?? nameOf(key)).length;
    }
  }

  has(...rows: number[]): boolean {
    return rows.every((count, table) => this.counts()[table]! + count <= this.ends[table]!);
  }

  /** By the most that it could take. */
  fits({ record, opened, late, transfers, resolved }: Plan): boolean {
    const opening = opened.reduce(
      (cells, key) => cells + 2 * cellsOf(19 + text(nameOf(key)).length),
      0,
    );
    return this.has(
      cellsOf(sizeOf(record)) + opening + 6 * late.length,
      transfers,
      resolved.accounts.length,
    );
  }
}

/** Beside a copy, each entry takes the date and seconds that it lacks from the other. Only what was asked counts. */
function comparable(given: Entry, other: Entry): string {
  const lines = given.lines.map((line, at) =>
    isAsked(given.asks[at]) ? { ...line, amount: 0n } : line,
  );
  const entry = { ...given, lines };
  const filled = {
    copied: true,
    date: entry.date || other.date,
    seconds: entry.seconds || other.seconds,
  };
  return `${encodeEntry(entry.copied || other.copied ? { ...entry, ...filled } : entry)}`;
}

function idsAreFree(books: ReferenceBooks, time: bigint, transfers: number, accounts = 0): boolean {
  const { ledger } = books;
  const taken = Array.from({ length: transfers + accounts }, (_, back) =>
    idAt(time - BigInt(back)),
  ).some((id, back) =>
    back < transfers
      ? ledger.transfers.has(id) || ledger.usedUpIds.has(id)
      : ledger.accounts.has(id),
  );
  if (taken) books.count("id taken");
  return !taken;
}

/** Exact while fewer than 4,096 deadlines pass between two pulses. @param reserved - Nanoseconds of plain expiries. */
export function expireHolds(books: ReferenceBooks, end: bigint, reserved: number): void {
  const room = new Room(books, rowsMax);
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

/** One request. A method returns null if the request ends before the item. */
export class Write {
  private readonly results: Result[] = [];
  private readonly room: Room;
  private replyWords: number;
  /** Of the item in progress. */
  private time: bigint;
  /** What the entries so far have listed, whatever became of them. */
  private readonly listed = { lines: 0, accounts: 0 };

  constructor(
    private readonly books: ReferenceBooks,
    private readonly request: BookRequest,
    end: bigint,
  ) {
    this.room = new Room(books, request.rows);
    this.replyWords = 32 * Math.min(request.rows, 1919) - 1;
    this.time = end - BigInt(spanOf(request.items));
  }

  run(operation: number): Uint8Array {
    const { books, request, results } = this;
    for (const item of request.items) {
      this.time += BigInt(spanOf([item]));
      this.replyWords -= 2;
      if (this.room.work <= 0 || this.replyWords < 0) break;
      const book = books.byName.get(request.book);
      const answer =
        operation === BookOperation.post ? this.post(book, item) : this.change(book, item);
      const result = typeof answer === "string" ? { status: answer, content: [] } : answer;
      if (result === null || result.content.length > this.replyWords) break;
      this.replyWords -= result.content.length;
      results.push(result);
      books.count(result.status);
    }
    if (results.length < request.items.length) books.count("cut short");
    return encodeResults(results);
  }

  private post(book: Book | undefined, item: Item): Result | Status | null {
    const { request, listed } = this;
    if (book === undefined) return "unknown_book";
    const entry = decodeEntry(item, book.ledgers.length);
    const isBy = item.kind === Kind.entryBy;
    const poster = isBy ? decodePoster(item) : request.poster;
    if (entry === null || poster === null || (isBy && this.books.level < 5)) return "malformed";
    if (isBy) this.books.count("entry with its own poster");
    if (this.books.level < 5 && encodeExtensions(entry).length > 0) {
      this.books.count("extended below level 5");
      return "malformed";
    }
    listed.lines += entry.lines.length;
    listed.accounts += entry.accounts.length;
    if (Math.max(listed.lines, listed.accounts) > request.rows) return null;
    if (!idsAreFree(this.books, this.time, entry.lines.length)) return null;
    if (new Set(entry.accounts).size < entry.accounts.length) return "malformed";
    const first = book.entries.get(entry.key);
    if (first !== undefined) {
      this.room.work -= cellsOf(16 + encodeEntry(entry).length);
      return comparable(first.entry, entry) === comparable(entry, first.entry)
        ? "exists"
        : "key_reused";
    }
    if (request.chartVersion !== book.charts.length) return "outdated";
    const day = entry.date || request.today;
    const decided = this.decide(book, entry, day, isPadded(item.kind), poster);
    if (!("status" in decided)) return this.accept(decided, item.kind === Kind.dryRun);
    const { status, about } = decided;
    const detail = about
      ? [about.line + 1, ...amounts(...about.figures), ...encodeAccount(about.account)]
      : [0];
    return { status, content: [day, book.lockedThrough, ...detail] };
  }

  /** No request could offer the item more. */
  private get hasWholeRoom(): boolean {
    return this.request.rows === rowsMax && this.results.length === 0;
  }

  private decide(
    book: Book,
    entry: Entry,
    day: number,
    padded: boolean,
    poster: string,
  ): Plan | Refusal {
    const { books, request, room, time } = this;
    const status = dateFault(entry.date, request.today, time);
    if (status !== null) return { status };
    const releases = releasesAll(entry) || entry.action === "release-part";
    const isBlank = (padded || entry.copied) && entry.lines.length === 0 && entry.link === "";
    const passesLock = books.level >= 5 && (releases || isBlank);
    if (day <= book.lockedThrough && !passesLock) return { status: "period_locked" };
    const target = book.entries.get(entry.link);
    if (target) room.readTarget(target);
    if (entry.reverses && !target?.entry.hold) room.read(target?.followers.at(-1));
    if (entry.settles && target && books.openHolds.has(target) && time < deadlineOf(target))
      room.read(target.parts.at(-1));
    const linked = resolve(entry, target, time);
    if ("status" in linked) return linked;
    const resolved = workOut(book, linked);
    room.readFreezes(book, resolved);
    for (const key of resolved.accounts)
      if (!book.accounts.has(key)) room.read(book.settings.get(nameOf(key))?.at(-1));
    const refusal = judge(book, resolved);
    if (
      refusal?.status === "account_frozen" &&
      !book.settingsOf(nameOf(refusal.about!.account)).frozenBelow &&
      refusal.about!.figures[0]! > 0n
    )
      books.count("frozen from above");
    if (refusal?.status === "below_minimum" || refusal?.status === "above_maximum") {
      const { available, highest } = book.figures(refusal.about!.account);
      const [after] = refusal.about!.figures as [bigint];
      const isNoWorse = refusal.status === "below_minimum" ? after >= available : after <= highest;
      if (isNoWorse) books.count("forced hold not diverted");
    }
    if (refusal !== null) return refusal;
    const passed = entry.forces.length > 0 ? judge(book, resolved, []) : null;
    if (passed !== null)
      books.count(
        passed.status === "account_frozen" ? "forced past a freeze" : "forced past a limit",
      );
    const today = Math.max(request.today, dayAt(time, -13));
    const isMoved = day <= book.lockedThrough && releases && !entry.copied;
    if (isMoved) books.count("release in a locked period");
    const bookedOn = isMoved ? Math.min(book.lockedThrough + 1, today) : day;
    const plan = planOf(book, resolved, bookedOn, poster);
    return this.hasWholeRoom && !room.fits(plan) ? { status: "too_large" } : plan;
  }

  private accept(plan: Plan, dryRun: boolean): Result | null {
    const { books, time } = this;
    const { resolved } = plan;
    if (!this.room.fits(plan) || !idsAreFree(books, time, plan.transfers, plan.opened.length))
      return null;
    const content = wide(time).concat(
      plan.day,
      resolved.target || resolved.entry.asks.length > 0 ? encodeMovements(resolved) : [],
      plan.totals,
    );
    const fits = content.length <= this.replyWords;
    if (!fits && !this.hasWholeRoom) return null;
    if (!dryRun) books.book(plan, time);
    return { status: "ok", content: fits ? content : [] };
  }

  private change(book: Book | undefined, { kind, content }: Item): Status | null {
    if (kind === Kind.chart)
      return this.define(book ?? new Book(this.books.byName.size + 1), content);
    if (book === undefined) return "unknown_book";
    if (kind === Kind.lock) return this.lock(book, content);
    return kind === Kind.settings ? this.update(book, content) : "malformed";
  }

  private store(book: Book, fields: NewRecord): Stored | null {
    const record = { ...fields, poster: this.request.poster };
    return this.room.has(cellsOf(sizeOf(record)))
      ? this.books.store(book, this.time, record)
      : null;
  }

  private define(book: Book, content: number[]): Status | null {
    const { books, request } = this;
    const item = decode(content, (reader) => ({
      version: reader.word(),
      chart: parseChart(reader.text(524_288)),
    }));
    if (item === null || !/^[a-z\d][\w.-]*$/i.test(request.book)) return "malformed";
    const { version, chart } = item;
    if (version !== book.charts.length) return "outdated";
    this.room.work = 0;
    if (version > 0 && conflicts(book.chart, chart)) return "chart_conflict";
    if (book.number > 1000) return "too_many_books";
    const others = [...books.byName.values()].filter((other) => other !== book);
    if (
      others.reduce((bytes, { charts }) => bytes + charts.at(-1)!.words[16]!, content[1]!) >
      2 ** 24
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
      content: content.slice(1),
      sequence: version + 1,
      derived,
    });
    if (stored === null) return null;
    book.charts.push({ ...stored, chart, rules: new Map() });
    book.ledgers = ledgers;
    for (const ledger of ledgers) books.claimedLedgers.add(ledger);
    books.byName.set(request.book, book);
    return "ok";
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
    const item = decode(content, (reader) => ({
      version: reader.word(),
      name: reader.text(200),
      settings: parseSettings(reader.text(32_768), book.chart, this.books.level),
    }));
    if (item === null || !isName(item.name)) return "malformed";
    const { version, name, settings } = item;
    const parts = name.split(":");
    const groups = Object.keys(book.chart.accounts).some((pattern) =>
      parts.every((part, index) => [part, "*"].includes(pattern.split(":")[index]!)),
    );
    const freezesGroup = groups && Object.keys(settings).join() === "frozenBelow";
    if (book.rule(name) === undefined && !freezesGroup) return "unknown_account";
    const earlier = book.settings.get(name) ?? [];
    this.room.work -= book.ledgers.length;
    this.room.read(earlier.at(-1));
    if (version !== earlier.length) return "outdated";
    const record: NewRecord = {
      kind: "settings",
      content: content.slice(1),
      poster: this.request.poster,
      sequence: version,
      target: earlier[0],
      detail: settings.frozenBelow ? 1 : 0,
    };
    const changesFreeze = !settings.frozenBelow !== !book.settingsOf(name).frozenBelow;
    const derived = Array(changesFreeze ? Math.max(0, 33 - sizeOf(record)) : 0).fill(0);
    const stored = this.store(book, { ...record, derived });
    if (stored === null) return null;
    if (changesFreeze) book.freezes += 1;
    book.settings.set(name, [...earlier, { ...stored, settings }]);
    return "ok";
  }
}
