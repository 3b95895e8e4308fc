/** What seeds reach is counted, and what they should have reached is named. */
import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ReferenceLedger } from "../../reference/ledger.ts";
import { makeAccount, makeTransfer } from "../../reference/make.ts";
import { u128Max } from "../../reference/records.ts";
import { runSeed } from "../seed-run.ts";
import { watchLedger } from "./ledger.ts";
import { rare } from "./rare.ts";
import { coverageText, isRare, missed, reachedMin } from "./report.ts";
import { beginCoverage, takeCoverage } from "./watch.ts";

test("what is rare exists, and so do the tests that lead there", () => {
  const known = Object.keys(takeCoverage());
  for (const [name, file] of Object.entries(rare)) {
    // The two answers of a method are known when it has answered.
    expect(known, name).toContain(name.replace(/: (yes|no)$/, ""));
    expect(existsSync(file), `${name}: ${file}`).toBe(true);
    expect(/^\s*test\b/m.test(readFileSync(file, "utf8")), file).toBe(true);
  }
});

test("names what came up too seldom, the rarest first, but for what is rare", () => {
  const [name] = Object.keys(rare);
  const coverage = { often: reachedMin, seldom: reachedMin - 1, never: 0, [name!]: 0 };
  expect(isRare(name!)).toBe(true);
  expect(missed(coverage)).toEqual([
    ["never", 0],
    ["seldom", reachedMin - 1],
  ]);
  expect(coverageText(coverage)).toBe(
    "situations reached: 2 of 4\nnever, and not known to be rare: never\n",
  );
  const few = Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`number ${index}`, 0]));
  expect(coverageText(few)).toContain("rare: 30 (--json names them)\n");
  expect(coverageText({})).toBe("");
});

test("counts statuses and edges of the ledger", () => {
  const ledger = new ReferenceLedger();
  watchLedger(ledger);
  beginCoverage();
  ledger.createAccounts([[makeAccount(1n), makeAccount(2n)]], 10n);
  const first = makeTransfer(3n, 1n, 2n, u128Max - 1n);
  ledger.createTransfers(
    [[first, makeTransfer(4n, 1n, 2n, 2n)], [makeTransfer(5n, 1n, 2n, 1n)]],
    20n,
  );
  const coverage = takeCoverage();
  expect(coverage["create_accounts: created"]).toBe(2);
  expect(coverage["create_transfers: created"]).toBe(2);
  expect(coverage["create_transfers: overflows_debits_posted"]).toBe(1);
  expect(coverage["edge: a side of an account holds 2^128 − 1"]).toBeGreaterThan(0);
});

test("a seed counts messages, steps of repair and what logs say, and the next one begins anew", () => {
  const run = (replicas: number) => {
    const overrides = { without: [], replicas, standbys: 0, calm: true };
    return runSeed(3n, { overrides, canary: undefined, twice: false });
  };
  const { coverage, failure } = run(3);
  expect(failure).toBeNull();
  expect(coverage["message: prepareOk from replicas"]).toBeGreaterThan(0);
  expect(coverage["message: reply to clients"]).toBeGreaterThan(0);
  expect(coverage["journal of one of several: empty"]).toBeGreaterThan(0);
  expect(coverage["Backup.onNext: yes"]).toBeGreaterThan(0);
  const alone = run(1).coverage;
  expect(alone["message: request from clients"]).toBeGreaterThan(0);
  expect(alone["message: prepareOk from replicas"]).toBe(0);
});
