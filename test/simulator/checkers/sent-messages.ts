/**
 * Every message that one replica sends to another is compared with what its sender has on disk at that moment: a crash
 * right after sending must not leave the sender with less than it claimed. The check needs no actual crash.
 *
 *   exit_view, join_view   of a durable view; never from a file that replaces a lost one
 *   join_view              the log view is the durable one, what is `present` is on disk, and nothing that was
 *                          acknowledged is denied
 *   view                   of a durable log; the primary has what older views prepared and did not commit
 *   prepare                its author has the log of that view
 *   prepare_ok             the prepare is on disk, and at most two intervals above the checkpoint
 *   commit, ping           the checkpoint is the durable one
 *   commit numbers         some primary has committed that op
 */
import { u64ReadNumber } from "../../../src/core/u128.ts";
import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import {
  commitHeader,
  joinViewHeader,
  pingHeader,
  prepareOkHeader,
  viewHeader,
} from "../../../src/wire/replica-headers.ts";
import type { CommittedCopies } from "./committed-copies.ts";
import { checksumNumber, type DiskFacts } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import type { QuorumAcks } from "./quorum-acks.ts";

const headerWords = 64;
const checkpointStateWords = 256;

export interface SentOptions {
  readonly replicaCount: number;
  readonly checkpointInterval: number;
  readonly facts: DiskFacts;
  readonly acks: QuorumAcks;
  readonly copies: CommittedCopies;
  readonly fail: Fail;
}

export class SentMessages {
  constructor(private readonly options: SentOptions) {}

  /** @param replica - The sender. A prepare may have another author. */
  judge(replica: number, bytes: Uint8Array, words: Uint32Array): void {
    const view = words[frame.word.view]!;
    switch (bytes[frame.at.command]) {
      case Command.exitView:
        this.inView(replica, view, "votes to leave", false);
        this.mayVote(replica, "votes");
        return;
      case Command.joinView:
        this.joinView(replica, view, words);
        return;
      case Command.view:
        if (words[viewHeader.word.checkpointOnly] !== 1) this.view(replica, view, words);
        return;
      case Command.prepare:
        this.committed(replica, "a prepare", u64ReadNumber(words, prepareHeader.word.commit));
        if (bytes[frame.at.replica] === replica) this.inView(replica, view, "prepares in", true);
        return;
      case Command.prepareOk:
        this.prepareOk(replica, view, words);
        return;
      case Command.commit:
        this.inView(replica, view, "leads", false);
        this.committed(replica, "a heartbeat", u64ReadNumber(words, commitHeader.word.commit));
        this.checkpoint(
          replica,
          words,
          commitHeader.word.checkpointOp,
          commitHeader.word.checkpointId,
        );
        return;
      case Command.ping:
        this.inView(replica, view, "says that it is in", false);
        this.checkpoint(replica, words, pingHeader.word.checkpointOp, pingHeader.word.checkpointId);
        return;
    }
  }

  /** @param withLog - Its log has to be that view's as well. */
  private inView(replica: number, view: number, does: string, withLog: boolean): void {
    const stored = this.options.facts.superblock(replica);
    if (stored.view < view) {
      this.options.fail(`r${replica} ${does} view ${view}, and its disk says view ${stored.view}`);
    }
    if (withLog && stored.logView < view) {
      this.options.fail(
        `r${replica} ${does} view ${view}, and its disk has the log of view ${stored.logView}`,
      );
    }
  }

  private mayVote(replica: number, does: string): void {
    if (!this.options.facts.superblock(replica).recovering) return;
    this.options.fail(`r${replica} ${does}, and its file replaces a lost one`);
  }

  private committed(replica: number, what: string, op: number): void {
    const { copies, fail } = this.options;
    if (op <= copies.max) return;
    fail(
      `r${replica} says in ${what} that op ${op} is committed, and op ${copies.max} is the last`,
    );
  }

