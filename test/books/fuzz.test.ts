/**
 * Damaged and oversized requests to books. None may stop the ledger, and the model must agree on every reply. That
 * includes where a request ends, which bounds its work.
 */
import { afterAll, expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { at, bodyOf as bodyOfMessage, field } from "../interop/messages.ts";
import { RawSession } from "../interop/raw-client.ts";
import { InvalidBody } from "../ledger/harness.ts";
import { idAt } from "../reference/books/books.ts";
import {
  type AccountKey,
  amountMax,
  BookOperation,
  blankQuery,
  bodyOf,
  dayAt,
  decode,
  decodeBookRequest,
  decodeEntry,
  decodePage,
  decodeResults,
  type Entry,
  encodeBookRequest,
  encodeEntry,
  encodeQuery,
  type Item,
  Kind,
  listSizeAt,
  plainAsk,
  second,
  spanOf,
  text,
  wordsOf,
} from "../reference/books/wire.ts";
import { accountCodec } from "../reference/codec.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, executeRequest, Operation } from "../reference/operations.ts";
import { BookWorkload } from "../simulator/workload/books.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { everyNthSeed, firstInCi, nightlyTest, sweep } from "../support/sweeps.ts";
import { chartItem, entryItem, listOf, one, openRig, times } from "./items.ts";
import { Rig } from "./rig.ts";

afterAll(cleanUp);

const { post, change, read } = BookOperation;

/** Borders of fields, then overlong, surrogate and too large UTF-8, then bytes that names forbid. */
const oddWords = [
  0,
  1,
  2,
  15,
  999,
  1000,
  65_537,
  2 ** 18 - 1,
  2 ** 18,
  2 ** 30,
  2 ** 31,
  2 ** 32 - 1,
  0x80c0,
  0x80a0ed,
  0x808090f4,
  0x613a3a61,
  0x61612a61,
];
const oddJson = [
  "null",
  "[]",
  "{}",
  "true",
  "-1",
  "19",
  "1.5",
  "1e999",
  '""',
  '"*"',
  '"a:*b"',
  '"__proto__"',
  '"constructor"',
  '"\\ud800"',
  '"\\u0000"',
  '"1e3"',
  '"7"',
  '{"toString":1}',
  '{"__proto__":"1"}',
  '["asset"]',
  `"-${"9".repeat(19)}.${"9".repeat(18)}"`,
  `"${"9".repeat(20)}"`,
  `"${"x".repeat(511)}"`,
  `"${"é".repeat(256)}"`,
  `${"[".repeat(12_000)}${"]".repeat(12_000)}`,
];

class Fuzzer {
  constructor(
    private readonly random: Prng,
    private readonly workload: BookWorkload,
  ) {}

  next(): { operation: number; body: Uint8Array } {
    const { random, workload } = this;
    const operation = workload.pick([post, post, change, change, read]);
    const request = workload.request(random.chance(0.03) ? random.range(post, read) : operation);
    for (const item of request.items) if (random.chance(0.7)) item.content = this.content(item);
    const body = encodeBookRequest(request);
    if (random.chance(0.85)) return { operation, body };
    if (random.chance(0.2))
      return { operation, body: body.slice(0, -workload.pick([1, 16, 128, body.length])) };
    return {
      operation,
      body: bodyOf(this.damage(wordsOf(body), workload.pick([12, body.length / 4]))),
    };
  }

  private damage(words: number[], reach = words.length): number[] {
    const { random, workload } = this;
    const index = random.below(reach);
    const word = words[index]!;
    const others = [
      workload.pick(oddWords),
      word + 1,
      word - 1,
      word ^ (1 << random.below(32)),
      workload.pick(words),
    ];
    const other = workload.pick(others) >>> 0;
    if (random.chance(0.05)) return words.slice(0, index);
    return words
      .slice(0, index)
      .concat(
        random.chance(0.9) ? other : workload.pick([[], [word, other]]),
        words.slice(index + 1),
      );
  }

  private content(item: Item): number[] {
    const { random, workload } = this;
    const { kind, content } = item;
    const entry = decodeEntry(item, 1000);
    if (entry !== null && random.chance(0.1))
      return encodeEntry({ ...entry, ...this.oversize(entry) });
    if ((kind !== Kind.chart && kind !== Kind.settings) || random.chance(0.3))
      return this.damage(content);
    return decode(content, (reader) => {
      const head = [reader.word(), ...(kind === Kind.settings ? text(reader.text(256)) : [])];
      const json = reader.text(2 ** 20);
      const token = workload.pick([
        ...json.matchAll(json !== "{}" && random.chance(0.8) ? /"[^"]*"|\w+/g : /\{[^{}]*\}/g),
      ]);
      return head.concat(
        text(
          json.slice(0, token.index) +
            workload.pick(oddJson) +
            json.slice(token.index + token[0].length),
        ),
      );
    })!;
  }

  /** At a limit, or just beyond it. */
  private oversize({ key, accounts, lines }: Entry): Partial<Entry> {
    const over = this.random.below(2);
    const adding = (name: string) => ({ accounts: accounts.concat(`0 ${name}`) });
    return this.workload.pick<Partial<Entry>>([
      { key: key.padEnd(256 + over) },
      { memo: "m".repeat(4096 + over) },
      { data: "d".repeat(16_384 + over) },
      { tags: times(32 + over, () => "t") },
      { tags: ["t".repeat(513 + over)] },
      { forces: times(48 + over, () => ({ name: "bank", past: 3 })) },
      { forces: [{ name: "x".repeat(200 + over), past: 1 }] },
      { free: [{ kind: 128 - over, content: [2 ** 32 - 1] }] },
      ...[
        { amount: amountMax + BigInt(over) },
        { floor: amountMax + BigInt(over) },
        { floor: -amountMax - BigInt(1 + over) },
      ].map((limit) => ({
        asks: lines.map(() => ({ ...plainAsk, upTo: "debit" as const, ...limit })),
      })),
      { accounts: [...accounts, ...accounts] },
      {
        expectations: times(48 + over, () => ({
          account: accounts[0]!,
          flags: 3,
          version: 0n,
          min: -(2n ** 127n),
          max: 2n ** 127n - 1n,
        })),
      },
      {
        onBranches: true,
        asks: lines.map(() => ({ ...plainAsk, upTo: "debit" })),
        free: [{ kind: 129, content: lines.map(() => 1) }],
        expectations: times(Math.max(0, 48 + over - lines.length), () => ({
          account: accounts[0]!,
          flags: 8,
          version: 0n,
          min: 0n,
          max: 0n,
        })),
      },
      adding("costs:".padEnd(200 + over, "x")),
      adding(`costs${":x".repeat(9 + over)}`),
    ]);
  }
}

const runs = everyNthSeed(20, 20).flatMap(
  (seed) =>
    [
      [seed, false],
      [seed + 20, true],
    ] as const,
);

test.each(firstInCi(1, runs))(
  "damaged requests of seed %i, with shrunken budgets: %s",
  sweep,
  (seed, shrunken) => {
    const rig = new Rig(seed, { cutRows: 1000, shrunken });
    const fuzzer = new Fuzzer(rig.random, rig.workload);
    let invalid = 0;
    for (let count = 1; count <= 2000; count += 1) {
      const { operation, body } = count < 20 ? rig.workload.next() : fuzzer.next();
      if (count >= 20 && decodeBookRequest(body) === null) {
        expect(() => rig.submit(operation, body)).toThrow(new InvalidBody(5));
        invalid += 1;
      } else {
        rig.submit(operation, body, count % 20 === 0);
      }
      if (count % 100 === 0) rig.sleep(5n * second);
    }
    // A start parses the newest records again.
    rig.send(post);
    rig.restart();
    rig.compareAll();
    expect(
      Math.min(invalid, rig.model.seen.get("malformed")!, rig.model.booked.length),
    ).toBeGreaterThan(100);
  },
);

test("a server refuses damaged requests, and keeps serving", async () => {
  const { server } = await startFresh();
  const random = new Prng(1);
  const ledger = new ReferenceLedger();
  let time = BigInt(Date.now()) * 1_000_000n;
  const fuzzer = new Fuzzer(
    random,
    new BookWorkload(random, ledger.books, { names: 3, itemsMax: 8, now: () => time }),
  );
  let session = await RawSession.register(server.port);
  const seen = new Set<string>();
  for (let count = 0; count < 200; count += 1) {
    const { operation, body } = fuzzer.next();
    const request = decodeBookRequest(body);
    const answer = session.roundTripRetrying(session.build(operation, body));
    if (request === null) {
      await expect(answer).rejects.toMatchObject({ reason: 5 });
      seen.add("evicted");
      session.close();
      session = await RawSession.register(server.port);
      continue;
    }
    const reply = await answer;
    time = field(reply, at.reply.timestamp, 8);
    // The model misses the server's pulses, so it only guides the workload here.
    executeRequest(ledger, operation, body, time);
    if (operation !== post) continue;
    const results = decodeResults(bodyOfMessage(reply))!;
    for (const [index, { status }] of results.entries()) {
      // All items of a list are outdated if its first is.
      const isInOutdatedList = results
        .slice(0, index)
        .some(
          (first, at) => first.status === "outdated" && at + listSizeAt(request.items, at) > index,
        );
      if (decodeEntry(request.items[index]!, 1000) === null)
        expect(isInOutdatedList ? ["outdated"] : ["malformed", "unknown_book"]).toContain(status);
      seen.add(status);
    }
  }
  session.close();
  expect([...seen]).toEqual(expect.arrayContaining(["evicted", "malformed", "ok"]));
});

nightlyTest("entries with the most lines, accounts and ancestors", () => {
  const rig = openRig();
  const deep = (first: string): AccountKey => `0 ${first}${":x".repeat(9)}`;
  const lines = (prefix: string, count = 1000) =>
    times(count, (index) => ({
      debit: deep(`${prefix}d${index}`),
      credit: deep(`${prefix}c${index}`),
      amount: 1n,
    }));
  const send = (...items: Item[]) => rig.send(post, ...items);
  expect(
    send(entryItem("long", lines("a", 1001)), entryItem("wide", lines("a".repeat(30)))),
  ).toEqual(["malformed", "malformed"]);
  expect(send(entryItem("hold", lines("a"), { hold: true }))).toEqual(["ok"]);
  expect(send(entryItem("other", lines("b"), { settles: true, link: "hold" }))).toEqual(["ok"]);
  expect(send(entryItem("late", lines("b"), { date: dayAt(rig.harness.clock) - 1 }))).toEqual([
    "too_large",
  ]);
  // Each of these small items names a large record.
  expect(
    send(...times(4096, () => entryItem("again", [], { settles: true, link: "other" }))).length,
  ).toBeLessThan(10);
  const query = { kind: Kind.readEntry, content: encodeQuery({ ...blankQuery, name: "other" }) };
  expect(rig.send(read, ...times(4096, () => query)).length).toBeLessThan(10);
  rig.restart();
  expect(rig.send(read, query)).toEqual(["ok"]);
});

test("totals stop before they overflow, and more lines expire than one pulse can release", () => {
  const rig = openRig();
  const hold = (key: string, amount: bigint) =>
    rig.send(
      post,
      entryItem(
        key,
        times(1000, () => ({ ...one, amount })),
        { hold: true, seconds: 1 },
      ),
    )[0];
  expect(times(9, (index) => hold(`${index}`, 2n ** 112n - 1n)).slice(7)).toEqual([
    "ok",
    "overflow",
  ]);
  expect([hold("huge", 2n ** 112n), hold("small", 1n)]).toEqual(["malformed", "ok"]);
  rig.sleep(2n * second);
  expect(rig.send(read, { kind: Kind.listRecords, content: encodeQuery(blankQuery) })).toEqual([
    "ok",
  ]);
});

test("a hold can be captured until the nanosecond before its deadline", () => {
  const rig = openRig();
  const results = [1n, 0n].flatMap((early) => {
    rig.send(post, entryItem(`hold ${early}`, [one], { hold: true, seconds: 1 }));
    const capture = entryItem(`capture ${early}`, [], { settles: true, link: `hold ${early}` });
    rig.harness.clock = rig.model.moment + second - early - BigInt(spanOf([capture]));
    return rig.send(post, capture);
  });
  expect(results).toEqual(["ok", "hold_expired"]);
});

test("after the most partial reversals, the rest can still be reversed", () => {
  const rig = openRig();
  const link = { reverses: true, link: "sale" };
  const parts = times(1001, (index) => entryItem(`${index}`, [one], link));
  const sale = entryItem("sale", [{ debit: "0 b", credit: "0 a", amount: 2000n }]);
  expect(rig.send(post, sale, ...parts, entryItem("rest", [], link)).slice(1000)).toEqual([
    "ok",
    "too_many_reversals",
    "ok",
  ]);
  expect(
    rig.send(read, { kind: Kind.readEntry, content: encodeQuery({ ...blankQuery, name: "sale" }) }),
  ).toEqual(["ok"]);
});

test("after the most parts, a hold can still be ended", () => {
  const rig = openRig();
  const link = { settles: true, link: "hold" };
  const parts = times(1001, (index) =>
    entryItem(`${index}`, [one], { ...link, action: index % 2 ? "increase" : "capture-part" }),
  );
  const statuses = rig.send(post, entryItem("hold", [one], { hold: true }), ...parts);
  expect(statuses.slice(1000)).toEqual(["ok", "too_many_parts"]);
  rig.restart();
  expect(rig.send(post, entryItem("rest", [], { ...link, action: "capture" }))).toEqual(["ok"]);
  expect(
    rig.send(read, { kind: Kind.readEntry, content: encodeQuery({ ...blankQuery, name: "hold" }) }),
  ).toEqual(["ok"]);
});

test("a part of the largest hold fits a request, and no line grows beyond the largest amount", () => {
  const rig = openRig();
  const lines = times(1000, () => ({ ...one, amount: amountMax - 1n }));
  const part = (key: string, action: Entry["action"], own = [one]) =>
    rig.send(post, entryItem(key, own, { settles: true, link: "hold", action }))[0];
  rig.send(post, entryItem("hold", lines, { hold: true, seconds: 1 }));
  expect([part("a", "increase"), part("b", "increase"), part("c", "capture-part", lines)]).toEqual([
    "ok",
    "overflow",
    "ok",
  ]);
  rig.sleep(2n * second);
  expect(rig.model.seen.get("expiry after a part")).toBe(1);
  rig.compareAll();
});

test("the most currencies, rules and books", () => {
  const rig = new Rig(1, { cutRows: 4000, level: 6 });
  const rules = (count: number, patterns: number) =>
    Object.fromEntries(
      times(count, (index) => [`n${index}${index < patterns ? ":*" : ""}`, { type: "asset" }]),
    );
  const charts = [
    chartItem(1001),
    chartItem(1, rules(5001, 0)),
    chartItem(1, rules(251, 251)),
    chartItem(1000, rules(5000, 250)),
  ];
  expect(rig.send(change, ...charts)).toEqual(["malformed", "malformed", "malformed", "ok"]);
  for (let book = 2; book <= 1001; book += 1)
    rig.submit(change, rig.bodyOf([chartItem(0)], { book: `${book}` }), book === 1001);
  expect(rig.model.seen.get("too_many_books")).toBe(1);
  rig.restart();
  rig.raise(7);
  rig.submit(change, rig.bodyOf([chartItem(2)], { book: "1001" }));
  expect(rig.model.byName.size).toBe(1001);
  expect(
    rig.send(post, entryItem("last", [{ debit: "999 n249:x", credit: "999 n4999", amount: 1n }])),
  ).toEqual(["ok"]);
});

nightlyTest.each([
  [6, 32],
  [7, 128],
])("the charts of all books have one limit at level %i, also after a restart", (level, count) => {
  const rig = new Rig(1, { cutRows: 4000, level });
  const define = (book: number, version: number, bytes: number) => {
    const json = '{"zone":"UTC","currencies":{},"accounts":{}}'.padEnd(bytes);
    const body = rig.bodyOf([{ kind: Kind.chart, content: [version].concat(text(json)) }], {
      book: `${book}`,
    });
    return decodeResults(rig.submit(change, body))![0]!.status;
  };
  expect(new Set(times(count, (book) => define(book, 0, 2 ** 19)))).toEqual(new Set(["ok"]));
  rig.restart();
  expect([define(0, 1, 2 ** 19 - 100), define(count, 0, 101), define(count, 0, 100)]).toEqual([
    "ok",
    "too_large",
    "ok",
  ]);
});

const assets = { zone: "UTC", currencies: { C0: 0 }, accounts: { "*": { type: "asset" } } };
const chartWith = (version: number, shared?: object, bytes = 0): Item => ({
  kind: Kind.chart,
  content: [version].concat(
    text(
      `{${JSON.stringify({ ...assets, shared })
        .slice(1)
        .padStart(bytes - 1)}`,
    ),
  ),
});
const settingsOf = (version: number, settings: object, bytes = 0): Item => ({
  kind: Kind.settings,
  content: [version].concat(text("a"), text(JSON.stringify(settings).padStart(bytes))),
});
const queryOf = (kind: number, name = ""): Item => ({
  kind,
  content: encodeQuery({ ...blankQuery, name }),
});
const count: Item = { kind: Kind.count, content: [256] };

test("below level 8, all that concerns shared limits is malformed", () => {
  const rig = new Rig(1, { level: 7 });
  rig.send(change, chartWith(0));
  const items = [chartWith(1, {}), settingsOf(0, { shared: {} }), count];
  expect(rig.send(change, ...items)).toEqual(times(3, () => "malformed"));
  expect(rig.send(read, queryOf(Kind.readSums, "a"))).toEqual(["malformed"]);
});

test("an earlier client does not see an empty field shared, and the empty name has no sum", () => {
  const rig = new Rig(1);
  rig.send(change, chartWith(0, {}));
  expect(rig.send(read, queryOf(Kind.readBook))).toEqual(["ok"]);
  rig.send(change, chartWith(1, { "*": { side: "debit", counting: true } }));
  rig.send(change, count);
  expect(rig.send(change, chartWith(2, { "*": { side: "debit" } }))).toEqual(["ok"]);
  expect(rig.send(read, queryOf(Kind.readSums))).toEqual(["ok"]);
});

test("the most shared patterns, and changes that have no room for the field that they lack", () => {
  const rig = new Rig(1, { cutRows: 8000 });
  const patterns = (length: number) =>
    Object.fromEntries(times(length, (index) => [index ? `n${index}` : "a", { side: "debit" }]));
  const items = [
    chartWith(0, patterns(251)),
    chartWith(0, patterns(250)),
    chartWith(1, undefined, 2 ** 19),
    settingsOf(0, { shared: { max: "1" } }),
    settingsOf(1, {}, 2 ** 15 - 19),
    settingsOf(1, {}, 2 ** 15 - 20),
  ];
  const statuses = items.flatMap((item) => rig.send(change, item));
  expect(statuses).toEqual(["malformed", "ok", "too_large", "ok", "too_large", "ok"]);
});

test("new sums end a request at the same entry for every room", () => {
  const rig = new Rig(1, { cutRows: 4000 });
  const rules = ["*", "*:*", "*:*:*", "*:*:*:*"].map((pattern) => [pattern, { side: "debit" }]);
  rig.send(change, chartWith(0, Object.fromEntries(rules)));
  const booked = times(24, (rows) => {
    const entries = times(2, (at) =>
      entryItem(`${rows} ${at}`, [
        { debit: `0 d${rows}-${at}:a:b:c`, credit: `0 c${rows}-${at}:a:b:c`, amount: 1n },
      ]),
    );
    const body = rig.bodyOf(rows % 2 === 0 ? entries : listOf(...entries), { rows: rows + 1 });
    return decodeResults(rig.submit(post, body))!.length;
  });
  // Each entry adds two accounts and eight sums.
  expect([booked.indexOf(1) + 1, booked.indexOf(2) + 1]).toEqual([11, 20]);
  rig.compareAll();
});

test("a partial reversal is indexed only under the accounts that it moves", () => {
  const rig = openRig();
  const sale = entryItem("sale", [
    { debit: "0 b", credit: "0 a", amount: 1n },
    { ...one, debit: "0 c" },
  ]);
  rig.send(post, sale, entryItem("part", [one], { reverses: true, link: "sale" }));
  const queries = ["a", "c"].map((name) => ({
    kind: Kind.listEntries,
    content: encodeQuery({ ...blankQuery, name }),
  }));
  const results = decodeResults(rig.submit(read, rig.bodyOf(queries)))!;
  expect(results.map(({ content }) => decodePage(content)!.count)).toEqual([2, 1]);
});

test("padding cannot hide a link or reach beyond its item", () => {
  const { content } = entryItem("back", [], { reverses: true, link: "sale" });
  const padded = [256, 2 ** 32 - 1, 256 + 8].map((first) => ({
    kind: Kind.paddedEntry,
    content: [first, ...content],
  }));
  expect(openRig().send(post, entryItem("sale", [one]), ...padded)).toEqual([
    "ok",
    "malformed",
    "malformed",
    "ok",
  ]);
});

test.each([
  [4, "period_locked"],
  [5, "ok"],
])("at level %i, a padded entry without lines in a locked period is %s", (level, status) => {
  const rig = new Rig(1, { level });
  rig.send(change, chartItem());
  rig.send(change, { kind: Kind.lock, content: [dayAt(rig.harness.clock), 0] });
  const blank = entryItem("blank", [], { hasLines: true });
  const padded = ({ content }: Item) => ({ kind: Kind.paddedEntry, content: [256, ...content] });
  expect(rig.send(post, blank, padded(entryItem("sale", [one])), padded(blank))).toEqual([
    "period_locked",
    "period_locked",
    status,
  ]);
});

test("a book's name is checked when it gets its first chart", () => {
  const rig = openRig();
  const reply = rig.submit(change, rig.bodyOf([chartItem()], { book: "no spaces" }));
  expect(decodeResults(reply)).toMatchObject([{ status: "malformed" }]);
});

test("an entry is sent again if a plain account has taken the id of an account that it opens", () => {
  const rig = openRig();
  const item = entryItem("first", [one]);
  const begin = rig.harness.clock + second;
  const account = accountCodec.encode(makeAccount(idAt(begin + BigInt(spanOf([item])) - 1n)));
  rig.submit(Operation.createAccounts, encodeRequest(Operation.createAccounts, [account]));
  rig.harness.clock = begin;
  expect([rig.send(post, item), rig.send(post, item)]).toEqual([[], ["ok"]]);
});
