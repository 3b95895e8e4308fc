// @module-tag quick
/** A replica that has lost both the prepare and the header of its last op must not deny that op. */
import { expect, test } from "vitest";
import { Status } from "../../src/consensus/replica-state.ts";
import { headerSize } from "../../src/core/limits.ts";
import { DataFileLayout, headersPerSector } from "../../src/wal/data-file.ts";
import { Cluster, type Node } from "./cluster.ts";

test("a replica whose journal may hide its head waits for a primary, so an answered op survives", () => {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  const primary = cluster.primary!;
  const [damaged, behind] = cluster.nodes.filter((node) => node !== primary) as [Node, Node];
  behind.stop();
  cluster.ask();
  const { op } = primary.replica;
  const checksum = primary.replica.headChecksum.slice();
  primary.stop();
  damaged.stop();
  const layout = new DataFileLayout(damaged.format);
  const slot = op % layout.slotCount;
  const noise = new Uint8Array(headerSize).fill(0xa5);
  damaged.io.poke(layout.prepareAt(slot), noise);
  damaged.io.poke(layout.headerSectorAt(slot) + (slot % headersPerSector) * headerSize, noise);

  // These two are a quorum, and neither knows of the op.
  damaged.start();
  behind.start();
  expect(cluster.until(() => cluster.primary !== null, 10)).toBe(false);
  expect(damaged.replica.status).toBe(Status.recoveringHead);

  primary.start();
  expect(cluster.until(() => cluster.level([0, 1, 2]) && damaged.replica.commitMin >= op)).toBe(
    true,
  );
  for (const { replica } of cluster.nodes)
    expect(replica.journal.hasPrepareOf(op, checksum, 0)).toBe(true);
});
