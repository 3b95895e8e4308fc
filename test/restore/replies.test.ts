/** A restored cluster has every reply that a client may ask for again, or it ends the sessions. */
import { renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { sectorSize } from "../../src/core/limits.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { newClient } from "../consensus/copies.ts";
import { begin, headOf, wait } from "../consensus/schedules.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { openSuperblock } from "../wal/harness.ts";
import { expectRestored, stopAll } from "./restored-cluster.ts";
import { restore } from "./restoring.ts";
import { load, save } from "./saved-files.ts";

afterAll(cleanUp);

/** The first of two files, or both, lost the stored replies. An idle client's reply is not in the log after the checkpoint. */
function withoutReplies(hasIdleClient: boolean, count = 1) {
  const [cluster, primary, one, two] = begin();
  if (hasIdleClient) newClient(cluster);
  const { op } = primary.replica;
  while (primary.parts!.superblock.checkpointOp <= op) cluster.ask();
  wait(cluster, 1.5);
  const head = headOf(primary);
  stopAll(cluster);
  const layout = new DataFileLayout(one.format);
  for (let slot = 0; slot < layout.clientsMax; slot += 1) {
    for (const { io } of [one, two].slice(0, count))
      io.poke(layout.replyAt(slot), new Uint8Array(sectorSize).fill(0xa5));
  }
  // Among equals, the first name is taken.
  const folder = temporaryFolder();
  const [damaged, intact] = [join(folder, "a"), join(folder, "b")];
  renameSync(save(one), damaged);
  renameSync(save(two), intact);
  const sessionsEndedOp = async (sources: readonly string[]): Promise<number> => {
    load(one, (await restore(sources, 3)).files[0]!);
    return openSuperblock(one.io).sessionsEndedOp;
  };
  return { cluster, head, damaged, intact, sessionsEndedOp };
}

test("a file that lacks a needed reply is passed over", async () => {
  const { cluster, head, damaged, intact, sessionsEndedOp } = withoutReplies(true);
  const said = await expectRestored(cluster, [damaged, intact], head);
  expect(said).toContain(`'${damaged}' lacks a reply`);
  expect(await sessionsEndedOp([damaged, intact])).toBe(0);
});

test("without another file, the sessions end", async () => {
  const { cluster, head, damaged, sessionsEndedOp } = withoutReplies(true);
  await expectRestored(cluster, [damaged], head);
  expect(await sessionsEndedOp([damaged])).toBe(head.op);
});

test("a resize needs no reply, because it ends the sessions anyway", async () => {
  const { damaged, intact: other } = withoutReplies(true, 2);
  const { status, stdout, stderr } = await restore([damaged, other], 2, ["--replica-count=2"]);
  expect([status, stderr]).toEqual([0, ""]);
  expect(stdout).toContain("is included");
});

test("a reply that the log replaces is not needed", async () => {
  const { damaged, sessionsEndedOp } = withoutReplies(false);
  expect(await sessionsEndedOp([damaged])).toBe(0);
});
