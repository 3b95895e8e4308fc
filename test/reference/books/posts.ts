/**
 * `post_entries` on the reference model. It executes a request group by group: a list, or any other item alone. Unlike
 * the ledger, it judges an entry once, and books the plans of a group after the last.
 */
import { type Book, isUnder, namedBy, postedBy, type Resolved } from "./book.ts";
import { type Plan, planOf, type ReferenceBooks } from "./books.ts";
import { Branch, branchAccountsMax, branchesOf, ownBranchOfLine } from "./branches.ts";
import { requireFairRefusal } from "./laws.ts";
import {
  changedBy,
  itemLines,
  lostFault,
  nets,
  partFault,
  reverseNet,
  shortFault,
} from "./refunds.ts";
import { idsAreFree, type Room } from "./room.ts";
import {
  dateFault,
  deadlineOf,
  judge,
  type Refusal,
  resolve,
  sumFigure,
  workOut,
} from "./rules.ts";
import { sharedBound, sumGrowsByDebit, sumsAbove } from "./shared.ts";
import {
  type AccountKey,
  amounts,
  type BookRequest,
  cellsOf,
  dayAt,
  decodeEntry,
  decodePoster,
  type Entry,
  encodeAccount,
  encodeEntry,
  encodeExtensions,
  encodeMovements,
  type Item,
  isAsked,
  isExactLine,
  isMarked,
  isPadded,
  Kind,
  listSizeAt,
  listWord,
  marksSides,
  nameOf,
  type Result,
  releasesAll,
  rowsMax,
  type Status,
  sidesKind,
  spanOf,
  unmarked,
  wide,
} from "./wire.ts";

/** An item of a group. */
interface Member {
  readonly kind: number;
  readonly time: bigint;
  /** Null if the item is malformed by itself. */
  readonly entry: Entry | null;
  readonly poster: string;
}

const bare = (status: Status): Result => ({ status, content: [] });
const wordsOfAll = (results: readonly Result[]): number =>
  results.reduce((words, { content }) => words + 2 + content.length, 0);

/** Beside a copy, each entry takes the date and seconds that it lacks from the other. Only what was asked counts. */
function comparable(given: Entry, other: Entry, level: number): string {
  const lines = given.lines.map((line, at) =>
    isAsked(given.asks[at]) ? { ...line, amount: 0n } : line,
  );
  const free =
    level >= 7 && given.free.at(-1)?.kind === sidesKind ? given.free.slice(0, -1) : given.free;
  const entry = { ...unmarked(given), lines, free };
  const filled = {
    copied: true,
    date: entry.date || other.date,
    seconds: entry.seconds || other.seconds,
  };
  return `${encodeEntry(entry.copied || other.copied ? { ...entry, ...filled } : entry)}`;
}

export class Posts {
  private readonly results: Result[] = [];
  /** What the entries so far have listed, whatever became of them. */
  private readonly listed = { lines: 0, accounts: 0 };
  private hasEnded = false;

  /** @param time - Just before the first item's nanoseconds. */
  constructor(
    private readonly books: ReferenceBooks,
    private readonly book: Book,
    private readonly request: BookRequest,
    private readonly room: Room,
    private time: bigint,
  ) {}

  run(): Result[] {
    const { books, book, results, room } = this;
    const { items } = this.request;
    while (results.length < items.length && room.work > 0 && !this.hasEnded) {
      const size = books.level < 6 ? 1 : listSizeAt(items, results.length);
      const group = items
        .slice(results.length, results.length + size)
        .map((item) => this.open(item));
      const plans: Plan[] = [];
      const answers = this.judgeAll(group, plans);
      book.supposed.clear();
      if (size > 1) this.countList(answers);
      results.push(...answers);
      room.replyWords -= wordsOfAll(answers);
      if (answers[0]?.status !== "ok" || group[0]!.kind === Kind.dryRun) continue;
      for (const [at, plan] of plans.entries()) books.book(plan, group[at]!.time, group[0]!.time);
    }
    return results;
  }

  private open(item: Item): Member {
    const { books, book, request } = this;
    this.time += BigInt(spanOf([item]));
    const member = { kind: item.kind, time: this.time, entry: null, poster: "" };
    const entry = decodeEntry(item, book.ledgers.length);
    const isBy = item.kind === Kind.entryBy;
    const poster = isBy ? decodePoster(item) : request.poster;
    if (entry === null || poster === null || (isBy && books.level < 5)) return member;
    if (isBy) books.count("entry with its own poster");
    if (books.level < 5 && encodeExtensions(entry).length > 0)
      books.count("extended below level 5");
    else if (books.level < 6 && isMarked(entry)) books.count("marked below level 6");
    else if (books.level < 7 && marksSides(entry)) books.count("side below level 7");
    else if (books.level < 9 && entry.nets) return member;
    else return { ...member, entry, poster };
    return member;
  }

