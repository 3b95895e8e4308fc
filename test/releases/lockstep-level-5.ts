/**
 * The requests of level 5 for lockstep-level-5.test.ts, in two logs. `all` fills books at level 4, raises the level, and
 * repeats the requests of level 4 with extensions among them. `fresh` has what needs an empty ledger or many groups.
 *
 * Never change what this file generates: the digests from level 5 on depend on it. Limits are written as numbers
 * here, so that a changed constant changes a result and not a request.
 */
import { deepStrictEqual } from "node:assert";
import { formatLevel, settingsOf } from "../../src/core/format-level.ts";
import {
  type Ask,
  amountMax,
  BookOperation,
  blankEntry,
  decodePage,
  type Entry,
  type Item,
  isPart,
  Kind,
  type Line,
  plainAsk,
  type Query,
  Reader,
  releasesAll,
  rowsMax,
  type Status,
  second,
  text,
} from "../reference/books/wire.ts";
import { accountCodec } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import {
  BookRequests,
  chartItem,
  eth,
  exact,
  held,
  jpy,
  Level4Operation,
  laterChart,
  line,
  lockItem,
  newest,
  post,
  queryItem,
  repeat,
  type Steps,
  settingsItem,
  usd,
} from "./lockstep-books.ts";

export type Case = readonly [Status, Item];
/** Places in the logs at which the test looks at the storage. */
export type Stage = "built" | "busy" | "idle";

const [pastLimits, pastFreeze] = [1, 2];
const whole = { rows: rowsMax };
const sale = [line("bank", "capital", 7n)];

export const ask = (fields: Partial<Ask>): Ask => ({ ...plainAsk, ...fields });
const force = (name: string, past: number) => ({ forces: [{ name, past }] });

export function act(
  key: string,
  action: Entry["action"],
  link: string,
  fields: Partial<Entry> = {},
): Item {
  return post(key, {
    settles: true,
    action,
    link,
    hasLines: action === "release" || "lines" in fields,
    ...fields,
  });
}

export function by(poster: string, { content }: Item): Item {
  const padding = text(poster);
  const first = ((1 + padding.length) << 8) | (content[0]! & 12);
  return { kind: Kind.entryBy, content: [first, ...padding, ...content] };
}

/** A list's last page has a position that no client uses. It depends on what the replica has learnt to skip. */
export function maskRead(reply: Uint8Array): void {
  const words = new Uint32Array(reply.buffer);
  const [lengthAt, positionAt, moreAt] = [2, 5, 8];
  if (words[lengthAt]! > 0 && words[moreAt] === 0) words.fill(0, positionAt, moreAt);
}

export class Level5Requests extends BookRequests {
  /** The flags in the type of the first item of each list of totals. */
  readonly totalsFlags = new Set<number>();
  private isRaised = false;

  constructor(private readonly onStage: (stage: Stage) => void = () => {}) {
    super();
  }

  override *all(): Steps {
    yield* this.opening();
    for (let round = 0; round < 8; round += 1) yield* this.round(round);
    yield* this.beforeRaise();
    yield* this.raise(5);
    yield* this.buildTotals();
    for (let round = 8; this.plain.length > 0; round += 1) {
      yield* this.totals();
      yield* this.plainAccount(round);
      yield* this.round(round);
      yield* this.pulses(1);
    }
    yield* this.refusals();
    yield* this.asks();
    yield* this.parts();
    yield* this.forces();
    yield* this.freezes();
    yield* this.storedFields();
    yield* this.lockedDays();
    yield* this.laterGroups();
    yield* this.limits();
    yield* this.totals();
    yield* this.everyRead();
    this.onStage("busy");
    yield* this.pulses(24);
    this.onStage("idle");
  }

  /** For a cut every 4,096 rows. */
  *fresh(): Steps {
    this.nowNs = this.plain[0]!.nowNs;
    yield* this.raise(5);
    // A checkpoint records that the copy is unfinished, and a later one that it has ended.
    const account = accountCodec.encode(makeAccount(1n, { timestamp: this.nowNs - second }));
    yield* this.request(
      Level4Operation.copyAccounts,
      encodeRequest(Operation.createAccounts, [account]),
    );
    yield* this.pulses(8);
    yield* this.request(
      Level4Operation.copyTransfers,
      encodeRequest(Operation.createTransfers, [new Uint8Array(0)]),
    );
    yield* this.change(["ok", chartItem(0, laterChart)]);
    // Each lock is one cell. Padding begins at 32.
    for (let day = 1; day <= 40; day += 1) {
      yield* this.change(["ok", lockItem(day)]);
      yield* this.pulses(1);
    }
    // The rollups of a small ledger are close together.
    for (let request = 0; request < 40; request += 1)
      yield* this.entries(
        ...repeat<Case>(request + 1, (index) => [
          "ok",
          post(`${request}-${index}`, { lines: sale }),
        ]),
      );
    yield* this.manyRollups();
    yield* this.manyGroups();
  }

