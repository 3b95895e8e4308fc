/**
 * Rolling upgrades from each release and back, in processes under load (upgrade-run.ts). One round has two upgrades,
 * a return and a raise. CI runs one from the last release, and each night one each from 9fd79128, 6217dd75 and
 * 0514db22. While the last release has today's level, its round has no raise, so run the one before it in CI too.
 *
 * The whole sweep adds one each from c05a9a5 and 29dae8f3, and two from early 0.1.0, one with a standby. In CI,
 * first-release.test.ts and levels.test.ts in test/consensus/ cover those cases without processes.
 * test/interop/client-releases.test.ts raises a cluster of c05a9a5, and each night
 * test/releases/book-upgrade.test.ts one of 29dae8f3. upgrade-steps.test.ts and upgrade-hosts.test.ts add a
 * gateway, feeds and a backup.
 *
 * PACIOLI_UPGRADE_ROUNDS=N runs N rounds with more clients and kills, and prints the pauses that the clients saw.
 * PACIOLI_UPGRADE_SEED is the seed of the first.
 */
import { afterAll, expect, test } from "vitest";
import { formatMilliseconds, formatTable } from "../../src/formats/terminal/output.ts";
import { lastRelease, type Release, releasedMain } from "../releases/released.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest, releaseTest, sized, sweep } from "../support/sweeps.ts";
import { type Pause, type UpgradeSummary, upgradeRun } from "./upgrade-run.ts";

const rounds = Number(process.env["PACIOLI_UPGRADE_ROUNDS"] ?? 0);
const firstSeed = Number(process.env["PACIOLI_UPGRADE_SEED"] ?? (rounds > 0 ? 1 : sized(2, 1)));

afterAll(cleanUp);

const firstReleaseRounds = rounds || sized(0, 2);
if (firstReleaseRounds > 0) {
  test(
    "a cluster upgrades, returns, upgrades and raises its level without losing anything",
    { ...sweep, timeout: 900_000 + rounds * 60_000 },
    upgradeFirstRelease,
  );
}

async function upgradeFirstRelease(): Promise<void> {
  const oldMain = releasedMain("feb387d");
  const measures = rounds > 0;
  const summaries: UpgradeSummary[] = [];
  for (let seed = firstSeed; seed < firstSeed + firstReleaseRounds; seed += 1) {
    const summary = await upgradeRun({
      release: "feb387d",
      oldMain,
      seed,
      standby: seed % 4 === 1,
      measures,
    });
    expect(summary.expired).toBeGreaterThan(0);
    expect(summary.checkpointsCompared).toBeGreaterThanOrEqual(6);
    summaries.push(summary);
    if (measures) console.log(`seed ${seed}: ${summary.seconds} s`);
  }
  if (measures) console.log(report(summaries));
}

releaseTest(
  "a cluster of c05a9a5 upgrades, returns and raises its level without losing anything",
  () => upgradeOnce("c05a9a5"),
);

releaseTest(
  "a cluster of 29dae8f3 upgrades, returns and raises its level without losing anything",
  () => upgradeOnce("29dae8f3"),
);

nightlyTest(
  "a cluster of 0514db22 upgrades, returns and raises its level without losing anything",
  () => upgradeOnce("0514db22"),
);

nightlyTest(
  "a cluster of 6217dd75 upgrades, returns and raises its level without losing anything",
  () => upgradeOnce("6217dd75"),
);

nightlyTest(
  "a cluster of 9fd79128 upgrades, returns and raises its level without losing anything",
  () => upgradeOnce("9fd79128"),
);

test("a cluster of the last release upgrades, returns and raises its level without losing anything", () =>
  upgradeOnce(lastRelease));

async function upgradeOnce(release: Release): Promise<void> {
  const oldMain = releasedMain(release);
  const summary = await upgradeRun({
    release,
    oldMain,
    seed: firstSeed,
    standby: false,
    measures: false,
  });
  expect(summary.checkpointsCompared).toBeGreaterThanOrEqual(4);
}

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