  /** No request could offer the group more. */
  private get hasWholeRoom(): boolean {
    return this.request.rows === rowsMax && this.results.length === 0;
  }

  /** The request ends before the group, or after it if no request has room for the member `tooLarge`. */
  private end(group: readonly Member[], tooLarge?: number): Result[] {
    this.hasEnded = true;
    if (tooLarge === undefined || !this.hasWholeRoom) return [];
    return group.map((_, at) => bare(at === tooLarge ? "too_large" : "other_refused"));
  }

  /** Returns the results of all members, or none. Adds those that pass to `plans`. */
  private judgeAll(group: readonly Member[], plans: Plan[]): Result[] {
    const { books, listed, request, room } = this;
    const hasIds = ({ entry, time }: Member) => idsAreFree(books, time, entry?.lines.length ?? 0);
    // The request ends before an entry whose ids are taken, so the size of a list that it begins stays unjudged.
    if (!hasIds(group[0]!)) return this.end(group);
    for (const [at, { entry }] of group.entries()) {
      listed.lines += entry?.lines.length ?? 0;
      listed.accounts += entry?.accounts.length ?? 0;
      if (Math.max(listed.lines, listed.accounts) > request.rows) return this.end(group, at);
    }
    if (!group.every(hasIds)) return this.end(group);
    let answers: Result[] = [];
    for (const [at, member] of group.entries()) {
      const isRefused = plans.length < at;
      const status = this.compare(group, at) ?? (isRefused ? "other_refused" : null);
      let answer = status === null ? this.admit(member, plans) : bare(status);
      if (answer === null) return this.end(group);
      if (answers[0]?.status === "outdated") answer = bare("outdated");
      if (answer.status !== "ok" && !isRefused) answers = answers.map(() => bare("other_refused"));
      if (at === 0 && this.hasWholeRoom && wordsOfAll([answer]) > room.replyWords)
        answer = bare(answer.status);
      answers.push(answer);
      if (wordsOfAll(answers) > room.replyWords) return this.end(group, at);
    }
    return answers;
  }

  /** Null if the member is well formed and its key is free. */
  private compare(group: readonly Member[], at: number): Status | null {
    const { entry } = group[at]!;
    if (entry === null || new Set(entry.accounts).size < entry.accounts.length) return "malformed";
    const isStray = group.length === 1 && listWord(entry) > 0;
    const isDuplicate = group
      .slice(0, at)
      .some(
        (one) => one.entry?.key === entry.key || (entry.link && one.entry?.link === entry.link),
      );
    if (isStray || isDuplicate) {
      this.books.count(isStray ? "broken list" : "list with a duplicate");
      return "malformed";
    }
    const first = this.book.entries.get(entry.key);
    if (first === undefined) return null;
    this.room.work -= cellsOf(16 + encodeEntry(entry).length);
    const { level } = this.books;
    return comparable(first.entry, entry, level) === comparable(entry, first.entry, level)
      ? "exists"
      : "key_reused";
  }

  /** Judges a member after the earlier ones have passed. Null if the request ends before the group. */
  private admit(member: Member, plans: Plan[]): Result | null {
    const { books, book, request, room } = this;
    const { time } = member;
    const entry = member.entry!;
    if (request.chartVersion !== book.charts.length) return bare("outdated");
    const decided = room.work > 0 ? this.decide(entry, member, plans) : null;
    if (decided !== null && "status" in decided) return this.refuse(entry, decided);
    if (decided === null || !room.fits(...plans, decided))
      return this.hasWholeRoom ? this.refuse(entry, { status: "too_large" }) : null;
    const { resolved, day, totals, transfers, opened } = decided;
    if (!idsAreFree(books, time, transfers, opened.length)) return null;
    this.countAccepted(decided);
    this.countCovered(decided);
    plans.push(decided);
    book.suppose(resolved, day, time);
    const moves = resolved.target || entry.asks.length > 0 ? encodeMovements(resolved) : [];
    return { status: "ok", content: wide(time).concat(day, moves, totals) };
  }

  private refuseSecondChange(): Refusal {
    this.books.count("list changes an entry twice");
    return { status: "malformed" };
  }

  private refuse({ date }: Entry, { status, about }: Refusal): Result {
    if (status === "malformed") return bare(status);
    const detail = about
      ? [about.line + 1, ...amounts(...about.figures), ...encodeAccount(about.account)]
      : [0];
    return { status, content: [date || this.request.today, this.book.lockedThrough, ...detail] };
  }

