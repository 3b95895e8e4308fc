/** A replica whose clock is years off has no cluster time. It must neither get nor keep the primary's role. */
import { describe, expect, test } from "vitest";
import type { Time } from "../../src/io/io.ts";
import { type Cluster, type Node, thisRelease } from "./cluster.ts";
import { begin, reach, said, wait } from "./schedules.ts";
import { slowDisk, viewsOf, writeFor } from "./sick.ts";

const yearNs = 365n * 86_400_000_000_000n;

/** Restarts a follower with a wall clock that is off by the returned `ns`, which a test may change. */
function startWithClock(cluster: Cluster, node: Node, years: number): { ns: bigint } {
  const offset = { ns: BigInt(years) * yearNs };
  const time: Time = {
    monotonicMs: () => cluster.time.monotonicMs(),
    monotonicNs: (target, at) => cluster.time.monotonicNs(target, at),
    wallNs: (target, at) =>
      target.set(new Uint32Array(BigUint64Array.of(cluster.time.now + offset.ns).buffer), at),
  };
  node.release = {
    ...thisRelease,
    composeReplica: (options) => thisRelease.composeReplica({ ...options, time }),
  };
  node.restart();
  wait(cluster, 3);
  expect([node.replica.isNormalFollower, node.replica.clock.synchronized]).toEqual([true, false]);
  return offset;
}

describe.each([-3, 30])("a replica whose clock is off by %i years", (years) => {
  test("is passed over by a handover, and refused as a chosen successor", () => {
    const [cluster, primary, wrong, last] = begin();
    startWithClock(cluster, wrong, years);
    expect(primary.replica.handover.begin(wrong.index)).toBe(false);
    expect(primary.replica.handover.begin(-1, true)).toBe(true);
    reach(cluster, () => cluster.primary === last, 0.1);
  });

  test("gives way after an election, and no op gets its time", () => {
    const [cluster, primary, wrong] = begin();
    startWithClock(cluster, wrong, years);
    primary.stop();
    reach(cluster, () => cluster.primary === wrong);
    primary.start();
    expect(writeFor(cluster, 1)).toBeLessThan(2500);
    expect(said(wrong, "cannot agree on the time")).toBe(true);
    const [timestamp] = new BigUint64Array(cluster.primary!.replica.lastTimestamp.slice().buffer);
    expect(Math.abs(Number(timestamp! - cluster.time.now))).toBeLessThan(1e9);
    const views = viewsOf(cluster);
    wait(cluster, 15);
    expect(viewsOf(cluster)).toEqual(views);
  });
});

test("a slow primary does not give way to followers without cluster time", () => {
  const [cluster, primary, wrong, last] = begin();
  startWithClock(cluster, wrong, -3);
  startWithClock(cluster, last, 3);
  const views = viewsOf(cluster);
  slowDisk(cluster, primary, 500);
  writeFor(cluster, 8);
  expect(viewsOf(cluster)).toEqual(views);
});

test("a replica finds the cluster's time soon after its clock is corrected", () => {
  const [cluster, primary, wrong] = begin();
  startWithClock(cluster, wrong, -3).ns = 0n;
  reach(cluster, () => wrong.replica.clock.synchronized, 3);
  wait(cluster, 0.3);
  expect(primary.replica.handover.begin(wrong.index)).toBe(true);
});
