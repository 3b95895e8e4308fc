/**
 * The kernel books single entries as its twin does (kernel-pair.ts). scripts/test-native.mjs also runs the damaged
 * requests with the sanitized addon.
 */
import { readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { RecordIndex } from "../../src/ledger/books/record-index.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { paddingShift } from "../../src/protocol/books/envelope.ts";
import { linkFlags } from "../../src/protocol/books/format.ts";
import { Rules } from "../../src/protocol/books/rules.ts";
import { idAt } from "../reference/books/books.ts";
import { limitsBranch } from "../reference/books/chart.ts";
import {
  amountMax,
  BookOperation,
  type Entry,
  type Item,
  Kind,
  type Line,
  second,
  spanOf,
  text,
} from "../reference/books/wire.ts";
import { accountCodec, transferCodec } from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { everyNthSeed, firstInCi, nightlyTest, sweep } from "../support/sweeps.ts";
import { needs } from "../support/systems.ts";
import { entryItem, guarded, listOf, one, times } from "./items.ts";
import { move, openPair, Pair } from "./kernel-pair.ts";

const addon = loadAddon()!;
const { post, change } = BookOperation;

/** Borders of fields, then overlong, surrogate, too large and unfinished UTF-8, then bytes that names forbid. */
const oddWords = [
  ...[0, 1, 2, 127, 128, 2 ** 16, 2 ** 18 - 1, 2 ** 18, 2 ** 30, 2 ** 32 - 1],
  ...[0x80c0, 0x80_80e0, 0x80_a0ed, 0x8080_80f0, 0x8080_90f4, 0x8080_80f5, 0xc361_6161, 0x61c3],
  ...[0x613a_3a61, 0x6161_2a61, 0x6120_3a61, 0x6161_613a, 0x6161_7f61, 0x6161_1f61, 0x2061_6161],
];

function postedBy(poster: string, { content }: Item): Item {
  const padding = text(poster);
  return {
    kind: Kind.entryBy,
    content: [
      ((1 + padding.length) << paddingShift) | (content[0]! & linkFlags),
      ...padding,
      ...content,
    ],
  };
}

/** For the books of the simulator's workload. Its own entries are seldom ordinary. */
function ordinaryItem(pair: Pair, linesMax = [2, 4, 12]): Item {
  const { random, workload } = pair.rig;
  const lines = times(random.range(1, workload.pick(linesMax)), (): Line => {
    const currency = random.chance(0.8) ? 0 : 1;
    const amount = random.chance(0.01) ? amountMax : BigInt(random.below(100));
    const debit = random.chance(0.6) ? "bank" : workload.name();
    const credit = workload.name() + (random.chance(0.1) ? `:${random.below(3000)}` : "");
    return { debit: `${currency} ${debit}`, credit: `${currency} ${credit}`, amount };
  });
  const open = [...pair.rig.model.openHolds];
  const target = open.length > 0 && random.chance(0.15) ? workload.pick(open) : null;
  const hold = random.chance(target === null ? 0.25 : 0.05);
  const key = `${random.below(30_000)}`.padEnd(workload.pick([0, 52, 53, 256]));
  const own = target === null ? lines : workload.pick([[], [], lines, target.lines.slice(1)]);
  const settles: Partial<Entry> = {
    settles: true,
    link: target?.entry.key ?? "",
    hasLines: own.length > 0 || random.chance(0.4),
    action: workload.pick(["", "", "", "capture", "release"] as const),
  };
  const item = entryItem(key, own, {
    ...(target === null ? {} : settles),
    hold,
    seconds: hold ? workload.pick([0, 1, 20, 2 ** 32 - 1]) : 0,
    copied: random.chance(0.1),
    date: random.chance(0.7) ? 0 : workload.day(),
    memo: workload.pick(["", "Büro €𝄞"]),
    data: "d".repeat(workload.pick([0, 0, 0, 1, 3000])),
    tags: times(random.below(4), () => `a\0${"é".repeat(random.below(workload.pick([2, 255])))}`),
    expectations: own.slice(0, workload.pick([0, 0, 0, 1, 9])).map(({ credit }) => ({
      account: credit,
      flags: workload.pick([1, 2, 4, 9, 9, 11]),
      version: 0n,
      min: workload.pick([0n, -amountMax]),
      max: amountMax,
    })),
    free: random.chance(0.05) ? [{ kind: 128, content: [7] }] : [],
  });
  return random.chance(0.1) ? postedBy(workload.pick(["", "an importer"]), item) : item;
}

const runs = everyNthSeed(11, 20).map((seed) => [seed, seed <= 10 ? 4 : 8]);

test.each(firstInCi(1, runs))(
  "valid and damaged requests of seed %i, from level %i",
  sweep,
  (seed, level) => {
    const pair = new Pair(seed, level);
    const { rig } = pair;
    const { random, workload } = rig;
    // In some seeds, hardly any list or new account suits the kernel. The seeds of a small book count those.
    const rarest = (): number => {
      const { late, untouched, settling } = pair.byKernel;
      return Math.min(late, untouched, settling, rig.model.seen.get("malformed") ?? 0);
    };
    // Most lines have the bank, and a limit on its branch leaves them to the twin.
    const isBankLimited = (): boolean =>
      rig.model.byName.values().some((book) => limitsBranch(book.settingsOf("bank")));
    let bookedWhileLimited = 0;
    // Some seeds need more requests to reach every path often enough.
    for (let count = 1; count <= (rarest() > 20 ? 240 : 1200); count += 1) {
      const bookedBefore = rig.model.booked.length;
      if (count < 10 || random.chance(0.4)) {
        const { operation, body } = workload.next();
        pair.submit(operation, body);
      } else {
        const request = workload.request(post);
        for (let more = random.below(workload.pick([4, 20, 120])); more > 0; more -= 1) {
          const items = random.chance(0.15)
            ? listOf(...times(workload.pick([2, 2, 2, 5]), () => ordinaryItem(pair, [1, 1, 2])))
            : [ordinaryItem(pair)];
          const item = workload.pick(items);
          const at = random.below(item.content.length);
          if (random.chance(0.1)) item.content[at] = workload.pick(oddWords);
          const place = random.below(request.items.length + 1);
          const splitsList = (request.items[place]?.content[0] ?? 0) & 0xff_0000;
          if (!splitsList || random.chance(0.02)) request.items.splice(place, 0, ...items);
        }
        pair.post(request.items, request);
      }
      if (isBankLimited()) bookedWhileLimited += rig.model.booked.length - bookedBefore;
      if (count % 30 === 0) rig.sleep(workload.pick([2n, 30n, 50_000n]) * second);
      if (count % 100 === 0) rig.restart();
      if (count % 55 === 0 && rig.model.level < levelLatest.number) rig.raise(rig.model.level + 1);
    }
    pair.compare();
    expect(pair.byKernel.all).toBeGreaterThan((rig.model.booked.length - bookedWhileLimited) / 4);
    expect(rarest()).toBeGreaterThan(20);
  },
);

test.each(firstInCi(1, [8, 7, 6, 5, 4]))(
  "at level %i, every word of an entry is damaged in every way",
  (level) => {
    const pair = openPair(level);
    const lines: Line[] = [one, { debit: "1 c:dé:efgh", credit: "1 ijkl", amount: 2n }];
    const free = [128, 130].map((kind) => ({ kind, content: [1] }));
    const fields = { hold: true, seconds: 5, date: pair.today, memo: "memo", tags: ["a\0bc", "d"] };
    let holds: Partial<Entry>[] = [];
    const makers = [
      () => pair.entry(lines, fields),
      () => postedBy("ada", pair.entry(lines, { free })),
      () => postedBy("", pair.entry([], { ...holds.pop(), action: level >= 5 ? "capture" : "" })),
      () => pair.entry([one], holds.pop()),
      () => pair.entry([one], { ...holds.pop(), ...guarded([one], "0 a", 0n, amountMax) }),
    ];
    pair.post([makers[0]!()]);
    for (const [number, make] of makers.entries()) {
      holds = pair.holds(1);
      for (const [at, word] of make().content.entries()) {
        if (number > 1) holds = pair.holds(40);
        const others = [...oddWords, word + 1, word - 1, ...times(8, (bit) => word ^ (1 << bit))];
        const items = others.map((other) => {
          const { kind, content } = make();
          return { kind, content: content.with(at, other >>> 0) };
        });
        const { kind, content } = make();
        pair.post([...items, { kind, content: content.slice(0, at) }, { ...make(), kind: at }]);
      }
    }
    pair.compare();
    expect(Math.min(pair.byKernel.all, pair.rig.model.seen.get("malformed")!)).toBeGreaterThan(300);
  },
);

test("SHA instructions are used where they exist", needs("proc"), () => {
  const exist = /\b(sha_ni|sha2)\b/.test(readFileSync("/proc/cpuinfo", "utf8"));
  expect(["sha-ni", "armv8-sha2"].includes(addon.shaVariant)).toBe(exist);
});

test("the kernel hashes keys and tags of every length", () => {
  const pair = openPair();
  const items = times(514, (length) =>
    entryItem(length < 256 ? "k".repeat(1 + length) : `${length}`, [one], {
      tags: ["t".repeat(length)],
    }),
  );
  expect(pair.post(items)[1]).toBe(items.length);
  pair.compare();
});

test("the kernel takes a text at its limit, and none beyond it", () => {
  const pair = openPair();
  const to = (name: string): Line[] => [{ ...one, credit: `0 ${name}` }];
  const entries = (over: number): Item[] => [
    entryItem(`${pair.byKernel.all}`.padEnd(256 + over), [one]),
    pair.entry([one], { memo: "m".repeat(4096 + over) }),
    pair.entry([one], { tags: times(32 + over, (index) => `${index}`) }),
    pair.entry([one], { tags: ["t".repeat(513 + over)] }),
    pair.entry(to("x".repeat(200 + over))),
    pair.entry(to(`x${":x".repeat(9 + over)}`)),
    pair.entry([{ ...one, amount: amountMax + BigInt(over) }]),
    postedBy("p".repeat(256 + over), pair.entry([one])),
  ];
  pair.post(entries(0));
  expect(pair.post(entries(0))).toEqual([times(8, () => "ok"), 8]);
  expect(pair.post(entries(1))).toEqual([times(8, () => "malformed"), 0]);
  pair.compare();
});

test("the kernel books up to a limit, a lock and today, and leaves the next step to its twin", () => {
  const pair = openPair(6, { a: { type: "asset", max: "5" }, b: { type: "income", min: "-3" } });
  const up = (amount: bigint, hold = false) => pair.entry([{ ...one, amount }], { hold });
  const down = (amount: bigint, hold = false) =>
    pair.entry([{ debit: "0 b", credit: "0 a", amount }], { hold });
  expect(pair.post([up(2n), up(3n, true), up(1n), down(4n), down(1n, true), down(1n)])).toEqual([
    ["ok", "ok", "above_maximum", "ok", "ok", "below_minimum"],
    4,
  ]);
  pair.rig.send(change, { kind: Kind.lock, content: [pair.today - 2, 0] });
  const dated = [-2, -1, 0, 1].map((days) =>
    pair.entry([{ ...one, amount: 0n }], { date: pair.today + days }),
  );
  expect(pair.post(dated)).toEqual([["period_locked", "ok", "ok", "future_date"], 2]);
  pair.compare();
});

test("the kernel books while an expectation is met", () => {
  const pair = openPair();
  const expecting = (flags: number, bound: bigint, hold = false) =>
    pair.entry([one], {
      hold,
      expectations: [
        { account: "0 b", flags, version: pair.rig.model.moment, min: bound, max: bound },
      ],
    });
  expect(pair.post([expecting(4, 0n), expecting(4, 0n)])).toEqual([["ok", "version_changed"], 1]);
  const items = [
    expecting(1, -1n, true),
    expecting(1, -2n, true),
    // The hold would lower the balance, so it does not help with a maximum.
    expecting(2, -3n),
    expecting(2, -2n),
  ];
  expect(pair.post(items)).toEqual([["expectation_failed", "ok", "expectation_failed", "ok"], 2]);
  pair.compare();
});

test("the kernel judges a branch only until an account opens below it, even in the same request", () => {
  const pair = openPair();
  const upTo = (max: bigint) => pair.entry([one], guarded([one], "0 a", 0n, max));
  const below = (currency: number) =>
    pair.entry([{ debit: `${currency} a:x:y`, credit: `${currency} b`, amount: 10n }]);
  expect(pair.post([upTo(1n), below(1), upTo(2n), below(0), upTo(3n), upTo(13n)])).toEqual([
    ["ok", "ok", "ok", "ok", "expectation_failed", "ok"],
    2,
  ]);
  expect(pair.post([upTo(4n)])).toEqual([["expectation_failed"], 0]);
  // Here the kernel opens the account itself.
  const onB = () => pair.entry([one], guarded([one], "0 b", -99n, 0n));
  expect(pair.post([onB(), pair.entry(move("b:x", "a", 99n)), onB()])).toEqual([
    ["ok", "ok", "expectation_failed"],
    2,
  ]);
  pair.compare();
});

test.each([6, levelLatest.number])(
  "at level %i, a list's guard counts an account that the list opens",
  (level) => {
    const pair = openPair(level);
    const capped = () => pair.entry([one], guarded([one], "0 a", 0n, 5n));
    expect(pair.post(listOf(capped(), capped()))).toEqual([["ok", "ok"], 2]);
    expect(pair.post(listOf(pair.entry(move("a:x", "b", 3n)), capped()))).toEqual([
      ["other_refused", "expectation_failed"],
      0,
    ]);
    expect(pair.post(listOf(capped(), pair.entry(move("a:x", "b", 3n))))).toEqual([
      ["ok", "ok"],
      0,
    ]);
    expect(pair.post([capped()])).toEqual([["expectation_failed"], 0]);
    pair.compare();
  },
);

test.each([6, levelLatest.number])(
  "at level %i, a guard counts an account that its own entry opens",
  (level) => {
    const pair = openPair(level);
    const opening = (currency: number, name: string, max: bigint) => {
      const lines: Line[] = [
        one,
        { debit: `${currency} ${name}`, credit: `${currency} c${max}`, amount: 9n },
      ];
      return pair.entry(lines, guarded(lines, "0 a", 0n, max));
    };
    // Neither of these is below the name.
    expect(pair.post([opening(0, "ab", 1n), opening(1, "a:y", 2n)])).toEqual([["ok", "ok"], 2]);
    expect(pair.post([opening(0, "a:x:y", 11n)])).toEqual([["expectation_failed"], 0]);
    expect(pair.post([opening(0, "a:x:y", 12n)])).toEqual([["ok"], 0]);
    pair.compare();
  },
);

test("guards on branches end a request when its work is spent, and need level 6", () => {
  const pair = openPair(5);
  const expectations = times(8, () => guarded([one], "0 a", 0n, 99n).expectations[0]!);
  const items = times(5, () => pair.entry([one], { expectations }));
  expect(pair.post(items)).toEqual([times(5, () => "malformed"), 0]);
  pair.rig.raise(6);
  const holds = pair.holds(12, [one], { memo: "m".repeat(1800) });
  const releases = holds.map((hold) => pair.entry([], { ...hold, hasLines: true }));
  expect(pair.post([items[0]!, ...releases], { rows: 20 })).toEqual([times(5, () => "ok"), 5]);
  pair.compare();
});

test.each([
  [6, "ok", 1],
  [7, "expectation_failed", 0],
])("at level %i, a second hold beyond a guard's max is %s", (level, status, byKernel) => {
  const pair = openPair(level);
  const capped = () => pair.entry([one], { hold: true, ...guarded([one], "0 a", 0n, 1n) });
  expect(pair.post([capped()])).toEqual([["ok"], 1]);
  expect(pair.post([capped()])).toEqual([[status], byKernel]);
  pair.compare();
});

test("the kernel opens a name once, and only if that has a rule and no settings", () => {
  const pair = openPair(levelLatest.number, {
    a: { type: "asset" },
    b: { type: "asset" },
    "n:*": { type: "liability", min: "0" },
  });
  const inOtherCurrency = (name: string) =>
    pair.entry([{ debit: "1 n:other", credit: `1 ${name}`, amount: 0n }]);
  const items = [
    pair.entry(move("n:1", "b")),
    pair.entry(move("a", "n:1")),
    pair.entry(move("a", "n:2:x"), { hold: true, tags: ["t"] }),
    pair.entry(move("n:3", "n:4:y:z", 0n), { tags: ["t", "u"] }),
    pair.entry(move("n:3", "a", 0n)),
    inOtherCurrency("n:3"),
    pair.entry(move("a", "unknown")),
  ];
  expect(pair.post(items)).toEqual([
    ["below_minimum", "ok", "ok", "ok", "ok", "ok", "unknown_account"],
    2,
  ]);
  expect(pair.post([inOtherCurrency("n:1")])).toEqual([["ok"], 0]);
  expect(pair.byKernel.opened).toBe(5);
  // A name has the same key whichever currency opens it.
  expect(pair.post([inOtherCurrency("n:5")])).toEqual([["ok"], 1]);
  pair.compare();
});

test("the kernel keeps a limited name until an account opens below it, and gets it back without the limit", () => {
  const pair = openPair();
  const update = (name: string, settings: object) => {
    const version = pair.rig.model.byName.get("main")!.settings.get(name)?.length ?? 0;
    const content = [version, ...text(name), ...text(JSON.stringify(settings))];
    expect(pair.rig.send(change, { kind: Kind.settings, content })).toEqual(["ok"]);
  };
  const byKernel = (...names: string[]) =>
    pair.post(names.map((name) => pair.entry(move(name, "b"))));
  update("a", { max: "6" });
  byKernel("a");
  update("frozen", { frozen: true });
  expect(byKernel("a", "new:1", "new:2")).toEqual([["ok", "ok", "ok"], 3]);
  expect(byKernel("frozen:new")).toEqual([["account_frozen"], 0]);
  expect(byKernel("a", "a:x", "a", "a:x", "a")).toEqual([
    ["ok", "ok", "ok", "ok", "above_maximum"],
    1,
  ]);
  update("a", {});
  expect(byKernel("a", "a:x")).toEqual([["ok", "ok"], 0]);
  expect(byKernel("a", "a:x", "a:y")).toEqual([["ok", "ok", "ok"], 3]);
  pair.compare();
});

test("the twin opens the accounts of a request's further rules", () => {
  const names = times(70, (index) => `r${index}`);
  const rules = ["a", "b", ...names].map((name) => [name, { type: "asset" }]);
  const pair = openPair(levelLatest.number, Object.fromEntries(rules));
  expect(pair.post(names.map((name) => pair.entry(move(name, "b"))))[1]).toBe(64);
  pair.compare();
});

test("the kernel leaves an entry whose new account would have the id of a plain one", () => {
  const pair = openPair();
  const { harness } = pair.rig;
  const opening = pair.entry(move("n", "b"));
  const begin = harness.clock + second;
  const taken = accountCodec.encode(makeAccount(idAt(begin + BigInt(spanOf([opening])) - 1n)));
  pair.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, [taken]));
  harness.clock = begin;
  expect([pair.post([opening]), pair.post([opening])]).toEqual([
    [[], 0],
    [["ok"], 1],
  ]);
  pair.compare();
});