  private decide(
    entry: Entry,
    { kind, time, poster }: Member,
    plans: readonly Plan[],
  ): Plan | Refusal {
    const { books, book, request, room } = this;
    const day = entry.date || request.today;
    const status = dateFault(entry.date, request.today, time);
    if (status !== null) return { status };
    const releases = releasesAll(entry) || entry.action === "release-part";
    const isBlank =
      (isPadded(kind) || entry.copied) && entry.lines.length === 0 && entry.link === "";
    const passesLock = books.level >= 5 && (releases || isBlank);
    if (day <= book.lockedThrough && !passesLock) return { status: "period_locked" };
    const target = book.entries.get(entry.link);
    const changed = plans.flatMap(({ resolved }) => changedBy(resolved));
    if (target && changed.includes(target)) return this.refuseSecondChange();
    if (target) room.readTarget(target);
    if (books.level >= 9 && entry.reverses && target && postedBy(target).length > 0)
      itemLines(target, room);
    const isNet = books.level >= 9 && target !== undefined && nets(entry, target);
    if (entry.reverses && !target?.entry.hold && !isNet) room.read(target?.followers.at(-1));
    if (entry.settles && target && books.openHolds.has(target) && time < deadlineOf(target))
      room.read(target.parts.at(-1));
    let linked = isNet ? reverseNet(entry, target, room) : resolve(entry, target, time);
    if (books.level >= 9 && !isNet && "outcome" in linked)
      linked = partFault(linked, room) ?? shortFault(linked, room) ?? linked;
    if (books.level >= 9 && entry.reverses && "outcome" in linked)
      linked = lostFault(linked, room) ?? linked;
    if ("status" in linked) {
      if (linked.isOfItem) books.count("refused by an item");
      if (linked.isShort) books.count("refused as short");
      else if (linked.about?.line === -1) books.count("refused above its target");
      return linked;
    }
    if (changedBy(linked).some((one) => changed.includes(one))) return this.refuseSecondChange();
    for (const { branch, account, line } of branchesOf(book, linked)) {
      const searched = branch.isShared ? 0 : branch.accounts.length;
      const isTooLarge = searched > branchAccountsMax;
      room.work -= isTooLarge ? 97 : 1 + searched;
      if (isTooLarge)
        return { status: "accounts_below", about: { account, line, figures: [0n, 0n] } };
    }
    const tooMany = this.searchBelowLines(linked);
    if (tooMany !== null) return tooMany;
    const resolved = workOut(book, linked);
    room.readFreezes(book, resolved);
    for (const key of resolved.accounts)
      if (!book.state(key)) room.read(book.settings.get(nameOf(key))?.at(-1));
    for (const key of [...book.newSums(resolved), ...book.newNameSums(resolved)])
      room.read(book.settings.get(nameOf(key))?.at(-1));
    const refusal = judge(book, resolved);
    if (
      refusal?.status === "account_frozen" &&
      !book.settingsOf(nameOf(refusal.about!.account)).frozenBelow &&
      refusal.about!.figures[0]! > 0n
    )
      books.count("frozen from above");
    if (refusal?.status === "account_frozen") {
      const above = book.frozenBranch(nameOf(refusal.about!.account));
      if (above && !book.settingsOf(above).frozenBelow) books.count("frozen by a name above");
    }
    if (refusal?.status === "below_minimum" || refusal?.status === "above_maximum") {
      const { about, ofSum } = refusal;
      const ofShared = ofSum?.isOfName === false;
      const byDebit = ofShared
        ? sumGrowsByDebit(book.chart, nameOf(about!.account))!
        : book.growsByDebit(about!.account);
      requireFairRefusal(resolved, refusal, byDebit, ofSum !== undefined);
    }
    if (refusal?.ofSum) this.countRefusedBySum(refusal);
    else if (refusal?.status === "below_minimum" || refusal?.status === "above_maximum") {
      const { available, highest } = book.figures(refusal.about!.account);
      const [after] = refusal.about!.figures as [bigint];
      const isNoWorse = refusal.status === "below_minimum" ? after >= available : after <= highest;
      if (isNoWorse) books.count("forced hold not diverted");
    }
    if (refusal?.isBackwards) books.count("refused as backwards");
    if (refusal !== null) return refusal;
    const passed = entry.forces.length > 0 ? judge(book, resolved, []) : null;
    if (passed?.ofSum)
      books.count(passed.ofSum.isOfName ? "forced past a name's sum" : "forced past a sum");
    else if (passed !== null)
      books.count(
        passed.status === "account_frozen" ? "forced past a freeze" : "forced past a limit",
      );
    const today = Math.max(request.today, dayAt(time, -13));
    const isMoved = day <= book.lockedThrough && releases && !entry.copied;
    if (isMoved) books.count("release in a locked period");
    const bookedOn = isMoved ? Math.min(book.lockedThrough + 1, today) : day;
    return planOf(book, resolved, bookedOn, poster);
  }