  protected *raise(level: number): Steps {
    this.isRaised = true;
    this.nowNs += second;
    const operation = Operation.lookupAccounts;
    const body = encodeRequest(operation, [new Uint8Array(0)]);
    yield { operation, body, nowNs: this.nowNs, upgrade: settingsOf(formatLevel(level)!, 8) };
  }

  /** Each works on the totals if they are behind, and is idle otherwise. */
  protected *pulses(count: number): Steps {
    for (let pulse = 0; pulse < count; pulse += 1)
      yield* this.request(Operation.pulse, new Uint8Array(0));
  }

  /** Passes 13 checkpoints without a change. */
  protected *awaitRestart(): Steps {
    for (let op = 0; op < 13 * 8; op += 1) yield* this.readEntries("sale");
  }

  protected entries(...cases: Case[]): Steps {
    return this.cases(BookOperation.post, cases, whole);
  }

  protected change(...cases: Case[]): Steps {
    return this.cases(BookOperation.change, cases);
  }

  protected readEntries(...names: string[]): Steps {
    const cases = names.map((name): Case => ["ok", queryItem(Kind.readEntry, { name })]);
    return this.cases(BookOperation.read, cases, whole);
  }

  // Scripted cases.

  /** Leaves more accounts and postings than one pulse takes, and more days than one rollup. */
  private *beforeRaise(): Steps {
    // Short holds expire now, so that their pulses do not build the totals.
    this.nowNs += 100n * second;
    for (let entry = 0; entry < 18; entry += 1) {
      const name = (index: number) => `wallets:old:${entry % 5}:${index}`;
      const lines = repeat(500, (index) => line("bank", name(index), BigInt(1 + index)));
      yield* this.entries(["ok", post(`old-${entry}`, { lines, hold: entry === 7 })]);
    }
    yield* this.manyDays("before");
    const lines = [line("bank", "capital", 50n)];
    yield* this.entries(
      ["ok", post("old-hold", { lines, hold: true })],
      ["malformed", act("early", "capture-part", "old-hold", { lines })],
      ["malformed", act("early", "capture", "old-hold")],
      ["malformed", post("early", { lines, free: [{ kind: 128, content: text("memo") }] })],
      ["malformed", by("ada", post("early", { lines }))],
      ["period_locked", post("early", { settles: true, link: "old-hold", lines: [], date: 1 })],
    );
    yield* this.change(["malformed", settingsItem(0, "bank", { frozenBelow: true })]);
    yield* this.cases(BookOperation.read, [
      ["malformed", queryItem(Kind.listEntries, { flags: held, changedThrough: 1 })],
    ]);
    yield* this.totals();
  }

  /** Entries, reads and restarts fall between the pulses. */
  private *buildTotals(): Steps {
    for (let step = 0; step < 3; step += 1) {
      yield* this.entries([
        "ok",
        post(`meanwhile-${step}`, { lines: [line("bank", `wallets:meanwhile:${step}`, 1n)] }),
      ]);
      yield* this.totals();
      yield* this.awaitRestart();
      yield* this.pulses(1);
    }
    this.onStage("built");
  }

  private *manyDays(prefix: string): Steps {
    const entry = (index: number) =>
      post(`${prefix}-${index}`, { lines: sale, date: this.today - ((7 * index) % 600) });
    yield* this.entries(...repeat<Case>(600, (index) => ["ok", entry(index)]));
  }

