/** `restore` joins the journals of several files, keeps only ops of the log, and claims no more than it can prove. */
import { afterAll, expect, test } from "vitest";
import { headerWords } from "../../src/core/limits.ts";
import { headerOp } from "../../src/wal/headers.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { Command } from "../../src/wire/header.ts";
import { fromReplica, type Node } from "../consensus/cluster.ts";
import { newClient } from "../consensus/copies.ts";
import {
  begin,
  commandOf,
  damage,
  headOf,
  opOf,
  placeOf,
  reach,
  wait,
} from "../consensus/schedules.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { openSuperblock } from "../wal/harness.ts";
import { expectRestored, stopAll } from "./restored-cluster.ts";
import { restore } from "./restoring.ts";
import { save } from "./saved-files.ts";

afterAll(cleanUp);

const { word } = superblockLayout;
const complete = "every op that was acknowledged";
/** The first checkpoint is at op 20. */
const roomy = { format: { slotCount: 64, checkpointInterval: 20, barOps: 4 } };

const isPrepare = (bytes: Uint8Array, op: number): boolean =>
  commandOf(bytes) === Command.prepare && opOf(bytes) === op;

function rewrite({ io }: Node, change: (words: Uint32Array) => void): void {
  openSuperblock(io).rewrite(change, () => {});
  io.run();
}

test("a syncing replica's journal continues the checkpoint of one that lags", async () => {
  // The op that it misses must precede the first checkpoint.
  const [cluster, primary, syncing, away] = begin(3, roomy);
  const missed = primary.replica.op + 1;
  cluster.loses = (_, to, bytes) =>
    to === syncing.index && (commandOf(bytes) === Command.block || isPrepare(bytes, missed));
  cluster.ask();
  reach(cluster, () => cluster.level([away.index]));
  // The third replica gets no more ops, but shows that it is ahead.
  const withholds = cluster.loses;
  cluster.loses = (from, to, bytes) =>
    withholds(from, to, bytes) || (to === away.index && commandOf(bytes) === Command.prepare);
  while (primary.parts!.superblock.checkpointOp <= missed) cluster.ask();
  expect(cluster.until(() => syncing.parts!.superblock.syncOpMax > 0)).toBe(true);
  const head = headOf(primary);
  stopAll(cluster);
  const sources = [save(syncing), save(away)];
  const said = await expectRestored(cluster, sources, head);
  expect(said).toContain(`taking '${sources[1]}'`);
  expect(said).toContain(`ops ${missed + 1} to ${head.op} from the journal of '${sources[0]}'`);
  expect(said).toContain("acknowledged ops may be missing");
});

/** One replica stops at op 18. The others go on until the log is `length` ops past its checkpoint. */
function farBehind(length: number) {
  const [cluster, primary, syncing, away] = begin();
  while (primary.replica.op < 18) cluster.ask();
  wait(cluster, 0.3);
  const [awayHead, { checkpointOp }] = [headOf(away), away.parts!.superblock];
  away.stop();
  while (primary.replica.op < checkpointOp + length) cluster.ask();
  const head = headOf(primary);
  stopAll(cluster);
  rewrite(syncing, (words) => {
    words[word.syncOpMax] = head.op;
  });
  return { cluster, syncing, away, head, awayHead };
}

// A journal has 32 slots.
nightlyTest.each([32, 33])("a joined log may have %i ops after the checkpoint", async (length) => {
  const { cluster, syncing, away, head } = farBehind(length);
  await expectRestored(cluster, [save(syncing), save(away)], head);
});

test("a gap between two journals costs the later ops only with --damaged", async () => {
  const { cluster, syncing, away, awayHead } = farBehind(30);
  damage(syncing, awayHead.op + 1, "prepare");
  const sources = [save(syncing), save(away)];
  expect((await restore(sources, 3)).stderr).toContain(`--damaged to go back to op ${awayHead.op}`);
  const said = await expectRestored(cluster, sources, awayHead, ["--damaged"]);
  expect(said).toContain(`the files lack op ${awayHead.op + 1}`);
});

test("prepares below an incomplete checkpoint count up to a gap between them and it", async () => {
  const { syncing, away, awayHead } = farBehind(30);
  const last = awayHead.op + 4;
  for (const op of [last + 1, last + 2]) damage(syncing, op, "prepare", "header");
  const sources = [save(syncing), save(away)];
  const { stdout, stderr } = await restore(sources, 3, ["--dry-run", "--damaged"]);
  expect(stdout, stderr).toContain(`up to op ${last}; the files lack op ${last + 1}`);
});