test("an outdated capture to a new account reads no name of an earlier request", () => {
  const pair = openPair();
  const [hold] = pair.holds(1);
  pair.post(times(4, (index) => pair.entry(move(`n${index}`, `m${index}`))));
  const rules = vi.spyOn(Rules.prototype, "of");
  const capture = pair.entry(move("x", "y"), { ...hold, memo: "é".repeat(300) });
  expect(pair.post([capture], { chartVersion: 0 })).toEqual([["outdated"], 0]);
  expect(rules.mock.calls.map(([name]) => name.length)).toEqual([]);
  rules.mockRestore();
});

test("the names of a request's new accounts are looked up together", () => {
  const pair = openPair();
  const lookups = vi.spyOn(RecordIndex.prototype, "find");
  const opening = (currency: number, name: string) =>
    pair.entry([{ debit: `${currency} ${name}`, credit: `${currency} ${name}:x`, amount: 1n }]);
  pair.post(times(50, (index) => opening(0, `n${index}`)));
  expect(lookups).not.toHaveBeenCalled();
  lookups.mockRestore();
  // A name gets its first record once, whether that is older than the request or not.
  pair.post([opening(1, "n0"), opening(0, "fresh"), opening(1, "fresh")]);
  pair.compare();
});

test("the kernel stops before a total overflows", () => {
  const pair = openPair();
  const lines = times(64, () => ({ ...one, amount: amountMax }));
  pair.post(times(127, () => pair.entry(lines)));
  expect(pair.post([pair.entry(lines), pair.entry(lines)])).toEqual([["ok", "overflow"], 1]);
  pair.compare();
});

