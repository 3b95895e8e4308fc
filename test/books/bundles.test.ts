/** The ledger executes bundles as the model does. The rig compares every reply. */
import { expect, test } from "vitest";
import { validateBody } from "../../src/protocol/body.ts";
import { InvalidBody } from "../ledger/harness.ts";
import { bundleSituations } from "../reference/books/books.ts";
import {
  BundleOperation,
  decodeBundle,
  encodeBundle,
  isValidBundle,
  type Section,
} from "../reference/books/bundles.ts";
import {
  BookOperation,
  type BookRequest,
  blankQuery,
  decodeResults,
  encodeQuery,
  type Item,
  Kind,
  second,
  text,
} from "../reference/books/wire.ts";
import { firstInCi, sweep } from "../support/sweeps.ts";
import { emptyRequest } from "./empty-request.ts";
import { chartItem, entryItem, one, openRig, times } from "./items.ts";
import { Rig } from "./rig.ts";

const { post, change, read } = BookOperation;

const posting = (rig: Rig, items: Item[], fields: Partial<BookRequest> = {}): Section => ({
  operation: post,
  body: rig.bodyOf(items, { rows: 15, ...fields }),
});

/** The statuses of each section, or null if it was omitted. */
function send(rig: Rig, sections: Section[], operation: number = BundleOperation.write) {
  return decodeBundle(rig.submit(operation, encodeBundle(sections)))!.map(
    ({ body }) => decodeResults(body)?.map(({ status }) => status) ?? null,
  );
}

test.each(firstInCi(1, [1, 2, 3, 4]))(
  "random bundles of seed %i survive restarts",
  sweep,
  (seed) => {
    const rig = new Rig(seed, { twin: true, shrunken: true });
    for (let count = 1; count <= 400; count += 1) {
      const { operation, body } = rig.workload.nextOrBundle();
      rig.submit(operation, body);
      if (count % 10 === 0) rig.sleep(2n * second);
      if (count % 150 === 0) rig.restart();
    }
    rig.compareAll();
    expect(bundleSituations.filter((name) => !rig.model.seen.has(name))).toEqual([]);
  },
);

test("a section waits for the one that it follows, and others do not", () => {
  const rig = openRig();
  const entry = (key: string, fields = {}) => posting(rig, [entryItem(key, [one])], fields);
  const following = (key: string) => ({ ...entry(key), follows: true });
  const sections = [
    ...[entry("no room", { rows: 1 }), following("a"), following("b")],
    ...[entry("old chart", { chartVersion: 0 }), following("c")],
    ...[entry("refused", { book: "none" }), following("d")],
  ];
  expect(send(rig, sections)).toEqual([
    [],
    null,
    null,
    ["outdated"],
    null,
    ["unknown_book"],
    ["ok"],
  ]);
});

test("a chart ends its bundle", () => {
  const rig = openRig();
  const define = (book: string) => ({
    ...posting(rig, [chartItem()], { book }),
    operation: change,
  });
  expect(send(rig, [define("a"), define("b")])).toEqual([["ok"], null]);
});

test("sections that overspend their own work end a bundle only together", () => {
  const rig = new Rig(1, { cutRows: 4000 });
  // Settings cost a unit of work for each currency, and the largest request has 32,760.
  rig.send(change, chartItem(1000));
  const sections = times(40, (at) => ({
    ...posting(rig, [{ kind: Kind.settings, content: [0, ...text(`n${at}`), ...text("{}")] }]),
    operation: change,
  }));
  expect(send(rig, sections)).toEqual(times(40, (at) => (at < 33 ? ["ok"] : null)));
});

test("the most sections stop where the stored reply is full, and refuse nothing for that", () => {
  const rig = openRig();
  const sections = times(511, (at) =>
    posting(
      rig,
      times(4, (index) => entryItem(`${at} ${index}`, [one])),
    ),
  );
  const statuses = send(rig, sections);
  expect(new Set(statuses.flat())).toEqual(new Set(["ok", null]));
  expect(statuses.indexOf(null)).toBeGreaterThan(400);
  expect(statuses.flat().filter(Boolean)).toHaveLength(rig.model.booked.length);
});

test("the reads of a bundle share the work of one request", () => {
  const rig = openRig();
  const query = { kind: Kind.readSettings, content: encodeQuery({ ...blankQuery, name: "a" }) };
  const reads = (count: number) => rig.bodyOf(times(count, () => query));
  const alone = decodeResults(rig.submit(read, reads(1000)))!.length;
  const sections = times(10, () => ({ operation: read, body: reads(100) }));
  const statuses = send(rig, sections, BundleOperation.read);
  expect(statuses.flat().filter(Boolean)).toHaveLength(alone);
  expect(statuses.at(-1)).toBeNull();
});

test("level 5 knows no bundle", () => {
  const rig = new Rig(1, { level: 5 });
  expect(() => send(rig, [posting(rig, [])])).toThrow(new InvalidBody(4));
  rig.raise(6);
  expect(send(rig, [posting(rig, [])])).toEqual([[]]);
});

test("a bundle beyond its limits is invalid", () => {
  const rig = openRig();
  const empty = posting(rig, [], { rows: 1 });
  expect(send(rig, [empty, posting(rig, [], { rows: 8188 })])).toEqual([[], []]);
  for (const sections of [
    [],
    times(512, () => empty),
    [empty, posting(rig, [], { rows: 8189 })],
    [{ ...empty, follows: true }],
    [empty, posting(rig, [], { book: "" })],
    [empty, { ...empty, operation: read }],
    [empty, { operation: post, body: new Uint8Array(0) }],
    [empty, { operation: post, body: emptyRequest({ by: "forged", verified: true }) }],
    [empty, { operation: BundleOperation.write, body: encodeBundle([empty]) }],
  ])
    expect(() => send(rig, sections)).toThrow(new InvalidBody(5));
  expect(() => send(rig, [empty], BundleOperation.read)).toThrow(new InvalidBody(5));
});

const bundleKinds = [
  [BundleOperation.write, post],
  [BundleOperation.read, read],
] as const;

test.each(bundleKinds)("a bundle %i has at most the items of one request", (bundle, operation) => {
  const rig = openRig();
  const sectionOf = (count: number): Section => ({
    ...posting(
      rig,
      times(count, () => ({ kind: Kind.entry, content: [0] })),
    ),
    operation,
  });
  expect(send(rig, [sectionOf(4095), sectionOf(1)], bundle)).toHaveLength(2);
  expect(() => send(rig, [sectionOf(4095), sectionOf(2)], bundle)).toThrow(new InvalidBody(5));
});

test.each(bundleKinds)(
  "any flipped bit in the table of %i, and any cut, is judged as by the model",
  (bundle, operation) => {
    const whole = encodeBundle(times(3, () => ({ operation, body: emptyRequest() })));
    const bodies = [
      ...times(8 * 128, (bit) => whole.with(bit >> 3, whole[bit >> 3]! ^ (1 << (bit % 8)))),
      ...times(whole.length + 1, (length) => whole.slice(0, length)),
    ];
    expect(bodies.map((body) => validateBody(bundle, body, 0, body.length, 1024) === 0)).toEqual(
      bodies.map((body) => isValidBundle(bundle, body)),
    );
  },
);
