/** Running replicas find and repair damage to the fixed zones of their files, and keep every op meanwhile. */
import { describe, expect, test } from "vitest";
import { sectorSize } from "../../src/core/limits.ts";
import { DataFileLayout, superblockCopySpacing } from "../../src/wal/data-file.ts";
import { Command } from "../../src/wire/header.ts";
import { Cluster, type Node } from "./cluster.ts";
import {
  acknowledged,
  begin,
  damage,
  expectKept,
  headOf,
  holds,
  otherClient,
  placeOf,
  reach,
  said,
  wait,
} from "./schedules.ts";

const nothing = { superblock: 0, headers: 0, prepares: 0, replies: 0 };
const found = ({ replica }: Node) => replica.counters.scrub;
const ageOf = (node: Node) => node.parts!.scrubSchedule.ageSeconds;
const noise = new Uint8Array(sectorSize).fill(0xa5);

/** Gives another client a stored reply that is in a durable checkpoint. */
function storeReply(cluster: Cluster) {
  const { client, send } = otherClient(cluster);
  send(cluster.primary!);
  cluster.askTimes(11);
  const slot = cluster.primary!.parts!.sessions.find(Uint32Array.of(client.id, 0, 0, 0), 0);
  return { replyAt: new DataFileLayout(cluster.primary!.format).replyAt(slot), send };
}

/** Holds the next read at this offset. The returned function ends it, with the noise of a write in progress. */
function holdRead(cluster: Cluster, { io }: Node, offset: number): () => void {
  const read = io.read.bind(io);
  let end: (() => void) | null = null;
  io.read = (completion, file, buffer, bufferAt, length, fileAt) => {
    if (fileAt !== offset || end !== null) {
      read(completion, file, buffer, bufferAt, length, fileAt);
      return;
    }
    end = () => {
      buffer.bytes.fill(0xa5, bufferAt, bufferAt + length);
      completion.result = length;
      completion.onDone(completion);
    };
  };
  reach(cluster, () => end !== null);
  return end!;
}

/** Runs `then` once, just before the next read at this offset. */
function beforeRead({ io }: Node, offset: number, then: () => void): void {
  const read = io.read.bind(io);
  io.read = (completion, file, buffer, bufferAt, length, fileAt) => {
    if (fileAt === offset) {
      io.read = read;
      then();
    }
    read(completion, file, buffer, bufferAt, length, fileAt);
  };
}