test("a request ends at the same entry for every room", () => {
  const pair = openPair();
  let names = 0;
  const kinds = [
    () => pair.entry([one]),
    () => pair.entry([one], { date: pair.today - 1 }),
    () => pair.entry(times(5, () => one)),
    () => pair.entry([one], { memo: "m".repeat(500) }),
    // With this name, an account's records take fewer cells than are reserved for them.
    () => pair.entry(move(`${names++}`.padEnd(52, "n"), "b")),
  ];
  for (let rows = 1; rows < 40; rows += 1) {
    for (const make of kinds) {
      pair.post(times(20, make), { rows });
      pair.post(times(5, () => listOf(...times(3, make))).flat(), { rows });
    }
  }
  expect(pair.byKernel.all).toBeGreaterThan(500);
  pair.compare();
});

test("the kernel ends a hold once, and leaves one that is forced, changed, large or expired", () => {
  const pair = openPair();
  const [plain, changed, changedNow] = pair.holds(3, [one, one]);
  const [forced] = pair.holds(1, [one], { forces: [{ name: "a", past: 1 }] });
  const [large] = pair.holds(1, [one], { memo: "m".repeat(2000) });
  const part = (hold?: Partial<Entry>) => pair.entry([one], { ...hold, action: "release-part" });
  pair.post([part(changed)]);
  const ends = [plain, plain, changed, changedNow, forced, large].map((hold) =>
    pair.entry([], hold),
  );
  expect(pair.post([part(changedNow), ...ends])).toEqual([
    ["ok", "ok", "hold_ended", "ok", "ok", "ok", "ok"],
    1,
  ]);
  expect(pair.post([pair.entry([], plain)])).toEqual([["hold_ended"], 0]);
  const results = [1n, 0n].map((early) => {
    const capture = pair.entry([], pair.holds(1, [one], { seconds: 1 })[0]);
    pair.rig.harness.clock = pair.rig.model.moment + second - early - BigInt(spanOf([capture]));
    return pair.post([capture]);
  });
  expect(results).toEqual([
    [["ok"], 1],
    [["hold_expired"], 0],
  ]);
  pair.compare();
});

