/** Who belongs to the cluster, and what becomes of one that has diverged. */
import { beforeEach, describe, expect, test } from "vitest";
import { type Message, MessagePool } from "../../src/bus/message-pool.ts";
import { ClusterClock } from "../../src/consensus/membership/cluster-clock.ts";
import { PeerPort } from "../../src/consensus/membership/peer-port.ts";
import { PeerWatch } from "../../src/consensus/membership/peer-watch.ts";
import { ReplicaState } from "../../src/consensus/replica-state.ts";
import { strangerTicks } from "../../src/consensus/timeouts.ts";
import { Counters } from "../../src/core/counters.ts";
import { headerSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import type { FormatOptions } from "../../src/wal/data-file.ts";
import { refusalText } from "../../src/wal/refusal.ts";
import { Verdict } from "../../src/wire/replica-headers.ts";
import { PingFields, writePing, writePong } from "../../src/wire/replica-messages.ts";
import { formatted, makePrepare, openJournal, openSuperblock } from "../wal/harness.ts";
import { type MemoryFileIo, memoryBuffer } from "../wal/memory-file-io.ts";
import { format } from "./harness.ts";

const time = { monotonicNs: () => {}, monotonicMs: () => 0, wallNs: () => {} };
const formatId = Uint32Array.of(1, 2, 3, 4);
const bus = {
  sendToReplica: () => true,
  sendToClient: () => false,
  sendOn: () => false,
  relieve: () => {},
};

class Watched {
  readonly said: string[] = [];
  readonly fatal: string[] = [];
  readonly voteless: number[] = [];
  readonly watch: PeerWatch;
  private readonly pool = new MessagePool((size) => memoryBuffer(size), { small: 8, large: 1 });
  private readonly state: ReplicaState;
  private readonly fields = new PingFields();
  private readonly io: MemoryFileIo;

  constructor(replicaCount: number, memberCount = replicaCount) {
    const options: FormatOptions = { ...format, replicaCount };
    this.io = formatted(1, {}, options);
    const { io } = this;
    const superblock = openSuperblock(io);
    const { journal } = openJournal(io, superblock, false);
    this.state = new ReplicaState({ ...options, memberCount }, journal, superblock);
    const { replica, quorums } = this.state;
    const replicationQuorum = quorums.replication;
    this.watch = new PeerWatch({
      state: this.state,
      peers: new PeerPort(this.state, bus, this.pool),
      clock: new ClusterClock({ replica, replicaCount, replicationQuorum, time }),
      time,
      prng: new Prng(1),
      formatId,
      onVoteless: (replica) => this.voteless.push(replica),
      onReplaced: () => {},
      onVetted: () => {},
      refuse: (cause) => this.fatal.push(refusalText(cause)),
      counters: new Counters().replica,
      alarm: (text) => this.said.push(text),
      onFatal: (text) => this.fatal.push(text),
    });
  }

  checkpoint(op: number): void {
    const prepare = memoryBuffer(4096);
    makePrepare(prepare, op, 0, op - 1, Uint32Array.of(1, 2, 3, 4), 0, 1);
    const { superblock } = this.state;
    superblock.updateCheckpoint(op, prepare.words.slice(0, headerSize / 4), () => {});
    this.io.run();
  }

  /** Of the own ping. */
  pong(from: number, view: number): void {
    const { state } = this;
    // A pong counts only from a peer that has shown its file.
    if (!this.watch.isKnown(from)) this.ping(from, 0, null);
    const ping = this.pool.get(headerSize)!;
    this.watch["stamps"].write(this.fields.monotonic);
    writePing(ping.bytes, ping.words, state.cluster, 0, state.replica, this.fields);
    const message = this.pool.get(headerSize)!;
    const wall = new Uint32Array(2);
    writePong(
      message.bytes,
      message.words,
      state.cluster,
      view,
      from,
      ping.words,
      wall,
      Verdict.accepted,
    );
    this.watch.onPong(message);
    this.pool.unref(message);
    this.pool.unref(ping);
  }

  /**
   * @param id - Of the checkpoint at `op`; null: the own one.
   * @param options - What it was formatted with.
   */
  ping(
    from: number,
    op: number,
    id: Uint32Array | null,
    voteless = false,
    options: Uint32Array = formatId,
  ): boolean {
    const { fields, state } = this;
    fields.voteless = voteless;
    fields.formatId.set(options);
    fields.replicaCount = state.replicaCount;
    fields.checkpointOp = op;
    if (id === null) state.superblock.copyCheckpointId(fields.checkpointId, 0);
    else fields.checkpointId.set(id);
    const message: Message = this.pool.get(headerSize)!;
    writePing(message.bytes, message.words, state.cluster, 0, from, fields);
    this.watch.onPing(message);
    this.pool.unref(message);
    return !this.watch.isForeign(from);
  }
}

const other = Uint32Array.of(9, 9, 9, 9);

test("standbys that were formatted otherwise stop nobody, however many they are", () => {
  const watched = new Watched(3, 6);
  expect([watched.ping(0, 0, null), watched.ping(2, 0, null)]).toEqual([true, true]);
  const keepPinging = (...members: number[]): void => {
    for (let tick = 0; tick <= strangerTicks && watched.fatal.length === 0; tick += 1) {
      watched["fields"].monotonic[0]! += 1;
      for (const member of members)
        expect(watched.ping(member, 4, other, false, other)).toBe(false);
      watched.watch.tick();
    }
  };
  keepPinging(3, 4, 5);
  expect([watched.fatal, watched.said.length]).toEqual([[], 3]);
  // Of the replicas a majority decides.
  keepPinging(0, 3, 4, 5);
  expect(watched.fatal).toEqual([]);
  keepPinging(0, 2);
  expect(watched.fatal).toHaveLength(1);
});

describe("a replica whose checkpoint is another one", () => {
  let three: Watched;
  beforeEach(() => {
    three = new Watched(3);
  });

  test("is ignored, and does not stop those who agree", () => {
    expect([three.ping(0, 0, null), three.ping(2, 0, null)]).toEqual([true, true]);
    expect(three.ping(2, 0, other)).toBe(false);
    expect([three.ping(0, 0, null), three.fatal]).toEqual([true, []]);
    expect([0, 2].map((peer) => three.watch.hasOtherHistory(peer))).toEqual([false, true]);
    // Also at other ops, of which nothing is known; and it is named once.
    expect([three.ping(2, 4, other), three.ping(2, 0, other)]).toEqual([false, false]);
    expect(three.said).toEqual([
      "checkpoint 0 differs between this replica and replica 2: ignoring that replica",
    ]);
  });

  test("is believed again when it has the same one", () => {
    expect(three.ping(2, 0, other)).toBe(false);
    expect(three.ping(2, 0, null)).toBe(true);
  });

  test("is believed again when it was rebuilt, until it has another one again", () => {
    three.checkpoint(4);
    expect(three.ping(2, 4, other)).toBe(false);
    expect(three.ping(2, 0, other)).toBe(true);
    expect(three.ping(2, 4, other)).toBe(false);
  });

  test.each([
    [2, 1],
    [3, 2],
    [4, 2],
    [5, 3],
    [6, 3],
  ])("of %d replicas, %d that differ stop the one that they differ from", (count, differing) => {
    const watched = new Watched(count);
    let told = 0;
    for (let replica = 0; told < differing; replica += 1) {
      if (replica === format.replica) continue;
      expect(watched.fatal).toEqual([]);
      watched.ping(replica, 0, other);
      told += 1;
    }
    expect(watched.fatal).toHaveLength(1);
  });
});

describe("the votes that it takes to change the view", () => {
  test("in a cluster of two: one, while the other has lost its file", () => {
    const two = new Watched(2);
    two.ping(0, 0, null);
    expect(two.watch.viewChangeQuorum).toBe(2);
    two.ping(0, 0, null, true);
    // That ping alone may be from long ago.
    expect(two.watch.viewChangeQuorum).toBe(2);
    two.pong(0, 0);
    expect(two.watch.viewChangeQuorum).toBe(1);
    two.ping(0, 0, null);
    expect(two.watch.viewChangeQuorum).toBe(2);
  });

  test.each([3, 4, 5, 6])("of %d: the usual number", (count) => {
    const watched = new Watched(count);
    const before = watched.watch.viewChangeQuorum;
    for (let replica = 0; replica < count; replica += 1) watched.ping(replica, 0, null, true);
    expect(watched.watch.viewChangeQuorum).toBe(before);
    expect(before).toBeGreaterThan(1);
  });
});

describe("what a file that replaces a lost one may follow", () => {
  test("of three: both others are heard, and the cluster leaves every view that the lost file can have entered", () => {
    const three = new Watched(3);
    const { watch } = three;
    three.pong(0, 5);
    expect([watch.nothingAfter(9), watch.viewToAskFor]).toEqual([false, -1]);
    three.pong(2, 4);
    expect([5, 7, 8].map((view) => watch.nothingAfter(view))).toEqual([false, false, true]);
    expect(watch.viewToAskFor).toBe(5);
    three.pong(2, 5);
    // Replica 2 leads view 5, and stays the primary.
    expect(watch.viewToAskFor).toBe(8);
  });

  test("of five, without one of the others: no view that the lost file may have left for", () => {
    const five = new Watched(5);
    const { watch } = five;
    for (const [replica, view] of [
      [0, 6],
      [2, 6],
    ] as const) {
      five.pong(replica, view);
    }
    expect(watch.nothingAfter(20)).toBe(false);
    five.pong(3, 7);
    expect([7, 11, 12].map((view) => watch.nothingAfter(view))).toEqual([false, false, true]);
    // First a quorum must reach the view that only one has reported.
    expect(watch.viewToAskFor).toBe(7);
    for (const replica of [0, 2]) five.pong(replica, 7);
    expect(watch.viewToAskFor).toBe(12);
    // What is learnt later began later.
    for (const replica of [0, 2, 3]) five.pong(replica, 13);
    expect([12, 13].map((view) => watch.nothingAfter(view))).toEqual([false, true]);
    expect(watch.viewToAskFor).toBe(-1);
  });

  test("a new view gets another primary if the present one is silent", () => {
    const five = new Watched(5);
    for (const replica of [0, 2, 3]) five.pong(replica, 4);
    // View 9 is that of replica 4 again.
    expect(five.watch.viewToAskFor).toBe(10);
  });

  test("others that have lost their files themselves do not count", () => {
    const five = new Watched(5);
    five.ping(4, 0, null, true);
    expect(five.voteless).toEqual([4]);
    for (const replica of [4, 0, 2]) five.pong(replica, 3);
    expect(five.watch.nothingAfter(20)).toBe(false);
    five.pong(3, 3);
    expect([7, 8].map((view) => five.watch.nothingAfter(view))).toEqual([false, true]);
  });

  test.each([
    [4, [0, 2]],
    [6, [0, 2, 3]],
  ])("of %d: no view is asked for that cannot begin for want of votes", (count, heard) => {
    const watched = new Watched(count);
    for (const replica of heard) watched.pong(replica, count * 2);
    // The others are down: who is heard is enough to commit, and not to begin a view.
    expect(watched.watch.viewToAskFor).toBe(-1);
    watched.pong(count - 1, count * 2);
    expect(watched.watch.viewToAskFor).toBeGreaterThan(count * 2);
    for (let tick = 0; tick <= 300; tick += 1) watched.watch.tick();
    expect(watched.watch.viewToAskFor).toBe(-1);
  });

  test("a replica leaves its view for another if a new one can begin without that one", () => {
    const four = new Watched(4);
    four.pong(0, 3);
    expect([four.watch.mayLeaveFor(0), four.watch.mayLeaveFor(2)]).toEqual([false, false]);
    four.pong(3, 3);
    expect([four.watch.mayLeaveFor(0), four.watch.mayLeaveFor(2)]).toEqual([false, true]);
    four.ping(3, 0, null, true);
    expect(four.watch.mayLeaveFor(2)).toBe(false);
  });

  test("what a peer said before it was rebuilt does not count when it was", () => {
    const five = new Watched(5);
    five.ping(4, 0, null, true);
    five.pong(4, 0);
    five.pong(0, 3);
    five.pong(2, 3);
    five.ping(4, 0, null);
    expect([five.watch.nothingAfter(20), five.watch.viewToAskFor]).toEqual([false, -1]);
    five.pong(4, 6);
    const views = [5, 8, 10, 11];
    expect(views.map((view) => five.watch.nothingAfter(view))).toEqual([false, false, false, true]);
  });
});
