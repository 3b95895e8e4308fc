/** An undo of ops that begin with an expiry step. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type ReplayPlan, rebuild } from "../../src/backup/rebuild.ts";
import { openBooks } from "../../src/books/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { IdSet } from "../../src/tools/restore/undo/id-set.ts";
import { withUndo } from "../../src/tools/restore/undo/undo.ts";
import { chartItem, entryItem, one, times } from "../books/items.ts";
import { all } from "../books/shop.ts";
import { BookOperation, encodeBookRequest, type Item, second } from "../reference/books/wire.ts";
import { cleanUp } from "../support/processes/server.ts";
import { fresh } from "./undo-entries.ts";
import { emptyPlan, type LogWriter, writeLog } from "./written-log.ts";

afterAll(cleanUp);

const onProgress = () => {};
const request = (operation: number, items: Item[]) => ({
  operation,
  body: encodeBookRequest({
    rows: 500,
    chartVersion: 1,
    today: 1,
    book: "main",
    poster: "",
    items,
  }),
});
const post = (...items: Item[]) => request(BookOperation.post, items);
const entry = (key: string) => entryItem(key, [one], { date: 1 });
const hold = (key: string, seconds: number, lines = 1) =>
  entryItem(
    key,
    times(lines, () => one),
    { date: 1, hold: true, seconds },
  );

/** The entries and expiries, without "wrong". */
async function recordsOf(plan: ReplayPlan) {
  const path = fresh();
  await rebuild({ plan, path, replica: "alone", onProgress });
  const ledger = await openLedger(path);
  onTestFinished(() => ledger.close());
  return (await all((await openBooks(ledger)).records())).flatMap((record) =>
    "key" in record && record.key !== "wrong"
      ? { what: `${record.type} ${record.key}`, recorded: record.recorded }
      : [],
  );
}

async function undoWrong(write: (writer: LogWriter) => Promise<void>) {
  const plan = await writeLog(await emptyPlan(), async (writer) => {
    while (writer.level < levelLatest.number) await writer.raise();
    const chart = chartItem(1, { a: { type: "asset" }, b: { type: "asset" } });
    await writer.submit([request(BookOperation.change, [chart])]);
    await writer.pulse();
    await write(writer);
  });
  const ids = new IdSet();
  ids.entries.add("main wrong");
  return withUndo({ plan, ids, beside: fresh(), onProgress }, async (undone) => ({
    differences: undone.list.differences,
    before: await recordsOf(plan),
    after: await recordsOf(undone.plan),
  }));
}

test("expiries keep their times, and skipped entries stay unbooked", async () => {
  const { differences, before, after } = await undoWrong(async (writer) => {
    await writer.submit([post(hold("A", 1), hold("B", 2, 40), hold("C", 2, 40), hold("D", 3))], 0);
    writer.clock += second;
    await writer.submit([post(entry("wrong")), post(entry("beside"))], 63);
    writer.clock += second;
    await writer.submit([post(entry("skipped"))], 63);
    await writer.submit([post(entry("booked"))], 63);
    writer.clock += second;
    await writer.pulse(8190);
  });
  expect(before.slice(4).map(({ what }) => what)).toEqual([
    "expiry A",
    "entry beside",
    "expiry B",
    "expiry C",
    "entry booked",
    "expiry D",
  ]);
  expect(after).toEqual(before);
  expect(differences).toBe(0);
});

test("a hold that has lost its capture makes no op skip its entries", async () => {
  const { differences, after } = await undoWrong(async (writer) => {
    const capture = entryItem("wrong", [], { date: 1, settles: true, link: "large" });
    await writer.submit([post(hold("small", 1), hold("large", 1, 100), capture)], 0);
    writer.clock += second;
    await writer.submit([post(entry("first"))], 63);
    await writer.submit([post(entry("second"))], 0);
    writer.clock += second;
    await writer.submit([post(entry("third"))], 63);
  });
  expect(after.slice(2).map(({ what }) => what)).toEqual([
    "expiry small",
    "entry first",
    "entry second",
    "expiry large",
    "entry third",
  ]);
  expect(differences).toBe(1);
});
