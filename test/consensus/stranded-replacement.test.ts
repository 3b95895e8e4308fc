// @module-tag quick
/**
 * A replica without a vote cannot make its peers follow it to another view. So it must not go ahead of them on their
 * votes, which they may withdraw before they hear each other's. Found by seed 685 of `simulate --mixed`.
 */
import { expect, test } from "vitest";
import { headerSize } from "../../src/core/limits.ts";
import { Command } from "../../src/wire/header.ts";
import { writeExitView } from "../../src/wire/replica-messages.ts";
import { frameOf } from "../wire/bytes.ts";
import { Cluster, fromReplica } from "./cluster.ts";

test("a replacement that hears a quorum of withdrawn votes still regains its own", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  const replacement = cluster.nodes.find((node) => node !== cluster.primary)!;
  replacement.stop();
  replacement.makeFile(true);
  // Without prepares it follows the view, but cannot finish its recovery.
  cluster.lost.add(Command.prepare);
  replacement.start();
  expect(cluster.until(() => replacement.opened && replacement.replica.isNormalFollower)).toBe(
    true,
  );
  const { superblock } = replacement.parts!;
  expect(superblock.recovering).toBe(true);

  const { view } = replacement.replica;
  for (const { index, format } of cluster.nodes.filter((node) => node !== replacement)) {
    const { bytes, words } = frameOf(headerSize);
    writeExitView(bytes, words, format.cluster, view, index);
    replacement.receive(bytes, fromReplica);
  }
  cluster.lost.clear();
  expect(cluster.until(() => !superblock.recovering && cluster.level([0, 1, 2]))).toBe(true);
});
