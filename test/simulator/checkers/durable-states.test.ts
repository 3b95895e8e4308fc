/** Each check of states (durable-states.ts) passes a good state and objects to a bad one. */
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { quorumsFor } from "../../../src/consensus/membership/quorums.ts";
import { LogEnd } from "../../../src/consensus/view/new-log.ts";
import { headerSize, headerWords, sectorSize } from "../../../src/core/limits.ts";
import { u64WriteNumber } from "../../../src/core/u128.ts";
import { DataFileLayout } from "../../../src/wal/data-file.ts";
import { sealMessage } from "../../../src/wal/headers.ts";
import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import { tinyFormat } from "../../replica/harness.ts";
import { nightlyTest } from "../../support/sweeps.ts";
import { Atlas, Zone } from "../atlas.ts";
import { runSeed } from "../seed-run.ts";
import { notStarted, type Restarted } from "./after-power-cut.ts";
import type { DiskFacts } from "./disk-facts.ts";
import { DurableStates } from "./durable-states.ts";
import { JournalOrder } from "./journal-order.ts";
import { LogTree } from "./log-tree.ts";
import { OwnMessages } from "./own-messages.ts";
import { ProvenNacks } from "./proven-nacks.ts";
import { QuorumAcks } from "./quorum-acks.ts";
import { checkSpareCopies, StateSyncs } from "./spare-copies.ts";
import { VotesNow } from "./votes-now.ts";

function fail(reason: string): never {
  throw new Error(reason);
}

/** The checksum of op 2 of view 1 is 1002. */
function header(op: number, view: number, parentView = view): Uint32Array {
  const words = new Uint32Array(headerWords);
  const bytes = new Uint8Array(words.buffer);
  bytes[frame.at.command] = Command.prepare;
  bytes[prepareHeader.at.operation] = 146;
  words[frame.word.checksum] = 1000 * view + op;
  words[frame.word.size] = 4 * headerWords;
  words[frame.word.view] = view;
  words[prepareHeader.word.parent] = 1000 * parentView + op - 1;
  u64WriteNumber(words, prepareHeader.word.op, op);
  u64WriteNumber(words, prepareHeader.word.commit, 1);
  return words;
}

const first = header(1, 0);
/** Op 2 of view 0, which view 1 has replaced. */
const stale = header(2, 0);
const second = header(2, 1, 0);
const third = header(3, 1);

/** @param headers - Highest op first. All are present. */
function logEnd(logView: number, headers: Uint32Array[], fields: Partial<LogEnd> = {}): LogEnd {
  const end = new LogEnd();
  for (const [index, words] of headers.entries()) end.headers.set(words, index * headerWords);
  const { length } = headers;
  const whole = { known: true, logView, op: length, headerCount: length, present: 2 ** length - 1 };
  return Object.assign(end, whole, fields);
}

function disk(end: LogEnd | null, fields: Partial<Restarted> = {}): Restarted {
  return { ...notStarted(), end, view: end?.logView ?? 0, logView: end?.logView ?? 0, ...fields };
}

let tree: LogTree;

beforeEach(() => {
  tree = new LogTree((op) => [undefined, 1, 1002][op], fail);
  for (const words of [first, stale, second, third]) tree.add(words, 0);
  tree.chose(1, first, 0);
});

test("a header is reported only under a log that has it", () => {
  tree.chose(2, third, 0);
  for (const words of [first, second, third]) tree.check("r0 reports", 2, 0, words);
  expect(() => tree.check("r0 reports", 2, 0, stale)).toThrow(
    "r0 reports op 2 of view 0 in the log of view 2, which lacks it",
  );
  expect(() => tree.check("r0 reports", 0, 0, second)).toThrow("which lacks it");
  // A checkpoint may come from a later view.
  tree.check("r0 reports", 0, 2, second);
});

test("a recovered replica denies no op that it has acknowledged, until a log drops it", () => {
  const acks = new QuorumAcks(2, fail);
  const nacks = new ProvenNacks(acks, tree, fail);
  const check = (end: LogEnd) => () => nacks.check(0, end, "now");
  acks.add(0, 0, 2, 2);
  check(logEnd(0, [stale, first], { present: 0 }))();
  expect(check(logEnd(0, [first]))).toThrow("it is certain that its log ends at op 1");
  expect(check(logEnd(0, [stale, first], { nack: 1 }))).toThrow("it nacks the op");
  expect(check(logEnd(0, [second, first]))).toThrow("it reports another prepare");
  check(logEnd(1, [first]))();
  acks.diskLost(0);
  expect(check(logEnd(0, [first]))).toThrow("has acknowledged op 2 in view 0");
});

const promised = [{ op: 2, view: 1, checksum: 1002 }];

test("every quorum keeps a promised op, or waits", () => {
  const votes = new VotesNow(quorumsFor(3), tree, fail);
  const holder = disk(logEnd(1, [second, first]));
  const lagging = disk(logEnd(1, [first]));
  const check = (end: LogEnd | null) => () => votes.check([holder, disk(end), lagging], promised);
  check(logEnd(1, [second, first], { present: 0b10 }))();
  check(null)();
  expect(check(logEnd(1, [second, first], { present: 0b10, nack: 1 }))).toThrow(
    "acknowledged op 2 in view 1, but if r1, r2 voted now, the log would end at op 1",
  );
  expect(check(logEnd(2, [stale, first]))).toThrow("would have another op 2");
});