  private checkpoint(replica: number, words: Uint32Array, opAt: number, idAt: number): void {
    const { facts, fail } = this.options;
    const op = u64ReadNumber(words, opAt);
    const { checkpointOp } = facts.superblock(replica);
    if (op > checkpointOp) {
      fail(`r${replica} tells of checkpoint ${op}, and its disk has checkpoint ${checkpointOp}`);
    }
    // While the superblock is being written, two copies may be newer than the state that the replica uses.
    if (op < checkpointOp) return;
    if (facts.hasCheckpointId(replica, words, idAt)) return;
    fail(`r${replica} tells of another checkpoint ${op} than its disk has`);
  }

  private prepareOk(replica: number, view: number, words: Uint32Array): void {
    const { facts, acks, fail, checkpointInterval } = this.options;
    this.inView(replica, view, "acknowledges in", true);
    const op = u64ReadNumber(words, prepareOkHeader.word.op);
    const checksum = checksumNumber(words, prepareOkHeader.word.prepareChecksum);
    const { checkpointOp } = facts.superblock(replica);
    if (op > checkpointOp + 2 * checkpointInterval) {
      fail(`r${replica} acknowledges op ${op}, and its checkpoint is at op ${checkpointOp}`);
    }
    if (op > checkpointOp && !facts.holds(replica, op, checksum)) {
      const what = facts.describe(replica, op, checksum);
      fail(`r${replica} acknowledges op ${op} in view ${view}, and on disk ${what}`);
    }
    acks.add(replica, view, op, checksum);
  }

  private joinView(replica: number, view: number, words: Uint32Array): void {
    const { facts, acks, fail } = this.options;
    this.inView(replica, view, "goes to", false);
    this.mayVote(replica, "tells of its log");
    const { logView, checkpointOp } = facts.superblock(replica);
    const told = words[joinViewHeader.word.logView]!;
    if (told !== logView) {
      fail(
        `r${replica} tells of the log of view ${told}, and its disk has that of view ${logView}`,
      );
    }
    this.committed(replica, "join_view", u64ReadNumber(words, joinViewHeader.word.commitMax));
    const head = u64ReadNumber(words, joinViewHeader.word.op);
    const present = words[joinViewHeader.word.present]!;
    const nack = words[joinViewHeader.word.nack]!;
    const count = words[frame.word.size]! / (4 * headerWords) - 1;
    for (let index = 0; index < count; index += 1) {
      const op = head - index;
      // Below the checkpoint a slot may have been written over.
      if (op <= checkpointOp) break;
      const at = headerWords * (1 + index);
      if (words[at + frame.word.size] === 0) continue;
      const checksum = checksumNumber(words, at);
      if ((present & (1 << index)) !== 0 && !facts.holds(replica, op, checksum)) {
        const what = facts.describe(replica, op, checksum);
        fail(`r${replica} says in join_view that it has op ${op}, and on disk ${what}`);
      }
      if ((nack & (1 << index)) !== 0 && acks.has(replica, op, checksum)) {
        fail(`r${replica} denies op ${op} for view ${view}, and has acknowledged it`);
      }
    }
  }

  private view(replica: number, view: number, words: Uint32Array): void {
    const { facts, fail, replicaCount } = this.options;
    this.inView(replica, view, "tells the log of", true);
    const commitMax = u64ReadNumber(words, viewHeader.word.commitMax);
    this.committed(replica, "view", commitMax);
    // The writes of ops that it prepared itself may still be in flight.
    if (view % replicaCount !== replica) return;
    const end = words[frame.word.size]! / 4;
    for (let at = headerWords + checkpointStateWords; at < end; at += headerWords) {
      const op = u64ReadNumber(words, at + prepareHeader.word.op);
      // A quorum has every committed op, so the primary may have executed it while its own copy was being written.
      if (op <= commitMax || words[at + frame.word.view] === view) continue;
      const checksum = checksumNumber(words, at);
      if (facts.holds(replica, op, checksum)) continue;
      const what = facts.describe(replica, op, checksum);
      fail(`r${replica} leads view ${view}, whose log has op ${op}, and on disk ${what}`);
    }
  }
}
