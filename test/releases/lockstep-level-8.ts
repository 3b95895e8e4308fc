/**
 * The requests of level 8 for lockstep-level-8.test.ts, in three logs. `all` fills books at level 7 and raises the
 * level. Pulses add the parent rows, and the first book gains shared limits amid random days. Scripted cases in new
 * books follow. `fresh` starts empty. `largest` raises books from level 4, and has the limits that take many rows or
 * bytes.
 *
 * Never change what this file generates: the pinned digests depend on it. Limits are written as numbers
 * here, so that a changed constant changes a result and not a request.
 */
import { deepStrictEqual } from "node:assert";
import {
  amountMax,
  BookOperation,
  type BookRequest,
  decodePage,
  type Item,
  Kind,
  Reader,
  type Result,
  rowsMax,
  type Status,
  second,
  text,
} from "../reference/books/wire.ts";
import {
  chartItem,
  eth,
  jpy,
  laterChart,
  line,
  post,
  queryItem,
  repeat,
  type Steps,
  settingsItem,
} from "./lockstep-books.ts";
import type { Case } from "./lockstep-level-5.ts";
import { collidingNames, fan, guarded, listed, sale } from "./lockstep-level-6.ts";
import { ada, bob, fewRows, Level7Requests, sellersChart, statusesOf } from "./lockstep-level-7.ts";
import {
  entry,
  fund,
  kernelShapes,
  lend,
  onCredit,
  onDebit,
  refusedPatterns,
  shopChart,
  spend,
  sumIs,
  type Verdict,
  verdicts,
} from "./lockstep-level-8-limits.ts";

const whole = { rows: rowsMax };
const knowsShared = 1;
const [own, other] = collidingNames;

const mainChart = {
  ...sellersChart,
  accounts: {
    ...sellersChart.accounts,
    [own]: { type: "asset" },
    [`${own}:*`]: { type: "asset" },
    [`${other}:*`]: { type: "asset" },
  },
};

/** Random days reach these limits. */
const mainShared = {
  "costs:old": onDebit,
  "costs:old:*": { ...onDebit, max: "9" },
  "sellers:*": { ...onCredit, min: { USD: "-2", JPY: "-150" }, max: { USD: "2", JPY: "150" } },
  income: { ...onCredit, min: "-4" },
  "wallets:*": onCredit,
  "tills:*:cash": { ...onDebit, max: { JPY: "200" } },
};

const starsChart = { ...laterChart, accounts: { "*": { type: "asset" } } };
const starsShared = Object.fromEntries(repeat(4, (stars) => [`*${":*".repeat(stars)}`, onDebit]));

/** Each line opens two accounts, and under `starsShared` eight sums. */
const pairs = (key: string, count: number): Item =>
  entry(key, ...repeat(count, (at) => line(`${key}${at}:b:c:d`, `${key}-${at}:b:c:d`, 1n)));

const counting = (shared: Record<string, { side: string }>) =>
  Object.fromEntries(
    Object.entries(shared).map(([pattern, { side }]) => [pattern, { side, counting: true }]),
  );

const countItem = (accounts: number): Item => ({ kind: Kind.count, content: [accounts] });

function outcomeOf({ status, content }: Result): string {
  if (status !== "below_minimum" && status !== "above_maximum") return status;
  // The name follows the refusal's head, its two amounts and its currency.
  return `${status} ${new Reader(content.slice(12)).text(200)}`;
}

export class Level8Requests extends Level7Requests {
  /** The part of the log that is being sent, for the test to check what happens in it. */
  stage = "";
  /** What the entries of random days were answered, with the names whose limits refused them. */
  readonly outcomes = new Set<string>();
  /** The book of a request that names none. */
  private inBook = "main";

