/** A resize builds all filters of ids again. They are checked before the old file retires, and by `inspect integrity`. */
import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import * as kernels from "../../src/native/kernels/sorted-runs/kernels.ts";
import { filterWords, type RunKernels } from "../../src/native/kernels/sorted-runs/run-kernels.ts";
import { blockFilters, runConstantsDefault } from "../../src/storage/runs/options.ts";
import * as checks from "../../src/tools/restore/check-draft.ts";
import { times } from "../books/items.ts";
import { ada, chart, line } from "../books/shop.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, copyDataFile, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

afterAll(cleanUp);

const newPath = () => join(temporaryFolder(), "file");
const integrity = (...args: string[]) => pacioliHere(["inspect", "integrity", ...args]);
const original = newPath();
/** Their run has a second block of filters. */
const transfers = blockFilters * runConstantsDefault.blockEntriesLong + 1;
/** With so many cells, closing the ledger puts all rows into runs. */
const entries = 1100;

beforeAll(async () => {
  const ledger = await openLedger(original);
  await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const all = times(transfers, (at) => makeTransfer(BigInt(at + 1), 1n, 2n, 1n));
  for (let at = 0; at < transfers; at += 8000)
    await ledger.createTransfers(all.slice(at, at + 8000));
  const books = await openBooks(ledger);
  await books.define(chart);
  await Promise.all(times(entries, (at) => books.post(`${at}`, { lines: [line("bank", ada, 1)] })));
  await ledger.close();
});

async function resize() {
  const [old, next] = [newPath(), newPath()];
  copyDataFile(original, old);
  return { old, next, ...(await pacioliHere(["resize", `--from=${old}`, "--cluster=7", next])) };
}

function spoilFilters(): void {
  const buildFilter: RunKernels["buildFilter"] = (filters, at) =>
    void filters.fill(0, at, at + filterWords);
  const spoilt = Object.create(kernels.runKernels(), { buildFilter: { value: buildFilter } });
  vi.spyOn(kernels, "runKernels").mockReturnValue(spoilt);
  onTestFinished(() => void vi.restoreAllMocks());
}

// In CI, test/backup/move-checkpoint.test.ts shows the same with small runs.
nightlyTest("every id and key is found after a change of the cluster id", async () => {
  const { next, status, stderr } = await resize();
  expect(status, stderr).toBe(0);
  const tables = JSON.parse((await pacioliHere(["inspect", "tables", "--json", next])).stdout);
  expect(tables.indexes[0]).toMatchObject({ entries: transfers + entries, runs: 1 });
  const checked = await integrity("--json", next);
  expect(JSON.parse(checked.stdout)).toMatchObject({ intact: true, balancesChecked: 4 });
  expect(JSON.parse(checked.stdout).idsChecked).toBeGreaterThan(transfers + 2 * entries);
});

test("a resize that builds wrong filters fails, and the old file still serves", async () => {
  spoilFilters();
  const { old, next, status, stderr } = await resize();
  expect(stderr).toContain('could book a retry twice, because lookups in the index "transfer ids"');
  expect([status, readdirSync(dirname(next))]).toEqual([1, []]);
  await (await openLedger(old)).close();
});

test("inspect fails such a file in all four indexes, and --quick says what it has left out", async () => {
  spoilFilters();
  vi.spyOn(checks, "reformattedCheck").mockReturnValue(async () => null);
  const { next } = await resize();
  vi.restoreAllMocks();
  const { status, stdout } = await integrity("--json", next);
  const { problems, ...counts } = JSON.parse(stdout);
  expect(counts).toMatchObject({
    intact: false,
    idsChecked: expect.any(Number),
    balancesChecked: 4,
  });
  expect(problems.join().match(/(?<=lookups in the index ")[^"]+/g)).toEqual([
    "transfer ids",
    "account ids",
    "record keys",
    "book account keys",
  ]);
  expect(status).toBe(1);
  expect(await integrity("--quick", next)).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^ids +not checked.*^result +all that was checked is intact$/ms),
  });
  expect(await pacioliHere(["inspect", "wal", "--quick", next])).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("--quick applies only to"),
  });
});