test("an op that only a replacement has intact is taken from it", async () => {
  const [cluster, primary, behind, fresh] = begin();
  const missed = primary.replica.op;
  fresh.stop();
  fresh.makeFile(true);
  cluster.loses = (_, to, bytes) => to === fresh.index && isPrepare(bytes, missed);
  fresh.start();
  cluster.until(() => fresh.opened && fresh.replica.isNormalFollower);
  wait(cluster, 0.3);
  cluster.cutBetween(primary.index, behind.index);
  cluster.cutBetween(fresh.index, behind.index);
  newClient(cluster);
  primary.receive(cluster.client.register(), fromReplica);
  wait(cluster, 0.3);
  const head = headOf(primary);
  expect([fresh.replica.op, fresh.parts!.superblock.recovering]).toEqual([missed + 1, true]);
  stopAll(cluster);
  damage(primary, head.op, "prepare");
  const sources = [primary, behind, fresh].map(save);
  const said = await expectRestored(cluster, sources, head);
  expect(said).toContain(`adding op ${head.op} from the journal of '${sources[2]}'`);
  expect(said).toContain(complete);
});

test("damage to unused slots of two files loses nothing, and proves nothing", async () => {
  const [cluster, primary, one, two] = begin();
  const head = headOf(primary);
  stopAll(cluster);
  damage(one, head.op + 3, "prepare", "header sector");
  damage(two, head.op + 20, "prepare", "header");
  const said = await expectRestored(cluster, cluster.nodes.map(save), head);
  expect(said.match(/damage may hide a later op/g)).toHaveLength(2);
  expect(said).toContain("acknowledged ops may be missing");
});

nightlyTest(
  "files that are damaged at different ops repair each other, also for a resize",
  async () => {
    const [cluster, primary, one] = begin(3, roomy);
    cluster.askTimes(10);
    wait(cluster, 0.3);
    const head = headOf(primary);
    stopAll(cluster);
    for (const back of [9, 8, 2]) damage(primary, head.op - back, "prepare", "header");
    for (const back of [7, 6, 0]) damage(one, head.op - back, "prepare");
    const sources = [primary, one].map(save);
    expect(await expectRestored(cluster, sources, head)).toContain(complete);
    const resized = await restore(sources, 1, ["--replica-count=1"]);
    expect(resized.stdout, resized.stderr).toContain(`up to op ${head.op}\n${complete}`);
  },
);

test("a file whose newest op may be hidden is no witness of the log's end", async () => {
  const [cluster, primary, holder, behind] = begin();
  behind.stop();
  cluster.ask();
  const { op } = primary.replica;
  stopAll(cluster);
  damage(holder, op, "prepare", "header sector");
  const sources = [holder, behind].map(save);
  expect((await restore(sources, 3, ["--dry-run"])).stderr).toContain(`has lost op ${op}`);
  const { stdout } = await restore(sources, 3, ["--dry-run", "--damaged"]);
  expect(stdout).toContain("acknowledged ops may be missing");
  const resized = await restore(sources, 1, ["--dry-run", "--damaged", "--replica-count=1"]);
  expect(resized.stderr).toContain("a resize could lose acknowledged ops");
});

test("a slot that looks torn may hide an op that a release before 0.4.0 has acknowledged", async () => {
  const [cluster, primary, holder, behind] = begin(3, roomy);
  behind.stop();
  const op = primary.replica.op + 1;
  const [at, size] = placeOf(holder, op, "header");
  const reserved = holder.io.peek(at, size).slice();
  cluster.ask();
  stopAll(cluster);
  holder.io.poke(at, reserved);
  damage(holder, op, "prepare");
  const sources = [holder, behind].map(save);
  const { stdout, stderr } = await restore(sources, 3, ["--dry-run"]);
  expect(stdout, stderr).toContain("acknowledged ops may be missing");
  const resized = await restore(sources, 1, ["--dry-run", "--replica-count=1"]);
  expect(resized.stderr).toContain("a resize could lose acknowledged ops");
  expect((await restore([...sources, save(primary)], 3, ["--dry-run"])).stdout).toContain(complete);
});

