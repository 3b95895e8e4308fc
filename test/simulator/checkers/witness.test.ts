/** What the checkers of disks and messages (witness.ts) let pass and what not, on disks that a test writes. */
import { beforeEach, expect, test } from "vitest";
import { quorumsFor } from "../../../src/consensus/membership/quorums.ts";
import { Status } from "../../../src/consensus/replica.ts";
import { sectorSize } from "../../../src/core/limits.ts";
import { u64WriteNumber } from "../../../src/core/u128.ts";
import { checksum } from "../../../src/native/kernels/checksum.ts";
import { DataFileLayout, superblockCopySpacing } from "../../../src/wal/data-file.ts";
import { checkpointLayout, superblockLayout } from "../../../src/wal/superblock-layout.ts";
import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import {
  commitHeader,
  joinViewHeader,
  pingHeader,
  prepareOkHeader,
  viewHeader,
} from "../../../src/wire/replica-headers.ts";
import { tinyFormat } from "../../replica/harness.ts";
import { Atlas, Zone } from "../atlas.ts";
import { Witness } from "./witness.ts";

const headerSize = 256;
const layout = new DataFileLayout(tinyFormat);
const { slotCount, checkpointInterval } = tinyFormat;

interface Prepared {
  readonly op: number;
  readonly view: number;
  readonly checksum: number;
}

/** A dead process's disk would have its checksums looked at; these have none. */
class Machine {
  readonly parts: { replica: { status: number } } = { replica: { status: Status.normal } };

  constructor(private readonly index: number) {}

  private readonly sectors = new Map<number, Uint32Array>();

  readonly disk = {
    peekStable: (sector: number, target: Uint32Array, at: number) => {
      target.set(this.at(sector), at);
    },
  };

  at(sector: number): Uint32Array {
    let words = this.sectors.get(sector);
    if (words === undefined) {
      words = new Uint32Array(sectorSize / 4);
      this.sectors.set(sector, words);
    }
    return words;
  }

  /** @param copies - Those that hold it already. */
  setSuperblock(
    sequence: number,
    view: number,
    logView: number,
    checkpointOp: number,
    { copies = 4, recovering = false } = {},
  ): void {
    const { word } = superblockLayout;
    for (let copy = 0; copy < copies; copy += 1) {
      const words = this.at((copy * superblockCopySpacing) / sectorSize);
      words[0] = sequence;
      u64WriteNumber(words, word.sequence, sequence);
      words[word.view] = view;
      words[word.logView] = logView;
      words[word.recovering] = recovering ? 1 : 0;
      u64WriteNumber(words, word.checkpoint + checkpointLayout.word.op, checkpointOp);
      atlas.rewritten(this.index, copy * superblockCopySpacing);
    }
  }

  put(prepare: Prepared): void {
    const words = this.at(layout.prepareAt(prepare.op % slotCount) / sectorSize);
    putHeader(words, 0, prepare);
  }
}

function putHeader(words: Uint32Array, at: number, { op, view, checksum }: Prepared): void {
  words[at + frame.word.checksum] = checksum;
  words[at + frame.word.view] = view;
  words[at + frame.word.size] = headerSize;
  u64WriteNumber(words, at + prepareHeader.word.op, op);
  const bytes = new Uint8Array(words.buffer);
  bytes[at * 4 + frame.at.command] = Command.prepare;
  bytes[at * 4 + prepareHeader.at.operation] = 146;
}

let machines: Machine[];
let atlas: Atlas;
let witness: Witness;

/** Three replicas in view 4 with its log, and a checkpoint at op 12. */
beforeEach(() => {
  const quorums = quorumsFor(3);
  atlas = new Atlas(layout, 3, 3, quorums.replication, 64);
  machines = [new Machine(0), new Machine(1), new Machine(2)];
  for (const machine of machines) machine.setSuperblock(7, 4, 4, 12);
  witness = new Witness({
    machines,
    layout,
    atlas,
    replicaCount: 3,
    quorums,
    checkpointInterval,
    fail: (reason) => {
      throw new Error(reason);
    },
  });
  witness.copies.max = 14;
});

function message(command: number, replica: number, view: number, size = headerSize) {
  const words = new Uint32Array(size / 4);
  const bytes = new Uint8Array(words.buffer);
  bytes[frame.at.command] = command;
  bytes[frame.at.replica] = replica;
  words[frame.word.view] = view;
  words[frame.word.size] = size;
  return { bytes, words };
}

function send(replica: number, { bytes, words }: ReturnType<typeof message>): void {
  witness.sent.judge(replica, bytes, words);
}

function acknowledge(replica: number, { op, view, checksum }: Prepared): void {
  const made = message(Command.prepareOk, replica, view);
  u64WriteNumber(made.words, prepareOkHeader.word.op, op);
  made.words[prepareOkHeader.word.prepareChecksum] = checksum;
  send(replica, made);
}

const fifteen: Prepared = { op: 15, view: 4, checksum: 1500 };
const sixteen: Prepared = { op: 16, view: 4, checksum: 1600 };

