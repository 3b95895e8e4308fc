/**
 * What a person reads of a seed that failed: deliberate mistakes are planted, and the report must lead to them. Which
 * seed finds a mistake may change; what is said of it may not.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { inspectFile } from "../../src/tools/inspect/inspect.ts";
import { runRecordedSeed } from "../support/recorded-seed.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { recordingTerminal } from "../support/terminal.ts";
import { expiresLate } from "./canaries/ledger.ts";
import { loseRepeatedReply } from "./canaries/sessions.ts";
import { type DriverOptions, drive } from "./driver.ts";
import { runSeed } from "./seed-run.ts";
import { wrongRowWithout as without, wrongRow } from "./seeds/situations.ts";
import type { Summary } from "./totals.ts";

const folder = mkdtempSync(join(tmpdir(), "pacioli-failures-"));
afterAll(() => rmSync(folder, { recursive: true }));

interface Printed {
  readonly code: number;
  readonly out: string;
  readonly error: string;
}

async function simulate(seed: bigint, options: Partial<DriverOptions>): Promise<Printed> {
  const { terminal, printed } = recordingTerminal();
  const code = await drive(
    {
      seed,
      seeds: 1,
      firstSeed: undefined,
      minutes: undefined,
      replicas: 1,
      without: [],
      canary: undefined,
      canaries: false,
      checksum: undefined,
      json: false,
      addTo: undefined,
      twice: false,
      jobs: 1,
      log: false,
      trace: undefined,
      command: "simulate",
      ...options,
    },
    terminal,
  );
  return { code, ...printed };
}

test("a wrong answer: which row and field, what became of its op, and what had been done", async () => {
  const canary = "wall-clock-expiry";
  const { seed } = await runRecordedSeed("wrong-row-from-primary");
  const { code, out, error } = await simulate(seed, { canary, without });
  expect(code).toBe(1);
  expect(error).toMatch(wrongRow);
  const [, op] = /op (\d+): the answer/.exec(error)!;
  expect(error).toMatch(new RegExp(`^What became of .*\\bop ${op}\\b.*:$`, "m"));
  expect(error).toMatch(new RegExp(`execute +op ${op} [a-z_]+ `));
  expect(error).toMatch(new RegExp(`reply c\\d+ [0-9a-f]{8}/\\d+ [a-z_]+ op ${op} `));
  expect(error).toMatch(/^r0 +primary +\d+ +\d+/m);
  expect(error).toContain(
    `simulate --seed=${seed} --replicas=1 --without=${without.join(",")} --canary=${canary} --log\n`,
  );
  expect(error).not.toMatch(/ping/);
  expect(out).toMatch(/^operations committed +[1-9]/m);
  expect(out).toMatch(/^restarts +[1-9]/m);
});

test("a single seed runs in the kind of seed that the search for its canary uses", async () => {
  const { name: canary, overrides, replicasMin: replicas } = expiresLate;
  const searched = runSeed(1n, { overrides: { ...overrides, replicas }, canary, twice: false });
  const { out, error } = await simulate(1n, { canary, replicas: undefined });
  expect(out + error).toContain(searched.failure?.message ?? searched.result!.digest);
});

nightlyTest("a request without an answer: whose it is and what it asks for", async () => {
  const canary = "lose-repeated-reply";
  const reason = loseRepeatedReply.objection!;
  const { seed } = await runRecordedSeed(canary);
  const { error, out } = await simulate(seed, { canary, json: true });
  expect(error).toMatch(reason);
  const [request] = /[0-9a-f]{8}\/\d+/.exec(reason.exec(error)![0])!;
  expect(error).toMatch(new RegExp(`send +${request} [a-z_]+`));
  expect(error).toMatch(new RegExp(`send again +${request} [a-z_]+`));
  const summary = JSON.parse(out) as Summary;
  const [failure] = summary.failures;
  expect(summary.operationsCommitted).toBeGreaterThan(0);
  expect(summary.requestsAnswered).toBeGreaterThan(0);
  expect(failure).toMatchObject({
    seed: String(seed),
    operationsCommitted: summary.operationsCommitted,
    faultsInjected: summary.faultsInjected,
  });
});

nightlyTest(
  "checkpoints that differ: the first block, and what is in it on both replicas",
  async () => {
    const canary = "other-filters";
    const { seed } = await runRecordedSeed(canary);
    const { error } = await simulate(seed, { canary, replicas: 2 });
    expect(error).toMatch(
      /^The checkpoints: grid block \d+ \(.* run filters .*\): byte \d+ is \d+ on [rs]\d, \d+ on [rs]\d$/m,
    );
  },
);

nightlyTest("an assertion of the code: in which replica, and where", async () => {
  const canary = "merge-past-border";
  const { seed } = await runRecordedSeed(canary);
  const { error } = await simulate(seed, { canary });
  expect(error).toMatch(
    /^seed \d+ failed: r0: [a-z ]+ \(after [\d.]+ simulated seconds\)\n.*\n +at /m,
  );
  expect(error).toMatch(/^The last moments, heartbeats left out, of replica 0:\n.* r0 /m);
});

test("the disks of a seed that failed are data files, each at its replica's checkpoint", async () => {
  const canary = "wall-clock-expiry";
  const { seed } = await runRecordedSeed("wrong-row-from-primary");
  const saveDisks = join(folder, "disks");
  const { error } = await simulate(seed, { canary, without, saveDisks });
  const path = join(saveDisks, "r0.pacioli");
  expect(error).toContain(`pacioli inspect ${path}`);
  const [, checkpoint] = /^r0 +primary +\d+ +\d+ +\d+ +\d+ +(\d+)/m.exec(error)!;
  const summary = await inspectFile("summary", path, () => {});
  expect(summary.text).toMatch(new RegExp(`^checkpoint +op ${checkpoint},`, "m"));
  const { text } = await inspectFile("integrity", path, () => {});
  expect(text).toContain("everything is intact");
  const again = await simulate(seed, { canary, without, saveDisks });
  expect(again).toMatchObject({ code: 1, out: "" });
  expect(again.error).toContain("it has files in it; name a new folder");
});

test.each(firstInCi(1, ["html", "trace"]))(
  "--%s replaces its own output, but no other file",
  async (option) => {
    const path = join(folder, option);
    const options = { [option]: path, cuts: { ops: 3 } };
    expect((await simulate(1n, options)).code).toBe(0);
    const first = readFileSync(path);
    expect((await simulate(2n, options)).code).toBe(0);
    expect(readFileSync(path).equals(first)).toBe(false);

    writeFileSync(path, "somebody's books");
    const { code, error } = await simulate(1n, options);
    expect(code).toBe(1);
    expect(error).toContain("it holds other data; remove it or give another name");
    expect(readFileSync(path, "utf8")).toBe("somebody's books");
  },
);

nightlyTest("a message that a checker stops is in the report", async () => {
  const canary = "ack-in-flight";
  const { seed } = await runRecordedSeed(canary);
  const { error } = await simulate(seed, { canary, replicas: 3 });
  expect(error).toMatch(/ r\d +wrongly sends +prepare_ok op \d+, view \d+/);
});

nightlyTest("a fault number that the seed does not have is pointed out", async () => {
  const cuts = { faults: { numbers: [1, 9999], kinds: [] } };
  const { error } = await simulate(1n, { cuts });
  expect(error).toMatch(/^pacioli: this seed has only \d+ faults, so --faults ignores 9999\.$/m);
});