  private *asks(): Steps {
    const pay = (name: string, amount = 0n) => line(`wallets:${name}`, "income:asks", amount);
    const upTo = (amount: bigint, floor = 0n) => ask({ upTo: "debit", amount, floor });
    const all = ask({ upTo: "debit", of: "all" });
    const rest = ask({ of: "rest" });
    const split = {
      lines: [pay("gift"), pay("bonus"), pay("cash"), pay("cash", 1n)],
      asks: [upTo(250n), ask({ upTo: "debit", of: "rest", floor: 10n }), rest, plainAsk],
    };
    const one = (key: string, asked: Ask, fields: Partial<Entry> = {}) =>
      post(key, { lines: [pay("cash")], asks: [asked], ...fields });
    const funds = ["gift", "bonus", "cash"].map((name) => line("bank", `wallets:${name}`, 100n));
    yield* this.entries(
      ["ok", post("funds", { lines: funds })],
      ["ok", post("split", split, Kind.dryRun)],
      ["ok", post("split", split)],
      ["exists", post("split", split)],
      ["key_reused", post("split", { ...split, asks: [upTo(251n), ...split.asks.slice(1)] })],
      ["below_minimum", post("split-again", split)],
      ["ok", one("at-floor", upTo(5n, amountMax))],
      ["ok", post("zero-back", { reverses: true, link: "at-floor" })],
      ["ok", one("no-floor", upTo(5n, -amountMax - 1n))],
      ["ok", one("copied-ask", all, { lines: [pay("cash", 3n)], copied: true })],
      ["ok", one("hold-all", all, { hold: true })],
      ["ok", one("take-all", all, { settles: true, link: "hold-all" })],
      ["ok", post("split-back", { reverses: true, link: "split" })],
      [
        "ok",
        one("till", ask({ upTo: "credit", of: "all", floor: -20n }), {
          lines: [line("bank", "tills:asks:cash", 0n)],
        }),
      ],
      ["not_lowered", one("bad", ask({ upTo: "credit", amount: 1n }))],
      ["malformed", one("bad", all, { reverses: true, link: "funds" })],
      ...[plainAsk, rest, ask({ of: "all" }), upTo(amountMax + 1n), upTo(1n, amountMax + 1n)].map(
        (asked): Case => ["malformed", one("bad", asked)],
      ),
    );
    yield* this.readEntries("split", "at-floor", "take-all");
  }

  private *parts(): Steps {
    const of = (...amounts: bigint[]) => ({
      lines: amounts.map((amount) => line("bank", "capital", amount)),
    });
    const fee = line("bank", "income:parts", 9n);
    const hold = (key: string, seconds = 0) =>
      post(key, { lines: [...of(10n, 20n).lines, fee], hold: true, seconds });
    yield* this.entries(
      ["ok", act("old-part", "capture-part", "old-hold", of(20n))],
      ["ok", hold("order")],
      ["ok", act("order-1", "capture-part", "order", of(15n))],
      ["exists", act("order-1", "capture-part", "order", of(15n))],
      ["key_reused", act("order-1", "release-part", "order", of(15n))],
      ["ok", act("order-2", "release-part", "order", { lines: [fee] })],
      ["ok", act("order-3", "increase", "order", of(4n))],
      ["exceeds_hold", act("bad", "capture-part", "order", of(19n, 1n))],
      ["exceeds_hold", act("bad", "increase", "order", { lines: [line("capital", "bank", 1n)] })],
      ["overflow", act("bad", "increase", "order", of(amountMax - 3n))],
      ["not_a_hold", act("bad", "increase", "order-3", of(1n))],
      ["malformed", act("bad", "increase", "order")],
      ["malformed", act("bad", "release", "order", of(1n))],
      ["malformed", act("bad", "capture", "order", { hold: true })],
      ["ok", post("order-1-back", { reverses: true, link: "order-1" })],
      ["not_posted", post("bad", { reverses: true, link: "order-2" })],
      ["ok", hold("lapses", 5)],
      ["ok", act("lapses-1", "capture-part", "lapses", of(12n))],
      ["ok", post("drips", { ...of(5000n), hold: true })],
    );
    yield* this.readEntries("order", "order-1", "lapses");
    yield* this.totals();
    this.nowNs += 10n * second;
    const drip = (index: number) => act(`drip-${index}`, "capture-part", "drips", of(1n));
    for (let first = 0; first < 1000; first += 200)
      yield* this.entries(...repeat<Case>(200, (index) => ["ok", drip(first + index)]));
    yield* this.entries(
      ["too_many_parts", drip(1000)],
      ["ok", act("drips-end", "release", "drips")],
      ["ok", act("order-end", "capture", "order")],
      ["hold_ended", act("bad", "increase", "order", of(1n))],
      ["hold_expired", act("bad", "increase", "lapses", of(1n))],
      ["ok", post("old-anew", { settles: true, link: "old-hold", hold: true })],
    );
    yield* this.readEntries("order", "lapses", "old-hold", "drips");
  }

