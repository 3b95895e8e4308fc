/** A restarted replica takes part with its journal while its state opens, however long that takes. */
import { expect, test } from "vitest";
import { healthOf } from "../../src/consensus/health.ts";
import { firstAnswerTicks } from "../../src/consensus/timeouts.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { tinyFormat } from "../replica/harness.ts";
import { FileOperation } from "../support/submitted-file-io.ts";
import { Cluster, type Node } from "./cluster.ts";

const { gridAt } = new DataFileLayout(tinyFormat);

/** Three replicas with the same checkpoint and ops above it, in the order in which they lead. */
function running(): [Cluster, Node, Node, Node] {
  const cluster = new Cluster(3);
  const hasReplay = ({ replica }: Node): boolean =>
    replica.superblock.checkpointOp > 0 && replica.commitMin >= replica.superblock.checkpointOp + 4;
  while (!cluster.nodes.every(hasReplay)) {
    cluster.ask();
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  }
  const at = (turn: number): Node => cluster.nodes[(cluster.primary!.index + turn) % 3]!;
  return [cluster, at(0), at(1), at(2)];
}

/** Each read of the grid takes `ms` of the returned object, and each write `writeMs`. */
function slowGrid(cluster: Cluster, { io }: Node, ms: number): { ms: number; writeMs: number } {
  const delay = { ms, writeMs: 0 };
  const since = new WeakMap<object, number>();
  const { queue } = io as unknown as { queue: { kind: number; fileAt: number }[] };
  Object.defineProperty(io, "moving", {
    get: () =>
      queue.filter((operation) => {
        const now = cluster.time.monotonicMs();
        if (!since.has(operation)) since.set(operation, now);
        const age = now - since.get(operation)!;
        if (operation.kind === FileOperation.write) return age >= delay.writeMs;
        return operation.fileAt < gridAt || age >= delay.ms;
      }),
  });
  return delay;
}

/** As the bus tells them of new connections, so that they introduce themselves at once. */
function connect(...nodes: Node[]): void {
  for (const { replica, index } of nodes) {
    for (const peer of nodes) if (peer.index !== index) replica.onPeerConnected(peer.index);
  }
}

/** How long a start waits for the verdict of a peer that is down. */
const vettingSeconds = firstAnswerTicks / 100;
const never = Number.POSITIVE_INFINITY;

test("it votes and acknowledges before its state is open", () => {
  const [cluster, primary, next, last] = running();
  primary.stop();
  last.stop();
  cluster.until(() => false, 1);
  const delay = slowGrid(cluster, last, never);
  last.start();
  connect(next, last);
  expect(cluster.until(() => cluster.primary === next, vettingSeconds + 0.7)).toBe(true);
  cluster.askTimes(2);
  expect(last.opened).toBe(false);
  const around = {
    diskFull: false,
    isConnected: () => true,
    lagOf: () => null,
    conditionOf: () => null,
  };
  expect(healthOf(last.replica, around)).toMatchObject({ role: "follower", condition: "opening" });
  delay.ms = 0;
  expect(cluster.until(() => cluster.level([next.index, last.index]))).toBe(true);
});

test("it does not depose a working primary together with a peer that cannot hear it", () => {
  const [cluster, primary, deaf, last] = running();
  const { view } = primary.replica;
  cluster.cut.add(`${primary.index} ${deaf.index}`);
  for (let count = 0; count < 12; count += 1) {
    cluster.until(() => false, 0.63);
    last.restart();
    connect(...cluster.nodes);
  }
  expect([cluster.primary, primary.replica.view]).toEqual([primary, view]);
});

test("after a crash of all, one election overlaps an opening that outlasts its timeout", () => {
  const [cluster, primary, next] = running();
  const { view } = primary.replica;
  for (const node of cluster.nodes) node.stop();
  for (const node of cluster.nodes) slowGrid(cluster, node, 1000);
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => next.replica.superblock.logView === view + 1, 0.2)).toBe(true);
  expect(cluster.until(() => next.opened, 3)).toBe(false);
  expect(cluster.until(() => cluster.primary !== null, 60)).toBe(true);
  expect([cluster.primary, next.replica.view]).toEqual([next, view + 1]);
  cluster.ask();
});

test("ticks that make up for long turns do not count against the disk", () => {
  const [cluster, , , last] = running();
  slowGrid(cluster, last, 0).writeMs = 10;
  const { tick } = last.replica;
  last.replica.tick = () => {
    for (let made = 0; made < 20; made += 1) tick.call(last.replica, made > 0);
    expect(last.replica.fitness.symptom).toBe(null);
  };
  cluster.askTimes(40);
});

test("a new primary that opens much more slowly than its peers passes the view on", () => {
  const [cluster, , next, last] = running();
  for (const node of cluster.nodes) node.stop();
  for (const node of cluster.nodes) slowGrid(cluster, node, node === next ? 1000 : 50);
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => cluster.primary === last, 4)).toBe(true);
  expect(next.opened).toBe(false);
  expect(next.notes.join()).toContain("takes long to open its data file");
});

test("a new primary whose opening hangs loses its view", () => {
  const [cluster, , next, last] = running();
  for (const node of cluster.nodes) node.stop();
  slowGrid(cluster, next, never);
  for (const node of cluster.nodes) node.start();
  expect(cluster.until(() => cluster.primary === last, 4)).toBe(true);
  cluster.ask();
});

test("while it opens, it leaves the lead to a replica that has executed more", () => {
  const [cluster, primary, next, last] = running();
  primary.stop();
  next.stop();
  slowGrid(cluster, next, 1000);
  next.start();
  connect(next, last);
  expect(cluster.until(() => cluster.primary === last, vettingSeconds + 1)).toBe(true);
  cluster.ask();
  expect(next.opened).toBe(false);
});

test("it replays once it has heard its primary, or has waited for it in vain", () => {
  for (const primaryRuns of [true, false]) {
    const [cluster, primary, , last] = running();
    const verdicts: number[] = [Command.ping, Command.pong];
    cluster.loses = (_, to, bytes) =>
      to === last.index && !verdicts.includes(bytes[frame.at.command]!);
    last.restart();
    const { replica } = last;
    const { checkpointOp } = replica.superblock;
    cluster.until(() => false, 0.1);
    expect([last.opened, replica.commitMin]).toEqual([true, checkpointOp]);
    expect(replica.commitMax).toBeGreaterThan(checkpointOp);
    if (primaryRuns) cluster.loses = () => false;
    connect(primary, last);
    expect(cluster.until(() => replica.commitMin > checkpointOp, 0.25)).toBe(primaryRuns);
    expect(cluster.until(() => replica.commitMin > checkpointOp, 1)).toBe(true);
  }
});

test("it replays a new view's log only once that view is durable", () => {
  const [cluster, primary, , last] = running();
  const { view } = primary.replica;
  for (const node of cluster.nodes) node.stop();
  slowGrid(cluster, last, 0).writeMs = 20;
  for (const node of cluster.nodes) node.start();
  const { replica } = last;
  const { checkpointOp } = replica.superblock;
  expect(cluster.until(() => replica.logView > view)).toBe(true);
  cluster.tick();
  expect([last.opened, replica.viewDurable]).toEqual([true, false]);
  expect(replica.commitMin).toBe(checkpointOp);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
});