  override *all(): Steps {
    yield* this.opening();
    yield* this.round(0);
    yield* this.raise(7);
    this.hasMarks = true;
    yield* this.define("ok", mainChart);
    for (const client of [ada, bob]) yield* this.register(client);
    yield* this.days(1, 5);
    yield* this.olderAccounts();
    yield* this.beforeLevel8();
    yield* this.raise(8);
    yield* this.pass();
    yield* this.namesBelow();
    yield* this.searchesAgain();
    yield* this.days(5, 9);
    yield* this.liveCount();
    yield* this.days(13, 25);
    yield* this.everyRead();
    this.endHolds();
    this.inBook = "shop";
    yield* this.define("ok", shopChart);
    for (const cases of verdicts) yield* this.judge(...cases);
    for (const [stage, cases] of Object.entries(kernelShapes)) {
      this.stage = stage;
      yield* this.judge(...cases);
    }
    this.stage = "";
    yield* this.expiries();
    yield* this.ownLimits();
    yield* this.laterCharts();
    yield* this.roomAndWork();
    this.inBook = "small";
    yield* this.smallCounts();
    this.inBook = "noted";
    yield* this.earlierClients();
    yield* this.pulses(8);
  }

  /** The first entry leaves no room for the position of the parent rows, so a pulse adds it. */
  override *fresh(): Steps {
    this.nowNs = this.plain[0]!.nowNs;
    yield* this.raise(8);
    yield* this.define("ok", { ...starsChart, shared: starsShared });
    yield* this.cases(BookOperation.post, [["ok", pairs("first", 1)]], { rows: 10 });
    yield* this.awaitRestart();
    yield* this.pulses(1);
    yield* this.judge(["ok", pairs("second", 1)]);
    yield* this.accountsIn({ first0: 1, second0: 1, third0: 0 });
    yield* this.pulses(8);
  }

  /** For a cut every 4,096 rows. */
  *largest(): Steps {
    this.nowNs = this.plain[0]!.nowNs;
    yield* this.raise(4);
    yield* this.define("ok", laterChart);
    yield* this.fullPulses();
    yield* this.widestSums();
    this.inBook = "stars";
    yield* this.mostSums();
    this.inBook = "long";
    yield* this.longestTexts();
    yield* this.pulses(8);
  }

  protected override requestOf(items: Item[], head: Partial<BookRequest>): BookRequest {
    return super.requestOf(items, { book: this.inBook, ...head });
  }

  private define(status: Status, chart: object | string): Steps {
    const json = typeof chart === "string" ? chart : JSON.stringify(chart);
    const content = [this.requestOf([], {}).chartVersion].concat(text(json));
    return this.cases(BookOperation.change, [[status, { kind: Kind.chart, content }]], whole);
  }

  private *judge(...cases: Verdict[]): Steps {
    const items = cases.map(([, item]) => item);
    deepStrictEqual(
      (yield* this.send(BookOperation.post, items, whole)).map(outcomeOf),
      cases.map(([outcome]) => outcome),
    );
  }

  /** Returns whether all accounts have joined. */
  private *count(accounts: number): Steps<boolean> {
    const head = { rows: 4 * accounts + 1 };
    const [result] = yield* this.send(BookOperation.change, [countItem(accounts)], head);
    deepStrictEqual(result!.status, "ok");
    return result!.content[0] === 1;
  }

  private *page(kind: number, name: string, flags = 0) {
    const [result] = yield* this.send(BookOperation.read, [queryItem(kind, { name, flags })]);
    return decodePage(result!.content)!;
  }

  /** Checks in how many currencies each name has a sum. */
  private *readSums(expected: Record<string, number>): Steps {
    for (const [name, count] of Object.entries(expected))
      deepStrictEqual([name, (yield* this.page(Kind.readSums, name)).count], [name, count]);
  }

  /** The next request lets the random holds expire, so that no later pulse is due for them. */
  private endHolds(): void {
    this.nowNs += 10n * 86_400n * second;
  }

  // Parent rows.