  private *forces(): Steps {
    const name = "wallets:forced";
    const spend = (amount: bigint, to = "bank") => ({ lines: [line(name, to, amount)] });
    const forced = force(name, pastLimits);
    const frozen = (key: string, past: number) =>
      post(key, { lines: [line("wallets:frozen", "bank", 1n)], ...force("wallets:frozen", past) });
    const names = (count: number) => ({
      lines: sale,
      forces: repeat(count, (index) => ({ name: `n${index}`, past: 3 })),
    });
    yield* this.entries(
      ["ok", post("grows", { ...spend(0n), hold: true })],
      ["below_minimum", act("bad", "increase", "grows", spend(9n))],
      ["ok", act("grows-1", "increase", "grows", { ...spend(9n), ...forced })],
      ["ok", act("grows-2", "capture-part", "grows", spend(1n))],
      ["below_minimum", post("bad", { ...spend(5n), ...force("wallets", pastLimits) })],
      ["ok", post("overdraft", { ...spend(5n), ...forced })],
      ["ok", post("forced-hold", { ...spend(8n), ...forced, hold: true })],
      [
        "ok",
        post("overfull", {
          lines: [line("tills:full:cash", "bank", 900n)],
          ...force("tills:full:cash", pastLimits),
        }),
      ],
      ["account_frozen", frozen("bad", pastLimits)],
      ["below_minimum", frozen("bad", pastFreeze)],
      ["ok", frozen("seized", pastLimits | pastFreeze)],
      ["malformed", frozen("bad", 0)],
      ["malformed", frozen("bad", 4)],
      ["ok", post("most-names", names(48))],
      ["malformed", post("bad", names(49))],
    );
    // A forced hold pays only what it held, and only to its own payee.
    for (const link of ["grows", "forced-hold"]) {
      yield* this.entries(
        ["below_minimum", act("bad", "capture", link, spend(8n, "capital"))],
        ["below_minimum", post("bad", { settles: true, link, hold: true })],
        ["ok", act(`${link}-end`, "capture", link, spend(8n))],
      );
    }
    yield* this.readEntries("grows", "grows-2", "seized");
  }

  private *freezes(): Steps {
    const name = "tills:ice:cash";
    const lines = [line(name, "bank", 2n)];
    const freeze = (version: number, branch: string, frozenBelow: boolean): Case => [
      "ok",
      settingsItem(version, branch, { frozenBelow }),
    ];
    const refused: Case = ["account_frozen", post("bad", { lines })];
    yield* this.entries(["ok", post("ice", { lines: [...lines, ...lines], hold: true })]);
    yield* this.change(
      ["unknown_account", settingsItem(0, "nowhere", { frozenBelow: true })],
      ["unknown_account", settingsItem(0, "tills", { frozenBelow: true, title: "Tills" })],
      freeze(0, "tills:ice", true),
      freeze(1, "tills:ice", true),
      freeze(0, "tills", true),
    );
    yield* this.entries(
      refused,
      ["account_frozen", post("bad", { lines: [line("tills:new:cash", "bank", 1n)] })],
      ["account_frozen", act("bad", "capture", "ice")],
      ["account_frozen", act("bad", "increase", "ice", { lines })],
      ["ok", post("ice-forced", { lines, ...force(name, pastFreeze) })],
      ["ok", act("ice-1", "release-part", "ice", { lines })],
      ["ok", act("ice-end", "release", "ice")],
    );
    yield* this.entries(refused);
    yield* this.change(freeze(1, "tills", false));
    // A restart in between must find the number of freezes again.
    yield* this.awaitRestart();
    yield* this.entries(refused);
    yield* this.change(freeze(2, "tills:ice", false), freeze(1, name, true));
    yield* this.entries(refused);
    yield* this.change(["ok", settingsItem(2, name, {})]);
    yield* this.entries(["ok", post("thawed", { lines })]);
    yield* this.list(Kind.listNames, { name: "tills" });
  }

