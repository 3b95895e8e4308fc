/**
 * A cluster of three on real sockets, disks and processes while all of these fail: nothing that was
 * acknowledged is lost, nothing is done twice, all balances are those of the reference ledger, and
 * every replica comes back. PACIOLI_FAULT_MINUTES makes the run longer, PACIOLI_FAULT_SEED repeats the
 * choices of an earlier one, and PACIOLI_FAULT_TLS=1 turns on TLS, which the second short run always uses.
 */
import { afterAll, expect, test } from "vitest";
import { cleanUp } from "../support/processes/server.ts";
import { faultRun } from "./fault-run.ts";

const minutes = Number(process.env["PACIOLI_FAULT_MINUTES"] ?? 0);
const seed = Number(process.env["PACIOLI_FAULT_SEED"] ?? 3);
const tls = process.env["PACIOLI_FAULT_TLS"] === "1";

afterAll(cleanUp);

const short = {
  durationMs: 12_000,
  faultsMin: 4,
  requestsMin: 6,
  roundMs: 6_000,
  sessions: 2,
  officialClients: 1,
  ownClients: 1,
  pauseMs: 80,
  lazyRot: false,
};
const long = {
  durationMs: minutes * 60_000,
  faultsMin: minutes * 18,
  requestsMin: minutes * 20,
  roundMs: 60_000,
  sessions: 4,
  officialClients: 2,
  ownClients: 2,
  pauseMs: 150,
  lazyRot: true,
};

const runs =
  minutes > 0
    ? [{ ...long, seed, tls }]
    : [
        { ...short, seed, tls },
        { ...short, seed: 2, tls: true },
      ];

test.each(runs)(
  "faults lose nothing and repeat nothing (seed $seed, TLS $tls)",
  { timeout: 900_000 + 2 * options(runs) },
  async (options) => {
    const summary = await faultRun(options);
    console.log(`fault run: ${JSON.stringify(summary)}`);
    expect(summary.faultsTotal).toBeGreaterThanOrEqual(options.faultsMin);
    expect(summary.viewChanges).toBeGreaterThan(0);
    expect(summary.acknowledged).toBe(summary.requests);
    expect(summary.official).toBeGreaterThanOrEqual(options.requestsMin);
    expect(summary.own).toBeGreaterThanOrEqual(options.requestsMin);
    if (options.tls) expect(summary.badFrames).toBe(0);
  },
);

function options(list: readonly { readonly durationMs: number }[]): number {
  return list.reduce((sum, { durationMs }) => sum + durationMs, 0);
}