test("the kernel leaves a capture whose void would have the id of a plain transfer", () => {
  const pair = openPair();
  const { harness } = pair.rig;
  const capture = pair.entry([], pair.holds(1)[0]);
  const begin = harness.clock + second;
  const accounts = [1n, 2n].map((id) => accountCodec.encode(makeAccount(id)));
  pair.submit(
    Operation.createAccounts,
    encodeRequest(Operation.createAccounts, [Buffer.concat(accounts)]),
  );
  const taken = makeTransfer(idAt(begin + BigInt(spanOf([capture])) - 1n), 1n, 2n, 1n);
  pair.submit(
    Operation.createTransfers,
    encodeRequest(Operation.createTransfers, [transferCodec.encode(taken)]),
  );
  harness.clock = begin;
  expect([pair.post([capture]), pair.post([capture])]).toEqual([
    [[], 0],
    [["ok"], 1],
  ]);
  pair.compare();
});

test("releases of long holds end a request when its work is spent", () => {
  const pair = openPair();
  const holds = pair.holds(12, [one], { memo: "m".repeat(1800) });
  const releases = holds.map((hold) => pair.entry([], { ...hold, hasLines: true }));
  expect(pair.post(releases, { rows: 20 })).toEqual([times(5, () => "ok"), 5]);
  pair.compare();
});

nightlyTest("the largest requests and entries need several calls", () => {
  const pair = openPair();
  const wide = (count: number) =>
    times(count, (index): Line => ({ ...one, credit: `0 w${index}${":x".repeat(9)}` }));
  pair.post([pair.entry(wide(32))]);
  expect(pair.post([pair.entry(wide(31)), pair.entry(wide(32))])).toEqual([["ok", "ok"], 1]);
  // Their ancestors exceed the kernel's memory for terms.
  const [statuses, taken] = pair.post(times(130, () => pair.entry(wide(31))));
  expect([statuses.length, taken]).toEqual([130, 117]);
  const [many, manyTaken] = pair.post(times(4096, () => pair.entry([one])));
  expect(manyTaken).toBe(many.length);
  expect(pair.post(pair.holds(600).map((hold) => pair.entry([], hold)))[1]).toBe(600);
  pair.compare();
});