  /** More than a pulse takes. */
  private *olderAccounts(): Steps {
    this.endHolds();
    for (let team = 0; team < 3; team += 1)
      yield* this.judge(["ok", post(`old-${team}`, { lines: fan(`costs:old:${team}`, 700) })]);
    yield* this.judge(["ok", post("collides", { lines: fan(other, 97) })]);
    yield* this.pulses(2);
  }

  private *beforeLevel8(): Steps {
    yield* this.define("malformed", { ...mainChart, shared: {} });
    yield* this.change(
      ["malformed", settingsItem(0, "bank", { shared: {} })],
      ["malformed", countItem(1)],
    );
    yield* this.cases(BookOperation.read, [["malformed", queryItem(Kind.readSums)]]);
    yield* this.searches(true);
  }

  /** A search for this name meets too many accounts of another. So the result shows whether the ledger searches. */
  private searches(expected: boolean): Steps {
    const item = post("alone", { ...sale, expectations: [sumIs(own, 0n)] }, Kind.dryRun);
    return this.judge([expected ? "accounts_below" : "ok", item]);
  }

  /** New accounts, reads and a restart fall between the pulses. */
  private *pass(): Steps {
    this.stage = "pass";
    for (let pulse = 0; pulse < 2; pulse += 1) {
      yield* this.judge(["ok", post(`pass-${pulse}`, { lines: fan(`costs:old:2:${pulse}`, 2) })]);
      yield* this.searches(true);
      yield* this.accountsIn({ "costs:old:2:0": 3, "costs:old:2:699": 1 });
      if (pulse === 1) yield* this.awaitRestart();
      yield* this.pulses(1);
    }
    this.stage = "";
    yield* this.searches(false);
  }

  private *accountsIn(expected: Record<string, number>): Steps {
    for (const [name, count] of Object.entries(expected))
      deepStrictEqual([name, (yield* this.page(Kind.listTotals, name)).count], [name, count]);
  }

  private *namesBelow(): Steps {
    const deep = "costs:b:c:d:e:f:g:h:i";
    // A request searches once it has opened an account with that term.
    yield* this.judge(
      ["ok", guarded("before", sumIs(own, 0n))],
      ["ok", post("collides-98", { lines: fan(`${other}:new`, 1) })],
      ["accounts_below", guarded("bad", sumIs(own, 0n))],
    );
    // Both passes of a list get the same answer.
    yield* this.judge(
      ...listed(
        ["ok", post("collides-99", { lines: fan(`${other}:listed`, 1) })],
        ["ok", guarded("behind", sumIs(own, 0n))],
      ),
    );
    yield* this.judge(["ok", entry("in-yen", line(`${own}:yen`, "capital", 1n, jpy))]);
    yield* this.searches(false);
    // The request has room for some of its parent rows, and a pulse adds the others.
    yield* this.cases(BookOperation.post, [["ok", post("deepest", { lines: fan(deep, 1) })]], {
      rows: 6,
    });
    yield* this.searches(true);
    yield* this.accountsIn({ [deep]: 1 });
    for (let op = 0; op < 8; op += 1) yield* this.readEntries("deepest");
    yield* this.pulses(1);
    yield* this.searches(false);
    yield* this.accountsIn({ [deep]: 1, [`${deep}:0`]: 1, "costs:nobody": 0, [own]: 0 });
    yield* this.judge(["ok", guarded("below", sumIs(deep, 1n), sumIs("costs:old:2:1", 3n))]);
  }

  /** The kernel has judged this branch without a search. It must not do so while the parent rows are behind. */
  private *searchesAgain(): Steps {
    const adding = (key: string, sum: bigint) =>
      post(key, { lines: [line(own, "bank", 1n)], expectations: [sumIs(own, sum)] });
    const deep = post("deep-again", { lines: fan("costs:c:c:d:e:f:g:h:i", 1) });
    yield* this.judge(["ok", adding("lone-1", 1n)]);
    // A restart falls among these pulses. Any later, it would hide what the kernel remembers.
    yield* this.pulses(4);
    yield* this.judge(["ok", adding("lone-2", 2n)]);
    yield* this.cases(BookOperation.post, [["ok", deep]], { rows: 6 });
    yield* this.judge(["accounts_below", adding("lone-3", 3n)]);
    yield* this.pulses(1);
    yield* this.judge(["ok", adding("lone-3", 3n)]);
  }