  /** Free extensions and posters. */
  private *storedFields(): Steps {
    const free = (key: string, ...kinds: number[]) =>
      post(key, { lines: sale, free: kinds.map((kind) => ({ kind, content: text("für") })) });
    yield* this.entries(
      ["ok", free("free", 128, 129, 2 ** 32 - 1)],
      ["exists", free("free", 128, 129, 2 ** 32 - 1)],
      ["key_reused", free("free", 128, 129)],
      ...[[4], [127], [129, 128], [128, 128]].map(
        (kinds): Case => ["malformed", free("bad", ...kinds)],
      ),
      ["ok", by("Zoë", post("signed", { lines: sale, hold: true }))],
      ["ok", by("p".repeat(256), act("signed-end", "capture", "signed"))],
      ["malformed", by("p".repeat(257), free("bad"))],
    );
    yield* this.readEntries("free", "signed", "signed-end");
  }

  private *lockedDays(): Steps {
    const { today } = this;
    for (const date of [today - 5, today]) {
      const key = (name: string) => `${name}-${date}`;
      yield* this.entries(
        ...[..."abc"].map((name): Case => ["ok", post(key(name), { lines: sale, hold: true })]),
      );
      yield* this.change(["ok", lockItem(date)]);
      yield* this.entries(
        ["period_locked", act("bad", "capture", key("a"), { date })],
        ["period_locked", act("bad", "increase", key("a"), { date, lines: sale })],
        ["ok", act(key("a-part"), "release-part", key("a"), { date, lines: sale })],
        ["ok", act(key("b-end"), "release", key("b"), { date })],
        ["ok", act(key("c-end"), "release", key("c"), { date, copied: true })],
        ["period_locked", post("bad", { date, lines: [] })],
        ["ok", post(key("padded"), { date, lines: [] }, Kind.paddedEntry)],
        ["ok", post(key("copied"), { date, lines: [], copied: true })],
      );
      // A client's calendar cannot move a release into the locked period.
      const release = post(key("a-end"), {
        settles: true,
        link: key("a"),
        lines: [],
        date: today - 9,
      });
      yield* this.cases(BookOperation.post, [["ok", release]], { today: today - 9 });
    }
    yield* this.change(["ok", lockItem(today - 700, true)]);
  }

  /** A longer prefix in the chart takes only new accounts. One group's totals pass 128 bits. */
  private *laterGroups(): Steps {
    const rule = laterChart.accounts["wallets:*"];
    const accounts = { ...laterChart.accounts, "wallets:old:*": rule, "wallets:new:*": rule };
    yield* this.change(["ok", chartItem(3, { ...laterChart, accounts })]);
    const lines = repeat(80, (index) =>
      line("bank", `wallets:${index % 2 ? "old" : "new"}:n${index}`, 3n),
    );
    yield* this.entries(["ok", post("later", { lines })]);
    yield* this.manyDays("after");
    for (const name of ["wallets:old", "wallets:new"]) yield* this.sums({ name, tags: ["sums:2"] });
    const largest = repeat(1000, (index) =>
      line(`costs:${index % 20}`, `income:${index % 20}`, amountMax, eth),
    );
    for (let entry = 0; entry < 90; entry += 1) {
      yield* this.entries(["ok", post(`wide-${entry}`, { lines: largest })]);
      if (entry % 30 === 29) yield* this.sums({ currency: eth, tags: ["sums:1"] });
    }
  }

  /** Each request has more days than its four rollups take, and leaves enough rows for a fifth. */
  private *manyRollups(): Steps {
    const lines = [usd, jpy].flatMap((currency) => [
      line("bank", "capital", 1n, currency),
      line("costs:rent", "income:rent", 1n, currency),
    ]);
    for (const first of [1000, 1550]) {
      const entry = (date: number): Case => ["ok", post(`day-${date}`, { lines, date })];
      yield* this.entries(...repeat(550, (index) => entry(first + index)));
    }
  }

  /** Three books reach their limit on groups, and the fourth reaches the ledger's. */
  protected *manyGroups(): Steps {
    const currencies = Object.fromEntries(repeat(250, (index) => [`C${index}`, 0]));
    const accounts = Object.fromEntries(repeat(72, (index) => [`a${index}`, { type: "asset" }]));
    for (const book of ["one", "two", "three", "four"]) {
      const head = { ...whole, book };
      yield* this.cases(
        BookOperation.change,
        [["ok", chartItem(0, { zone: "UTC", currencies, accounts })]],
        head,
      );
      const entry = (pair: number) =>
        post(`${pair}`, {
          lines: repeat(250, (currency) => line(`a${pair}`, `a${36 + pair}`, 1n, currency)),
        });
      for (let first = 0; first < 36; first += 4)
        yield* this.cases(
          BookOperation.post,
          repeat<Case>(4, (pair) => ["ok", entry(first + pair)]),
          head,
        );
    }
    yield* this.pulses(40);
    yield* this.sums({ tags: ["sums:1"] }, "one");
  }

