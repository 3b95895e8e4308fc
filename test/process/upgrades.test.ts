/**
 * Rolling upgrades from the last release and back, in processes under load (upgrade-run.ts). One round has two upgrades,
 * a return and a raise. CI runs one round, and the whole sweep adds one with a standby. upgrade-steps.test.ts and
 * upgrade-hosts.test.ts add a gateway, feeds and a backup.
 *
 * PACIOLI_UPGRADE_ROUNDS=N runs N rounds with more clients and kills, and prints the pauses that the clients saw.
 * PACIOLI_UPGRADE_SEED is the seed of the first.
 */
import { afterAll, expect, test } from "vitest";
import { formatMilliseconds, formatTable } from "../../src/formats/terminal/output.ts";
import { cleanUp } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { type Pause, type UpgradeSummary, upgradeRun } from "./upgrade-run.ts";

const rounds = Number(process.env["PACIOLI_UPGRADE_ROUNDS"] ?? 0);
const firstSeed = Number(process.env["PACIOLI_UPGRADE_SEED"] ?? (rounds > 0 ? 1 : sized(2, 1)));

afterAll(cleanUp);

test("a cluster of the last release upgrades, returns and raises its level without losing anything", {
  ...sweep,
  timeout: 900_000 + rounds * 60_000,
}, async () => {
  const measures = rounds > 0;
  const summaries: UpgradeSummary[] = [];
  for (let seed = firstSeed; seed < firstSeed + (rounds || sized(1, 2)); seed += 1) {
    const summary = await upgradeRun({ seed, standby: seed % 4 === 1, measures });
    expect(summary.expired).toBeGreaterThan(0);
    expect(summary.checkpointsCompared).toBeGreaterThanOrEqual(4);
    summaries.push(summary);
    if (measures) console.log(`seed ${seed}: ${summary.seconds} s`);
  }
  if (measures) console.log(report(summaries));
});

function report(summaries: readonly UpgradeSummary[]): string {
  const total = (name: Exclude<keyof UpgradeSummary, "pauses">): number =>
    summaries.reduce((sum, summary) => sum + summary[name], 0);
  const pauses = summaries.flatMap((summary) => summary.pauses);
  const events = [...new Set(pauses.map(({ event }) => event))].sort();
  const rows = events.map((event) => pauseRow(pauses.filter((pause) => pause.event === event)));
  const head = ["event", "times", "retry after 50 ms", "pacioli/client", "official client"];
  return (
    `${2 * rounds} rolling upgrades, ${rounds} returns, ${rounds} raises, ${total("kills")} kills; ` +
    `${total("requests")} requests, ${total("expired")} expiries and ` +
    `${total("checkpointsCompared")} checkpoints compared\n` +
    `The longest wait of a request during each event (median / maximum):\n${formatTable(head, rows)}`
  );
}

function pauseRow(pauses: readonly Pause[]): string[] {
  const cells = (["session", "own", "official"] as const).map((kind) => {
    const sorted = pauses.map(({ waitMs }) => waitMs[kind]).sort((a, b) => a - b);
    return [sorted[sorted.length >> 1]!, sorted.at(-1)!].map(formatMilliseconds).join(" / ");
  });
  return [pauses[0]!.event, `${pauses.length}`, ...cells];
}