  // Counts.

  /** The first count is for one branch. Further patterns make it begin again, for the whole book. */
  private *liveCount(): Steps {
    const { "costs:old:*": teams } = mainShared;
    yield* this.define("ok", { ...mainChart, shared: counting({ "costs:old:*": teams }) });
    yield* this.change(["unknown_account", settingsItem(0, "costs:old:0", { shared: {} })]);
    deepStrictEqual([yield* this.count(256), yield* this.count(100)], [false, false]);
    // An account that has joined, one that has not, and a new one.
    const lines = ["0:0", "2:9", "2:new"].map((name) => line(`costs:old:${name}`, "bank", 5n));
    yield* this.judge(
      ["ok", post("meanwhile", { lines })],
      ["ok", post("meanwhile-held", { lines, hold: true })],
      ["accounts_below", guarded("bad", sumIs("costs:old:0", 705n))],
    );
    yield* this.readSums({ "costs:old:0": 0 });
    yield* this.define("ok", { ...mainChart, shared: counting(mainShared) });
    this.stage = "count";
    for (let round = 9; round < 13; round += 1) {
      deepStrictEqual([yield* this.count(256), yield* this.count(256)], [false, false]);
      yield* this.days(round, round + 1);
    }
    yield* this.awaitRestart();
    this.stage = "";
    this.endHolds();
    yield* this.define("chart_conflict", { ...mainChart, shared: mainShared });
    deepStrictEqual([yield* this.count(256), yield* this.count(256)], [false, true]);
    yield* this.define("ok", { ...mainChart, shared: mainShared });
    yield* this.judge(
      ["ok", guarded("counted", sumIs("costs:old:1", 700n))],
      ["above_maximum costs:old:0", entry("bad", line("costs:old:0:9", "bank", 191n))],
      ["ok", entry("to-limit", line("costs:old:0:9", "bank", 190n))],
    );
  }

  /** The book has two accounts below the name in its first currency. Each currency's end counts as 16. */
  private *smallCounts(): Steps {
    const shared: Record<string, { side: string }> = {};
    const declare = (pattern: string): Steps => {
      shared[pattern] = onDebit;
      return this.define("ok", { ...laterChart, shared: counting(shared) });
    };
    const change = (rows: number, ...items: Item[]) =>
      this.send(BookOperation.change, items, { rows });
    yield* this.define("ok", laterChart);
    yield* this.judge(["ok", post("two", { lines: fan("costs:a", 2) })]);
    yield* this.change(
      ["ok", countItem(1)],
      ["ok", countItem(1)],
      ["malformed", countItem(0)],
      ["malformed", countItem(257)],
    );
    yield* declare("costs:a:*");
    // It joins when it opens, so no count visits it.
    yield* this.judge(["ok", post("third", { lines: fan("costs:a", 3) })]);
    deepStrictEqual((yield* change(8, countItem(2))).length, 0);
    deepStrictEqual(yield* this.count(35), true);
    yield* declare("costs:a");
    deepStrictEqual([yield* this.count(35), yield* this.count(1)], [false, true]);
    // A count uses up the work of its request, and that of its bundle.
    yield* declare("costs:*");
    deepStrictEqual((yield* change(rowsMax, countItem(1), countItem(1))).length, 1);
    const section = () => this.section(BookOperation.change, [countItem(1)]);
    deepStrictEqual(yield* this.bundle([section(), section()]), [["ok"], null]);
    deepStrictEqual(yield* this.count(256), true);
    yield* this.define("ok", {
      ...laterChart,
      shared: { ...counting(shared), "costs:a": onDebit },
    });
    yield* this.readSums({ "costs:a": 1, "costs:a:0": 0 });
  }