  /** Finds each branch of a line's own `upTo` account once. */
  private searchBelowLines(resolved: Resolved): Refusal | null {
    const searched = new Set<AccountKey>();
    let below = 0;
    for (const line of resolved.entry.asks.keys()) {
      const branch = ownBranchOfLine(this.book, resolved, line);
      if (branch === null || branch.isShared || searched.has(branch.key)) continue;
      searched.add(branch.key);
      const others = Math.max(0, branch.accounts.length - 1);
      this.room.work -= others < branchAccountsMax ? others : 97;
      if (others >= branchAccountsMax)
        return {
          status: "accounts_below",
          about: { account: branch.key, line, figures: [0n, 0n] },
        };
      below += others;
      if (below > 4000) return { status: "too_large" };
    }
    return null;
  }

  private countCovered({ resolved, after }: Plan): void {
    const { books, book } = this;
    const { entry, lines } = resolved;
    const isFrozen = (key: AccountKey) =>
      book.settingsOf(nameOf(key)).frozen || book.frozenBranch(nameOf(key));
    if (entry.forces.length === 0 && namedBy(resolved).some(isFrozen))
      books.count("zero passes a freeze");
    for (const [line, { upTo, floor }] of entry.asks.entries()) {
      if (upTo === "" || books.level < 9) continue;
      const key = lines[line]![upTo];
      const left = book.figures(key, after.get(key)).available;
      if (isExactLine(entry, line) && (book.branches.get(key)?.length ?? 0) > 1)
        books.count("exact line above other accounts");
      if (
        left > floor &&
        (ownBranchOfLine(book, resolved, line)?.available(after) ?? left) <= floor
      )
        books.count("stopped by the accounts below");
    }
  }

  private countRefusedBySum({ about, ofSum }: Refusal): void {
    const { books, book } = this;
    const { account } = about!;
    const isInList = [...book.supposed.keys()].some((key) => isUnder(key, account));
    if (ofSum!.isOfName) {
      books.count(
        isInList ? "refused by a name's sum after its list moved it" : "refused by a name's sum",
      );
      return;
    }
    books.count("refused by a sum");
    if (ofSum!.diverts) books.count("hold not diverted past a sum");
    const own = Object.values(book.settingsOf(nameOf(account)).shared ?? {});
    if (own.some(Boolean)) books.count("refused by a sum's own limit");
    if (isInList) books.count("refused by a sum after its list moved it");
  }

  private countAccepted({ resolved, moved, late, day, after }: Plan): void {
    const { books, book } = this;
    const isNew = (key: AccountKey) => book.supposed.has(key) && !book.accounts.has(key);
    if (moved.some((key) => book.supposed.has(key))) books.count("list moves an account twice");
    if (moved.some(isNew)) books.count("list moves an account that it opened");
    if (late.some((key) => day >= (book.accounts.get(key)?.latestDay ?? 0)))
      books.count("list is late after itself");
    for (const key of resolved.entry.forces.length > 0 ? [] : sumsAbove(book, moved)) {
      const max = sharedBound(book, key, "max");
      if (max !== null && sumFigure(book, resolved, key, "max", (one) => after.get(one)) > max)
        books.count("passed beyond a sum's limit");
    }
    for (const { branch, line } of branchesOf(book, resolved)) {
      const { accounts, growsByDebit, key, isShared } = branch;
      if (isShared) books.count(line < 0 ? "guard on a sum" : "line limited by a sum");
      if (accounts.length > branchAccountsMax) books.count("guard on a sum of over 48 accounts");
      if (accounts.some((one) => book.growsByDebit(one) !== growsByDebit))
        books.count("branch with both sides");
      if (accounts.some((one) => book.figures(one).held > 0n)) books.count("branch with holds");
      if (books.level >= 7 && accounts.some((one) => book.figures(one).coming > 0n))
        books.count("branch with incoming holds");
      if (growsByDebit !== new Branch(book, resolved, key).growsByDebit)
        books.count("branch on a stated side");
      if (accounts.length === branchAccountsMax) books.count("branch with the most accounts");
      if (accounts.some(isNew)) books.count("branch with an account that its list opened");
      if (book.rule(nameOf(key)) === undefined) books.count("branch without a rule");
      if (
        resolved.lines[line]?.amount &&
        branch.available(after) === resolved.entry.asks[line]!.floor
      )
        books.count("stopped at the floor of a branch");
    }
  }

  private countList(answers: readonly Result[]): void {
    const { books } = this;
    const repeated = answers.filter(({ status }) => status === "exists").length;
    if (answers.length === 0) books.count("list without room");
    else if (answers[0]!.status === "ok") books.count("list booked");
    else if (repeated > 0)
      books.count(repeated === answers.length ? "list repeated" : "list partly repeated");
    else if (answers[0]!.status === "other_refused")
      books.count("list refused after its first entry");
  }
}