describe("in a cluster", () => {
  test.each(["primary", "follower"])("the %s repairs every zone", (role) => {
    const [cluster, primary, follower] = begin();
    const node = role === "primary" ? primary : follower;
    const { replyAt } = storeReply(cluster);
    const { op } = acknowledged(cluster);
    // Storing a mark would overwrite the damage before the scrubber finds it.
    wait(cluster, 7);
    const places = [placeOf(node, op, "prepare")[0], placeOf(node, op, "header sector")[0]];
    places.push(superblockCopySpacing, 3 * superblockCopySpacing);
    const content = (offsets: number[]) => offsets.map((at) => node.io.peek(at, sectorSize));
    const [before, reply] = [content(places), content([replyAt])];
    for (const at of [...places, replyAt]) node.io.poke(at, noise);
    wait(cluster, 12);
    expect(found(node)).toEqual({ superblock: 2, headers: 1, prepares: 1, replies: 1 });
    expect(content(places)).toEqual(before);
    cluster.askTimes(12);
    expect(content([replyAt])).toEqual(reply);
    for (const other of cluster.nodes) if (other !== node) expect(found(other)).toEqual(nothing);
  });

  test("a damaged reply is written again although the cluster is idle", () => {
    const [cluster, , node] = begin();
    const { replyAt } = storeReply(cluster);
    wait(cluster, 0.5);
    const before = node.io.peek(replyAt, sectorSize);
    node.io.poke(replyAt, noise);
    reach(cluster, () => found(node).replies === 1);
    wait(cluster, 12);
    expect(Buffer.compare(node.io.durablePart().peek(replyAt, sectorSize), before)).toBe(0);
  });

  test("a prepare that no peer has is repaired from memory", () => {
    const [cluster, primary, follower, absent] = begin();
    const { send } = otherClient(cluster);
    absent.stop();
    wait(cluster, 2.5);
    cluster.lost.add(Command.prepareOk).add(Command.getPrepare);
    send(primary);
    cluster.lost.add(Command.prepare);
    const head = headOf(follower);
    damage(follower, head.op, "prepare");
    reach(cluster, () => found(follower).prepares === 1);
    wait(cluster, 0.02);
    expect([holds(follower, head), said(follower, "writing it again")]).toEqual([true, true]);
  });

  test("a replica does not deny an acknowledged op whose prepare it has found damaged", () => {
    const [cluster, primary, holder, behind] = begin();
    behind.stop();
    cluster.lost.add(Command.commit).add(Command.getPrepare);
    const op = acknowledged(cluster);
    primary.stop();
    holder.restart();
    reach(cluster, () => holder.opened);
    damage(holder, op.op, "prepare");
    expect(holder.replica.commitMax).toBeLessThan(op.op);
    reach(cluster, () => found(holder).prepares === 1);
    cluster.lost.clear();
    behind.start();
    expect(cluster.until(() => cluster.primary !== null, 10)).toBe(false);
    primary.start();
    expectKept(cluster, op);
  });

  test("a prepare waits while the sector of its header is written again", () => {
    const [cluster, primary, follower] = begin();
    const { send } = otherClient(cluster);
    const op = primary.replica.op + 1;
    const [sectorAt] = placeOf(follower, op, "header sector");
    const [slotAt] = placeOf(follower, op, "prepare");
    damage(follower, op, "header sector");
    follower.io.stalled.add(sectorAt);
    reach(cluster, () => found(follower).headers === 1);
    const before = follower.io.peek(slotAt, sectorSize);
    send(primary);
    expect(follower.replica.op).toBe(op);
    expect(follower.io.peek(slotAt, sectorSize)).toEqual(before);
    follower.io.stalled.clear();
    reach(cluster, () => holds(follower, headOf(primary)), 0.1);
  });

  test.each(["superblock", "header sector", "prepare", "reply"] as const)(
    "a read of a %s that is written meanwhile is not taken for damage",
    (part) => {
      const [cluster, , node] = begin();
      const { replyAt, send } = storeReply(cluster);
      cluster.ask();
      const { op } = headOf(node);
      const at =
        part === "superblock" ? 0 : part === "reply" ? replyAt : placeOf(node, op, part)[0];
      const end = holdRead(cluster, node, at);
      send(cluster.primary!);
      cluster.askTimes(node.format.slotCount);
      end();
      wait(cluster, 6);
      expect(found(node)).toEqual(nothing);
    },
  );

  test("a read of a prepare that is repaired meanwhile is not taken for damage", () => {
    const [cluster, , node] = begin();
    const op = acknowledged(cluster);
    const end = holdRead(cluster, node, placeOf(node, op.op, "prepare")[0]);
    damage(node, op.op, "prepare");
    node.replica.journal.readPrepare(op.op, op.checksum, 0, node.io.allocate(sectorSize), () => {});
    reach(cluster, () => !holds(node, op));
    reach(cluster, () => holds(node, op));
    end();
    expect([holds(node, op), found(node)]).toEqual([true, nothing]);
  });

  test("the age is unknown after a restart, and grows while a read hangs", () => {
    const [cluster, , node] = begin();
    expect(ageOf(node)).toBeNull();
    reach(cluster, () => ageOf(node) !== null);
    holdRead(cluster, node, 0);
    wait(cluster, 10);
    expect(ageOf(node)).toBeGreaterThan(15);
    node.restart();
    wait(cluster, 1);
    expect([node.opened, ageOf(node)]).toEqual([true, null]);
  });
});

test.each(["prepare", "reply"])(
  "an idle single server can start again despite a damaged %s",
  (part) => {
    const cluster = new Cluster(1);
    const node = cluster.nodes[0]!;
    cluster.ask();
    const { replyAt } = storeReply(cluster);
    const { op } = acknowledged(cluster);
    node.io.poke(part === "reply" ? replyAt : placeOf(node, op, "prepare")[0], noise);
    wait(cluster, 12);
    expect(said(node, "is damaged")).toBe(true);
    node.crash(1);
    node.start();
    reach(cluster, () => node.opened);
    expect(node.replica.commitMin).toBeGreaterThanOrEqual(op);
  },
);

test.each([2, 3, 4])("%i superblock copies that go bad during a pass are repaired", (count) => {
  const cluster = new Cluster(1);
  const node = cluster.nodes[0]!;
  cluster.ask();
  const places = Array.from({ length: count }, (_, copy) => copy * superblockCopySpacing);
  const content = () => Buffer.concat(places.map((at) => node.io.peek(at, sectorSize)));
  wait(cluster, 1);
  const before = content();
  beforeRead(node, places.at(-1)!, () => {
    for (const at of places) node.io.poke(at, noise);
  });
  wait(cluster, 20);
  expect(found(node).superblock).toBeGreaterThan(0);
  expect(content().equals(before)).toBe(true);
  expect(said(node, "Replace the disk")).toBe(false);
});

test("a single server can start again after it has found all its prepares damaged", () => {
  const cluster = new Cluster(1);
  const node = cluster.nodes[0]!;
  cluster.ask();
  const { op } = acknowledged(cluster);
  for (let slot = 0; slot < node.format.slotCount; slot += 1) damage(node, slot, "prepare");
  wait(cluster, 20);
  expect(said(node, "after which a start does not need it")).toBe(true);
  node.restart();
  reach(cluster, () => node.opened);
  expect(node.replica.commitMin).toBeGreaterThanOrEqual(op);
});
