/** Compares a ledger that was opened from a frozen data set with the answers that its release recorded. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect } from "vitest";
import type { Client } from "../../src/client/index.ts";
import { makeTransfer } from "../reference/make.ts";
import { until } from "../support/processes/cluster.ts";
import * as level4 from "./book-questions.ts";
import { type BookSets, type Open, questionsOf, type Recorded, record } from "./book-sets.ts";
import { ask, comparable } from "./questions.ts";
import type { DataSet } from "./released.ts";

/** All plain holds that expire late are due by then. */
const writtenBefore = Date.parse("2026-12-27T09:00:00Z");
/** Of a development file. A checkpoint is durable within the following interval. Ops. */
const checkpointInterval = 20;

/** Logs enough ops that change nothing to make a new checkpoint durable. */
export async function passCheckpoint(client: Client): Promise<void> {
  const refused = [makeTransfer(0n, 1n, 2n, 1n)];
  for (let op = 0; op < 3 * checkpointInterval; op += 1) await client.createTransfers(refused);
}

/** For levels 1 to 3. It changes nothing, so one ledger can be asked again. */
export async function expectPlainAnswers(client: Client, set: DataSet): Promise<void> {
  expect(Date.now(), "the clock is later than the files").toBeGreaterThan(writtenBefore);
  const accounts = set.answers["accounts"] as { id: string; debits_pending: string }[];
  const pending = set.late.map((id) => accounts.find((one) => one.id === id)!.debits_pending);
  await until(
    async () => {
      const late = await client.lookupAccounts(set.late.map(BigInt));
      return late.every(({ debits_pending }, at) => `${debits_pending}` === pending[at]);
    },
    () => "the last holds to expire",
  );
  expect(comparable(await ask(client, set.lookup))).toEqual(comparable(set.answers));
}

/** The contents of a release's `books.json.gz`. */
export function recordedBooks(release: "29dae8f3"): level4.ReleasedBooks;
export function recordedBooks(release: keyof typeof questionsOf): BookSets;
export function recordedBooks(release: string): unknown {
  const packed = readFileSync(join(import.meta.dirname, release, "books.json.gz"));
  return JSON.parse(gunzipSync(packed).toString());
}

/**
 * For the books of level 4. It also posts entries, so a ledger can be asked only once.
 * @param sameHistory - The saved cursors are valid, which they are not after a restore.
 */
export async function expectLevel4Answers(open: Open, sameHistory = true): Promise<void> {
  const released = recordedBooks("29dae8f3");
  const [books, side] = [await open("main"), await open("side")];
  expect(await level4.askFigures(books)).toMatchObject(released.figures);
  expect(await level4.askHistory(books, released.saved)).toMatchObject(released.history);
  if (sameHistory)
    expect(await level4.askCursors(books, released.saved)).toMatchObject(released.cursors);
  expect(await level4.writeMore(books)).toMatchObject(released.more);
  // Only a pulse releases what the hold reserved.
  await until(
    async () => (await side.balance("capital", "USD")).held === "0.00 USD",
    () => "the last hold to expire",
  );
  expect(await level4.askSide(side)).toMatchObject(released.side);
}

/**
 * The one recorded answer that today's library changes. The payout `backwards` has a guard without a side on a branch
 * with both sides. The ledger refuses it because the guard fails, but the library now refuses it first.
 */
export function forToday(more: level4.Answers): level4.Answers {
  const fleet = more["fleet"] as { results: level4.Answers } | undefined;
  if (fleet === undefined) return more;
  return { ...more, fleet: { ...fleet, results: { ...fleet.results, backwards: "malformed" } } };
}

/** For books from level 5 on, with today's library. It also posts entries, so a ledger can be asked only once. */
export async function expectBookAnswers(
  release: keyof typeof questionsOf,
  open: Open,
  recorded: Recorded,
): Promise<void> {
  const expected = { ...recorded, more: forToday(recorded.more) };
  expect(await record(questionsOf[release], open, recorded.moment)).toMatchObject(expected);
}