test("an older copy is no witness in the place of its damaged file", async () => {
  const [cluster, primary, holder, behind] = begin(3, roomy);
  holder.stop();
  const older = save(holder);
  holder.start();
  cluster.askTimes(3);
  wait(cluster, 2);
  behind.stop();
  cluster.ask();
  const { op } = primary.replica;
  stopAll(cluster);
  damage(holder, op, "prepare", "header");
  const sources = [save(holder), save(behind), older];
  expect((await restore(sources, 3, ["--dry-run"])).stderr).toContain(`has lost op ${op}`);
  const { stdout } = await restore(sources, 3, ["--dry-run", "--damaged"]);
  expect(stdout).toContain("acknowledged ops may be missing");
  const resized = await restore(sources, 1, ["--dry-run", "--damaged", "--replica-count=1"]);
  expect(resized.stderr).toContain("a resize could lose acknowledged ops");
});

test("discarded ops above a damaged slot do not make a file a witness", async () => {
  const [cluster, first, second] = begin();
  const { op } = first.replica;
  cluster.lost.add(Command.prepare);
  for (let count = 0; count < 4; count += 1) {
    newClient(cluster);
    first.receive(cluster.client.register(), fromReplica);
    cluster.tick();
  }
  first.stop();
  cluster.lost.clear();
  expect(cluster.until(() => cluster.primary === second)).toBe(true);
  first.start();
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  stopAll(cluster);
  damage(first, op + 3, "prepare", "header");
  const { stdout, stderr } = await restore([first, second].map(save), 3, ["--dry-run"]);
  expect(stdout, stderr).toContain("acknowledged ops may be missing");
});

/** A primary prepares an op alone. It later joins the view that has replaced that op, but repairs nothing. */
function deposed(laterOps: number) {
  const [cluster, first, second] = begin(3, roomy);
  const kept = headOf(first);
  cluster.lost.add(Command.prepare);
  newClient(cluster);
  first.receive(cluster.client.register(), fromReplica);
  wait(cluster, 0.05);
  const discarded = first.replica.journal.headerAt(kept.op + 1);
  const header = first.replica.journal.headers.slice(discarded, discarded + headerWords);
  first.stop();
  const before = save(first);
  cluster.lost.clear();
  newClient(cluster);
  cluster.askTimes(laterOps);
  cluster.lost.add(Command.prepare).add(Command.headers);
  first.start();
  const { view } = second.replica;
  expect(cluster.until(() => first.parts!.superblock.logView === view)).toBe(true);
  const head = headOf(second);
  stopAll(cluster);
  return { cluster, first, second, before, kept, header, head };
}

nightlyTest("an op below a gap that a view may have discarded is left out", async () => {
  const { cluster, first, second, before, kept, head } = deposed(14);
  const survivor = save(first);
  const leftOut = `a later view may have discarded op ${kept.op + 1}, so it is left out`;
  expect(await expectRestored(cluster, [survivor], kept, ["--damaged"])).toContain(leftOut);
  // An older log does not vouch for it.
  expect((await restore([survivor, before], 3, ["--dry-run"])).stdout).toContain(leftOut);
  // The true op takes its place, although the other file cannot supply the first.
  damage(second, 1, "prepare");
  damage(second, 2, "prepare");
  expect(await expectRestored(cluster, [survivor, save(second)], head)).toContain(complete);
});

test("a discarded op that release 0.3.0 has recorded among committed ones is left out", async () => {
  const { cluster, first, kept, header } = deposed(6);
  rewrite(first, (words) => {
    // Only the head is known of the new log.
    expect(headerOp(words, word.viewHeaders)).toBeGreaterThan(kept.op + 3);
    words.set(header, word.viewHeaders + headerWords);
    words[word.viewHeaderCount] = 2;
  });
  await expectRestored(cluster, [save(first)], kept);
});

test("ops below a gap stay if a later op of their view proves them", async () => {
  const [cluster, first, second] = begin(3, roomy);
  const kept = headOf(first);
  cluster.askTimes(3);
  first.stop();
  cluster.askTimes(12);
  second.restart();
  cluster.ask();
  stopAll(cluster);
  for (const op of [kept.op + 1, kept.op + 2]) damage(second, op, "prepare", "header");
  expect(openSuperblock(second.io).checkpointOp).toBe(0);
  const { stdout, stderr } = await restore([save(second)], 3, ["--dry-run", "--damaged"]);
  expect(stdout, stderr).toContain(`up to op ${kept.op}; the copy lacks op ${kept.op + 1}`);
});