test("the join_view of a lost file takes part until the primary has left its view", () => {
  const votes = new VotesNow(quorumsFor(3), tree, fail);
  const holder = disk(logEnd(1, [second, first]));
  const primary = disk(logEnd(1, [first]));
  votes.reported(0, 2, logEnd(1, [first]));
  votes.check([holder, holder, primary], promised);
  votes.diskLost(0);
  expect(() => votes.check([holder, holder, primary], promised)).toThrow(
    "with the join_view of r0's lost file for view 2",
  );
  votes.check([holder, holder, { ...primary, view: 3 }], promised);
});

test("a committed op survives the loss of any disk", () => {
  const committed = { max: 5, checksumOf: (op: number) => op };
  const whole = disk(null, { checkpointOp: 4, prepares: new Map([[5, 5]]) });
  const syncing = { ...whole, syncing: true };
  const behind = disk(null, { checkpointOp: 4 });
  const check = (...disks: Restarted[]) => checkSpareCopies(disks, committed, fail);
  check(whole, syncing, behind);
  expect(() => check(whole, behind, behind)).toThrow("r0 lost its disk now, committed op 5");
  expect(() => check(whole, syncing, syncing)).toThrow("no complete checkpoint would remain");
  expect(() => check(whole, syncing, disk(null))).toThrow("committed op 1 would be gone");
});

test("a state sync leaves the cluster enough complete checkpoints", () => {
  const syncs = new StateSyncs(3, 2, 4, fail);
  syncs.hasComplete(0, 12);
  expect(() => syncs.givesUp(1, 8)).toThrow("only 1 others have got as far");
  syncs.hasComplete(2, 8);
  syncs.givesUp(1, 8);
  syncs.acknowledges(1, 15, 13);
  expect(() => syncs.acknowledges(1, 16, 13)).toThrow("beyond the interval of committed op 13");
});

test("a header follows its prepare, and precedes the acknowledgement", () => {
  const layout = new DataFileLayout(tinyFormat);
  const atlas = new Atlas(layout, 3, 3, 2, 64);
  const sector = new Uint32Array(sectorSize / 4);
  let writingAt = -1;
  let torn = -1;
  const stable = {
    peekStable: (_: number, target: Uint32Array) => target.set(sector),
    isQuiet: (at: number, length: number) => writingAt < at || writingAt >= at + length,
    isUnreadable: () => false,
  };
  const facts = {
    superblock: () => ({ checkpointOp: 0 }),
    isTorn: (_: number, slot: number) => slot === torn,
  } as unknown as DiskFacts;
  const order = new JournalOrder(0, stable, layout, atlas, facts, fail);
  expect(() => order.acknowledges(2, 1002)).toThrow("before its redundant header is durable");
  sector.set(second, 2 * headerWords);
  order.acknowledges(2, 1002);
  atlas.add(0, Zone.headers, 0);
  order.acknowledges(3, 1003);

  writingAt = layout.prepareAt(2);
  expect(() => order.writes(layout.headerSectorAt(0))).toThrow("at the same time");
  order.writes(layout.headerSectorAt(16));
  writingAt = layout.headerSectorAt(0);
  expect(() => order.writes(layout.prepareAt(15))).toThrow("at the same time");
  order.writes(layout.prepareAt(16));
  torn = 17;
  order.started();
  // Damage has taken that slot's header already.
  order.writes(layout.headerSectorAt(16));
  sealMessage(new Uint8Array(sector.buffer), headerSize, headerSize);
  order.started();
  expect(() => order.writes(layout.headerSectorAt(16))).toThrow("while slot 17 is torn");
});

test("a replacement votes above the views of its lost file, and a pong belongs to one start", () => {
  const messages = new OwnMessages(1, fail);
  messages.diskLost(4);
  expect(() => messages.regainsVote(4)).toThrow("its lost file had entered view 4");
  messages.regainsVote(5);
  messages.pinged(77);
  messages.countsPong(77);
  messages.started();
  expect(() => messages.countsPong(77)).toThrow("counts a pong to an earlier start");
});

nightlyTest(
  "imagined recoveries and elections change neither a seed's digest nor its coverage",
  () => {
    const overrides = { replicas: 3, outages: 2, without: ["rollout", "books"] };
    const run = () => {
      const { result, coverage } = runSeed(7n, { overrides, canary: undefined, twice: false });
      return { digest: result!.digest, reached: Object.entries(coverage).filter(([, n]) => n > 0) };
    };
    const checked = run();
    const { afterEvent } = DurableStates.prototype;
    onTestFinished(() => {
      DurableStates.prototype.afterEvent = afterEvent;
    });
    DurableStates.prototype.afterEvent = () => {};
    expect(run()).toEqual(checked);
  },
);

test("a commit needs a quorum of checkpoints within two intervals", () => {
  const syncs = new StateSyncs(3, 2, 10, fail);
  syncs.hasComplete(0, 10);
  syncs.commits(0, 19);
  expect(() => syncs.commits(0, 20)).toThrow("only 1 have a checkpoint");
  syncs.hasComplete(2, 10);
  syncs.commits(0, 20);
});