  // Limits in a new book.

  /** A pulse ends the first hold, and the step of an op the second. */
  private *expiries(): Steps {
    for (const name of ["pulse", "step"]) {
      const after = entry(`after-${name}`, lend(`${name}:b`, 1n));
      yield* this.judge(
        ["ok", post(name, { lines: [lend(`${name}:a`, 100n)], hold: true, seconds: 5 })],
        [`above_maximum loans:${name}`, after],
      );
      this.nowNs += 5n * second;
      if (name === "pulse") yield* this.pulses(1);
      const [reply] = yield* this.op([this.from(ada, this.posting([after]))], fewRows);
      deepStrictEqual(statusesOf(reply!), ["ok"]);
    }
    yield* this.readSums({ "loans:step": 1, "loans:acme": 3, "loans:none": 0, bank: 0, "": 0 });
  }

  /** Settings come before and after a name's sum, with the field and without it. */
  private *ownLimits(): Steps {
    const name = "loans:own";
    const allows = (key: string, amount: bigint): Steps =>
      this.judge(
        [`above_maximum ${name}`, entry("bad", lend("own:a", amount + 1n))],
        ["ok", post(key, { lines: [lend("own:a", amount)] }, Kind.dryRun)],
      );
    yield* this.change(
      ["malformed", settingsItem(0, name, { shared: null })],
      ["malformed", settingsItem(0, name, { shared: onDebit })],
      ["unknown_account", settingsItem(0, "bank", { shared: {} })],
      ["unknown_account", settingsItem(0, "sellers:own", { shared: {}, title: "No rule" })],
      ["ok", settingsItem(0, "sellers:own", { shared: { min: "-1" }, frozenBelow: false })],
      ["ok", settingsItem(0, name, { shared: { max: { USD: "2", "*": "3" } } })],
    );
    yield* allows("own-0", 200n);
    yield* this.judge(
      ["ok", entry("own", lend("own:a", 0n), lend("own:a", 3n, jpy))],
      ["ok", entry("own-fee", line("sellers:own:fees", "bank", 100n))],
    );
    const changes = [
      [{ shared: { max: "4", min: "-1" } }, 400n],
      [{ title: "Carried" }, 400n],
      [{}, 400n],
      [{ shared: { max: null, min: "0" } }, 100n],
      [{ shared: {} }, 100n],
      [{ title: "Not carried" }, 100n],
    ] as const;
    for (const [at, [settings, amount]] of changes.entries()) {
      yield* this.change(["ok", settingsItem(1 + at, name, settings)]);
      yield* allows(`own-${1 + at}`, amount);
      yield* this.page(Kind.readSettings, name, knowsShared);
    }
  }

  private *laterCharts(): Steps {
    for (const [status, shared] of refusedPatterns)
      yield* this.define(status, { ...shopChart, shared });
    const shared = { ...shopChart.shared, "pools:*": { ...onCredit, min: "1" } };
    yield* this.define("ok", { ...shopChart, shared });
    yield* this.judge(
      ["ok", entry("towards-1", fund("list:a", 2n))],
      ["below_minimum pools:list", entry("bad", spend("list:a", 1n))],
      ["ok", entry("towards-2", fund("list:a", 200n))],
    );
    for (const count of [251, 250]) {
      const patterns = Object.fromEntries(repeat(count, (at) => [`costs:${at}`, onDebit]));
      const chart = chartItem(0, { ...laterChart, shared: patterns });
      yield* this.cases(BookOperation.change, [[count === 250 ? "ok" : "malformed", chart]], {
        book: "most",
      });
    }
  }

  /** The number of entries that a request with this room answers. */
  private *answers(rows: number, items: Item[]): Steps<number> {
    return (yield* this.send(BookOperation.post, items, { rows })).length;
  }