// ── Messages ───────────────────────────────────────────────────────────────────────────────────

test("an acknowledgement is for what is on disk, in the log of a durable view", () => {
  expect(() => acknowledge(2, fifteen)).toThrow(
    "acknowledges op 15 in view 4, and on disk r2 has nothing",
  );
  machines[2]!.put({ ...fifteen, view: 3, checksum: 7 });
  expect(() => acknowledge(2, fifteen)).toThrow("another one, of view 3");
  machines[2]!.put(fifteen);
  acknowledge(2, fifteen);
  expect(() => acknowledge(2, { ...fifteen, view: 5 })).toThrow("its disk says view 4");
  machines[2]!.setSuperblock(8, 5, 4, 12);
  expect(() => acknowledge(2, { ...fifteen, view: 5 })).toThrow("has the log of view 4");
  // What the faults have damaged, the replica cannot know to be lost.
  atlas.add(1, Zone.prepares, 15);
  acknowledge(1, fifteen);
});

test("a torn prepare is no copy on a replica that has just restarted", () => {
  machines[2]!.put(fifteen);
  expect(witness.facts.holds(2, fifteen.op, fifteen.checksum)).toBe(true);
  machines[2]!.parts.replica.status = Status.recovering;
  expect(witness.facts.holds(2, fifteen.op, fifteen.checksum)).toBe(false);
});

test("one of two replicas may change views alone only after the other has lost its disk", () => {
  const pair = new Witness({ ...witness.options, replicaCount: 2, quorums: quorumsFor(2) });
  expect(pair.viewChangeQuorum(0)).toBe(2);
  pair.diskLost(1);
  expect([pair.viewChangeQuorum(0), pair.viewChangeQuorum(1)]).toEqual([1, 2]);
});

test("an acknowledgement is at most two intervals above the checkpoint", () => {
  const last = { op: 12 + 2 * checkpointInterval, view: 4, checksum: 5 };
  machines[1]!.put(last);
  acknowledge(1, last);
  const beyond = { ...last, op: last.op + 1 };
  machines[1]!.put(beyond);
  expect(() => acknowledge(1, beyond)).toThrow("its checkpoint is at op 12");
});

test("a vote is for a view that two copies of the superblock have", () => {
  const vote = message(Command.exitView, 1, 5);
  machines[1]!.setSuperblock(8, 5, 4, 12, { copies: 1 });
  expect(() => send(1, vote)).toThrow("r1 votes to leave view 5, and its disk says view 4");
  machines[1]!.setSuperblock(8, 5, 4, 12, { copies: 2 });
  send(1, vote);
  machines[1]!.setSuperblock(9, 5, 4, 12, { recovering: true });
  expect(() => send(1, vote)).toThrow("its file replaces a lost one");
});

function joinView(logView: number, headers: readonly Prepared[], present: number, nack: number) {
  const made = message(Command.joinView, 1, 5, headerSize * (1 + headers.length));
  made.words[joinViewHeader.word.logView] = logView;
  made.words[joinViewHeader.word.present] = present;
  made.words[joinViewHeader.word.nack] = nack;
  u64WriteNumber(made.words, joinViewHeader.word.op, headers[0]!.op);
  headers.forEach((header, index) => {
    putHeader(made.words, (1 + index) * (headerSize / 4), header);
  });
  return made;
}

test("a log that is told is the durable one, with what is there and without denying anything", () => {
  machines[1]!.put(fifteen);
  acknowledge(1, fifteen);
  machines[1]!.setSuperblock(8, 5, 4, 12);
  const headers = [sixteen, fifteen];
  send(1, joinView(4, headers, 0b10, 0b01));
  expect(() => send(1, joinView(3, headers, 0b10, 0b01))).toThrow("that of view 4");
  expect(() => send(1, joinView(4, headers, 0b11, 0))).toThrow(
    "it has op 16, and on disk r1 has nothing",
  );
  expect(() => send(1, joinView(4, headers, 0, 0b11))).toThrow("denies op 15 for view 5");
});

test("the primary of a view has what its log took over from older ones", () => {
  const bodyAt = headerSize + 1024;
  const made = message(Command.view, 1, 4, bodyAt + 2 * headerSize);
  putHeader(made.words, bodyAt / 4, sixteen);
  putHeader(made.words, (bodyAt + headerSize) / 4, { ...fifteen, view: 3 });
  expect(() => send(1, made)).toThrow(
    "leads view 4, whose log has op 15, and on disk r1 has nothing",
  );
  machines[1]!.put({ ...fifteen, view: 3 });
  send(1, made);
  u64WriteNumber(made.words, viewHeader.word.commitMax, 15);
  expect(() => send(1, made)).toThrow("op 15 is committed, and op 14 is the last");
});