  // Random days.

  protected override entry(): Entry {
    const entry = super.entry();
    if (!this.isRaised) return entry;
    const { random } = this;
    if (random.chance(0.2)) this.followHold(entry);
    const { lines, settles, hold } = entry;
    if ((hold || settles) && random.chance(0.3)) entry.date = this.day();
    if (settles && !hold && !isPart(entry) && random.chance(0.5))
      entry.action = releasesAll(entry) ? "release" : "capture";
    if (lines.length === 0) return entry;
    if (!entry.reverses && !isPart(entry) && random.chance(0.15))
      entry.asks = lines.map((each) => this.askFor(each));
    if (random.chance(0.1))
      entry.forces = force(lines[0]!.debit.slice(2), random.range(1, 3)).forces;
    if (random.chance(0.15))
      entry.free = [{ kind: 128, content: lines.flatMap(({ amount }) => text(`№ ${amount}`)) }];
    return entry;
  }

  /** Accounts of books have no user data, so only plain ones make those indexes merge. */
  private *plainAccount(round: number): Steps {
    const id = 2n ** 126n + BigInt(round);
    const data = { user_data_128: id, user_data_64: BigInt(round), user_data_32: round };
    const account = accountCodec.encode(makeAccount(id, data));
    yield* this.request(
      Operation.createAccounts,
      encodeRequest(Operation.createAccounts, [account]),
    );
  }

  /** Turns the entry into a part of an earlier hold. */
  private followHold(entry: Entry): void {
    const holds = this.sent.filter(({ hold, lines }) => hold && lines.length > 0);
    const target = this.any(holds.slice(-this.any([5, 1000])));
    const lines = target.lines.map((each) => ({ ...each, amount: each.amount / 3n }));
    const action = this.any(["capture-part", "release-part", "increase"]);
    const { key, tags } = entry;
    Object.assign(entry, blankEntry, { key, tags, settles: true, link: target.key, action, lines });
  }

  private askFor({ debit, amount }: Line): Ask {
    const upTo = /wallets|income|capital/.test(debit) ? "debit" : "credit";
    return ask({ upTo, amount, floor: this.any([0n, 20n, -500n]) });
  }

  /** What a replica remembers of ended holds and replaced settings may move the end of a page, so these take one. */
  protected override *list(kind: number, fields: Partial<Query>): Steps {
    const skips = kind === Kind.listNames || ((fields.flags ?? 0) & held) !== 0;
    const name = kind === Kind.listNames ? "tills" : (fields.name ?? "");
    yield* super.list(kind, skips ? { ...fields, name, limit: 10_000 } : fields);
  }

  protected *totals(): Steps {
    const days = [this.day(), this.day()];
    const period = { from: Math.min(...days), through: Math.max(...days) };
    const knownAt = this.any(this.moments);
    const currency = this.any([usd, jpy]);
    yield* this.sums({ currency, tags: ["sums:1", "incoming"] });
    yield* this.sums({ currency, tags: ["sums:1", "incoming"], knownAt, ...period });
    yield* this.sums({ name: "wallets", tags: [this.any(["sums:1", "sums:2"])], ...period });
    yield* this.sums({
      name: "bank",
      flags: exact,
      tags: ["incoming"],
      knownAt: this.any([0n, knownAt]),
    });
    if (!this.isRaised) return;
    yield* this.list(Kind.listEntries, {
      flags: held | this.any([0, newest]),
      knownAt,
      changedThrough: period.through,
    });
  }

  private *sums(query: Partial<Query>, book = "main"): Steps {
    const item = queryItem(Kind.listTotals, { limit: 10, ...query });
    const [result] = yield* this.send(BookOperation.read, [item], { book });
    deepStrictEqual(result!.status, "ok");
    const reader = new Reader(decodePage(result!.content)!.items);
    if (reader.left === 0) return;
    reader.text(200);
    this.totalsFlags.add(reader.word() & ~255);
  }
}