  private *roomAndWork(): Steps {
    // Each account opens with three sums.
    const opens = (key: string) =>
      post(key, { lines: repeat(4, (at) => line(`deep:${key}${at}:b:c`, "capital", 1n)) });
    deepStrictEqual(
      [yield* this.answers(15, [opens("a")]), yield* this.answers(16, [opens("a")])],
      [0, 1],
    );
    const list = listed(["ok", opens("b")], ["ok", opens("c")]).map(([, item]) => item);
    deepStrictEqual([yield* this.answers(31, list), yield* this.answers(32, list)], [0, 2]);
    yield* this.pulses(1);
    // A request of 100 rows has 400 units of work. A sum costs one, and a name with nothing below it two.
    const guarding = (name: string) =>
      repeat(60, () => guarded("bad", ...repeat(16, () => sumIs(name, -1n))));
    deepStrictEqual(yield* this.answers(100, guarding("deep:many")), 25);
    deepStrictEqual(yield* this.answers(100, guarding("costs:kk")), 13);
    // A new sum costs the 26 cells of its name's settings.
    yield* this.change(["ok", settingsItem(0, "loans:long", { title: "t".repeat(3200) })]);
    const refused = repeat(60, () => entry("bad", lend("long:a", 101n)));
    deepStrictEqual(yield* this.answers(100, refused), 16);
  }

  /** They neither see the field nor send it. The chart has a revision, and a note that one of its rules inherits a limit. */
  private *earlierClients(): Steps {
    const notes = '{"zone":[3,{"inherit":[["wallets:team:*","min"]]}],';
    const accounts = { ...laterChart.accounts, "wallets:team:*": laterChart.accounts["wallets:*"] };
    const noted = (fields: object) =>
      notes + JSON.stringify({ ...laterChart, accounts, ...fields }).slice(1);
    const name = "wallets:team";
    yield* this.define("ok", noted({ shared: { "*": onCredit, "wallets:*": onCredit } }));
    yield* this.define("ok", `${noted({}).slice(0, -1)} } `);
    yield* this.change(["ok", settingsItem(0, name, { shared: { max: "1" }, title: "Team" })]);
    yield* this.judge(["ok", entry("team", line("bank", `${name}:a`, 100n))]);
    const reads = [
      [Kind.readBook, "", false],
      [Kind.readSettings, name, false],
      [Kind.listNames, "", false],
      [Kind.listRecords, "", true],
    ] as const;
    for (const [kind, about, isAlwaysShown] of reads) {
      for (const flags of isAlwaysShown ? [0] : [0, knowsShared]) {
        const bytes = Buffer.from(
          Uint32Array.from((yield* this.page(kind, about, flags)).items).buffer,
        );
        deepStrictEqual(bytes.includes('"shared"'), isAlwaysShown || flags === knowsShared);
        deepStrictEqual(bytes.includes(notes), kind === Kind.readBook);
      }
    }
    yield* this.readSums({ wallets: 1, "": 0 });
  }

  // The largest cases.

  /** The accounts have neither groups nor parent rows, and each needs eight of those. A pulse has room for 8,190. */
  private *fullPulses(): Steps {
    for (let first = 0; first < 2500; first += 500) {
      const name = (at: number) => `costs:${first + at}:c:d:e:f:g:h:i:j`;
      const lines = repeat(500, (at) => line(name(at), "capital", 1n));
      yield* this.judge(["ok", post(`deep-${first}`, { lines })]);
    }
    yield* this.raise(8);
    this.stage = "pass";
    for (let pulse = 0; pulse < 14; pulse += 1) {
      yield* this.pulses(1);
      yield* this.judge(["ok", post(`pass-${pulse}`, { lines: fan(`income:${pulse}`, 2) })]);
      if (pulse < 2) yield* this.awaitRestart();
    }
    this.stage = "";
  }

