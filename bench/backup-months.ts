/**
 * What a backup costs after months of a trickle: a transfer every five seconds, and a base every six hours.
 *
 * A ledger books those days under a faster clock. Its last hours get a file per interval, which the real `backup --follow`
 * joins and removes. The wait between these steps is skipped, except for the newest joined file. To save time, earlier
 * hours are written as joined files at once, with six transfers in each op.
 *
 * Usage: node scripts/bench.mjs backup-months [--days=30] [--hours=3] [--seconds=60] [--folder=PATH]
 *   --hours=N      that are not joined yet, at least 3; 720 gives the folder that 0.4.0 leaves
 *   --seconds=N    for which the joined folder is followed
 *   --folder=PATH  where the backup goes; default: TMPDIR, as the data file; TMPDIR=/dev/shm is much quicker
 */
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { backupDefaults } from "../src/backup/defaults.ts";
import { parseSegmentName } from "../src/backup/names.ts";
import { createClient } from "../src/client/index.ts";
import { recorderLink } from "../src/embedded/backup.ts";
import { backupAccess } from "../src/embedded/engine.ts";
import { openLedger } from "../src/embedded/index.ts";
import { Follower, filesOf, recorderOf } from "../test/backup/backups.ts";
import { age, hourMs, splitLog, withClock } from "../test/backup/trickle.ts";
import { makeAccount, makeTransfer } from "../test/reference/make.ts";
import {
  cleanUp,
  freshDataFile,
  pacioli,
  ServerProcess,
  temporaryFolder,
} from "../test/support/processes/server.ts";

const { values } = parseArgs({
  options: {
    days: { type: "string", default: "30" },
    hours: { type: "string", default: "3" },
    seconds: { type: "string", default: "60" },
    folder: { type: "string" },
  },
});
const { intervalMs, baseEveryMs } = backupDefaults;
const folder = join(temporaryFolder(values.folder), "backup");
let lastId = 0n;
const nextTransfer = () => makeTransfer(++lastId, 1n, 2n, 1n);
const secondsSince = (startMs: number): string => ((performance.now() - startMs) / 1000).toFixed(2);

async function bookTrickle(path: string): Promise<void> {
  const endMs = Date.now();
  const splitMs = endMs - Number(values.hours) * hourMs;
  const clock = { ms: endMs - Number(values.days) * 24 * hourMs };
  await withClock(clock, async () => {
    const ledger = await openLedger(path);
    const { links } = recorderLink(backupAccess.get(ledger)!);
    const backUp = () =>
      recorderOf(folder, links, { baseEveryMs: 0, scrubBytesPerSecond: 0 }).recorder.run();
    await ledger.createAccounts([makeAccount(1n), makeAccount(2n)]);
    while (clock.ms < endMs) {
      if ((endMs - clock.ms) % baseEveryMs === 0) await backUp();
      const length = clock.ms < splitMs ? 6 : 1;
      await ledger.createTransfers(Array.from({ length }, nextTransfer));
      clock.ms += length * intervalMs;
    }
    await backUp();
    await ledger.close();
  });
  await splitLog(folder, splitMs);
}

function printStatus(state: string): void {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  const startMs = performance.now();
  const { status, stdout, stderr } = pacioli(["backup", "status", folder]);
  if (status !== 0 || stdout.includes("GAP")) throw new Error(stdout + stderr);
  console.log(
    `${state}: ${files.length} files; status takes ${secondsSince(startMs)} s\n${stdout}`,
  );
}

async function follow(port: number, what: string, during: (follower: Follower) => Promise<void>) {
  const startMs = performance.now();
  const follower = new Follower(folder, [`--addresses=${port}`, `--keep=${values.days}d`]);
  await during(follower);
  const read = (name: string) => readFileSync(`/proc/${follower.child.pid}/${name}`, "utf8");
  const mebibytes = Math.round(Number(/VmHWM:\s*(\d+)/.exec(read("status"))![1]) / 1024);
  const [user, system] = read("stat").split(" ").slice(13, 15).map(Number);
  console.log(
    `${what}: ${secondsSince(startMs)} s, ${(user! + system!) / 100} s of processor, at most ${mebibytes} MiB`,
  );
  await follower.stop();
  console.log(follower.log);
}

const untilLogged = (line: RegExp) => async (follower: Follower) => {
  while (!line.test(follower.log)) {
    if (follower.child.exitCode !== null) throw new Error(follower.log);
    await sleep(100);
  }
};

function isJoined(path: string): boolean {
  const { first, op } = parseSegmentName(relative(folder, path))!;
  return first < op;
}

try {
  const path = freshDataFile({ development: false });
  await bookTrickle(path);
  printStatus("not joined");
  const { port } = await ServerProcess.start(path);
  await follow(port, "joining", untilLogged(/joined \d+ files/));
  age(filesOf(folder, "log").filter(isJoined).slice(0, -1));
  await follow(port, "removing the parts", untilLogged(/were joined/));
  await follow(port, "following", async () => {
    const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
    for (let second = 0; second < Number(values.seconds); second += 1) {
      await client.createTransfers([nextTransfer()]);
      await sleep(1000);
    }
    client.destroy();
  });
  printStatus("joined");
} finally {
  await cleanUp();
}