test("heartbeats and pings name the checkpoint that is on disk", () => {
  const id = new Uint32Array(4);
  const state = machines[0]!.at(0).slice(superblockLayout.word.checkpoint);
  checksum(new Uint8Array(id.buffer), 0, new Uint8Array(state.buffer), 0, 1024);
  for (const [command, { word }] of [
    [Command.commit, commitHeader],
    [Command.ping, pingHeader],
  ] as const) {
    const made = message(command, 0, 4);
    u64WriteNumber(made.words, word.checkpointOp, 12);
    expect(() => send(0, made)).toThrow("another checkpoint 12");
    made.words.set(id, word.checkpointId);
    send(0, made);
    u64WriteNumber(made.words, word.checkpointOp, 18);
    expect(() => send(0, made)).toThrow("tells of checkpoint 18, and its disk has checkpoint 12");
  }
});

// ── Copies ─────────────────────────────────────────────────────────────────────────────────────

test("an op is committed with a quorum of acknowledgements of its view", () => {
  machines[1]!.put(fifteen);
  expect(() => witness.copies.commit(1, 4, 15, 1500)).toThrow(
    "which r1 acknowledged in that view: it takes 2",
  );
  machines[2]!.put(fifteen);
  acknowledge(2, fifteen);
  witness.copies.commit(1, 4, 15, 1500);
  expect(witness.copies.max).toBe(15);
});

test("a committed op keeps its copies until checkpoints cover it", () => {
  const { copies } = witness;
  for (const replica of [1, 2]) {
    machines[replica]!.put(fifteen);
    acknowledge(replica, fifteen);
  }
  copies.commit(1, 4, 15, 1500);
  machines[2]!.put({ ...fifteen, op: 15 + slotCount });
  expect(() => copies.check()).toThrow(
    "op 15 of view 4 is committed, and fewer than 2 replicas have it: r0 has nothing, r1 has it, r2 has nothing",
  );
  atlas.add(2, Zone.prepares, 15);
  copies.check();
  atlas.rewritten(2, layout.prepareAt(15));
  atlas.lose(0);
  copies.check();
  atlas.found(0);
  machines[2]!.setSuperblock(8, 4, 4, 18);
  copies.check();
  machines[0]!.setSuperblock(8, 4, 4, 18);
  copies.check();
  // Two checkpoints have it: the journals may forget it.
  machines[1]!.put({ ...fifteen, op: 15 + slotCount });
  copies.check();
});

// ── Logs of new views ──────────────────────────────────────────────────────────────────────────

const logEnding = (head: number, view = 5, other = new Map<number, number>()) => ({
  view,
  head,
  checkpointOp: 12,
  checksumOf: (op: number) => other.get(op) ?? -1,
});

const committedTo14 = { max: 14, viewOf: () => 0 };

test("a new log has everything that an older view may still commit", () => {
  for (const prepare of [fifteen, sixteen]) {
    for (const replica of [1, 2]) {
      machines[replica]!.put(prepare);
      if (replica === 1 || prepare === fifteen) acknowledge(replica, prepare);
    }
  }
  const { acks } = witness;
  acks.tookLog(0, logEnding(15), committedTo14);
  expect(() => acks.tookLog(0, logEnding(14), committedTo14)).toThrow(
    "the log of view 5 ends at op 14 at r0, and r1, r2 acknowledged op 15 in view 4: it may be committed",
  );
  expect(() => acks.tookLog(0, logEnding(16, 5, new Map([[15, 9]])), committedTo14)).toThrow(
    "has another op 15",
  );
  // A log of the same view may be longer elsewhere.
  acks.tookLog(0, logEnding(14, 4), committedTo14);
  acknowledge(2, sixteen);
  expect(() => acks.tookLog(0, logEnding(15), committedTo14)).toThrow("acknowledged op 16");
  witness.diskLost(2);
  acks.tookLog(0, logEnding(14), committedTo14);
});

test("what a quorum has acknowledged behind a gap cannot be committed, and may go", () => {
  for (const replica of [1, 2]) {
    machines[replica]!.put(sixteen);
    acknowledge(replica, sixteen);
  }
  witness.acks.tookLog(0, logEnding(14), committedTo14);
});

test("a gap stays one when a later view has committed the op in it", () => {
  for (const replica of [1, 2]) {
    machines[replica]!.put(sixteen);
    acknowledge(replica, sixteen);
  }
  const commits = { max: 15, viewOf: (op: number) => (op === 15 ? 5 : 0) };
  witness.acks.tookLog(0, logEnding(15, 6), commits);
  // With a quorum for op 15, the primary of view 4 may still commit both.
  for (const replica of [1, 2]) {
    machines[replica]!.put(fifteen);
    acknowledge(replica, fifteen);
  }
  expect(() => witness.acks.tookLog(0, logEnding(15, 6), commits)).toThrow("acknowledged op 16");
});

test("a new log has everything that an older view has committed", () => {
  for (const replica of [1, 2]) {
    machines[replica]!.put(fifteen);
    acknowledge(replica, fifteen);
  }
  witness.copies.commit(1, 4, 15, 1500);
  witness.copies.tookLog(0, logEnding(15));
  expect(() => witness.copies.tookLog(0, logEnding(14))).toThrow("view 4 has committed op 15");
});