  /** Nine accounts get nearly 2^125 each, so their sum needs its fifth word. */
  private *widestSums(): Steps {
    const shared = { "costs:up": onDebit, "costs:down": onDebit };
    yield* this.define("ok", { ...laterChart, shared: counting(shared) });
    for (let isComplete = false; !isComplete;) isComplete = yield* this.count(256);
    yield* this.define("ok", { ...laterChart, shared });
    for (let at = 0; at < 72; at += 1) {
      const huge = line(`costs:up:${at % 9}`, `costs:down:${at % 9}`, amountMax, eth);
      yield* this.judge(["ok", post(`huge-${at}`, { lines: repeat(1000, () => huge) })]);
    }
    const cutTo = (name: string, sum: bigint) => ({
      ...sumIs(name, sum),
      account: `${eth} ${name}` as const,
    });
    yield* this.change(["ok", settingsItem(0, "costs:up", { shared: { max: "1" } })]);
    yield* this.judge(
      ["ok", guarded("cut", cutTo("costs:up", 2n ** 126n), cutTo("costs:down", -(2n ** 126n)))],
      ["above_maximum costs:up", entry("bad", line("costs:up:0", "costs:down:0", 1n, eth))],
      ["ok", entry("back", line("costs:down:0", "costs:up:0", 1n, eth))],
    );
    // The fifth word follows the currency, the version and four others.
    deepStrictEqual((yield* this.page(Kind.readSums, "costs:up")).items[7], 1);
  }

  /** Each account has four sums of its own: in the largest entry, and in the largest count. */
  private *mostSums(): Steps {
    yield* this.define("ok", starsChart);
    yield* this.judge(["ok", pairs("o", 128)]);
    yield* this.define("ok", { ...starsChart, shared: counting(starsShared) });
    deepStrictEqual([yield* this.count(256), yield* this.count(256)], [false, true]);
    yield* this.define("ok", { ...starsChart, shared: starsShared });
    yield* this.judge(["too_large", pairs("n", 820)]);
    yield* this.judge(["ok", pairs("n", 819)]);
    // The empty name has the key of the count's position.
    yield* this.readSums({ o127: 1, "n818:b:c:d": 1, "": 0 });
  }

  /** The field that the ledger carries over counts towards the limit on the JSON. */
  private *longestTexts(): Steps {
    const shared = { "costs:*": onDebit };
    const limits = { max: "1" };
    const carried = (field: object) => `,"shared":${JSON.stringify(field)}`.length;
    // Spaces before the last field stay in the stored JSON.
    const chartOf = (bytes: number) =>
      `{${JSON.stringify(laterChart)
        .slice(1)
        .padStart(bytes - 1)}`;
    const titled = (status: Status, bytes: number): Case => [
      status,
      settingsItem(1, "costs:a", { title: "t".repeat(bytes - '{"title":""}'.length) }),
    ];
    yield* this.define("ok", { ...laterChart, shared });
    yield* this.define("too_large", chartOf(524_289 - carried(shared)));
    yield* this.define("ok", chartOf(524_288 - carried(shared)));
    yield* this.change(
      ["ok", settingsItem(0, "costs:a", { shared: limits })],
      titled("too_large", 32_769 - carried(limits)),
      titled("ok", 32_768 - carried(limits)),
    );
  }

  // Random days.

  private *days(first: number, end: number): Steps {
    this.isRandomAt7 = true;
    for (let round = first; round < end; round += 1) {
      yield* this.round(round);
      yield* this.randomBundles();
      yield* this.totals();
    }
    this.isRandomAt7 = false;
  }

  protected override *send(
    operation: number,
    items: Item[],
    head: Partial<BookRequest> = {},
  ): Steps<Result[]> {
    const results = yield* super.send(operation, items, head);
    if (this.isRandomAt7) for (const result of results) this.outcomes.add(outcomeOf(result));
    return results;
  }
}
