/**
 * Keeps a restored cluster apart from the cluster that it was restored from. Both have the same id, format and early
 * log, but different ops after the restore point. Pings carry the history of their sender's file (wal/history.ts).
 *
 * Invariants:
 * - Two replicas with different histories ignore each other.
 * - A file changes its history only while it is empty and has no vote: one from `recover`, or a new standby's. The
 *   restored log is in a later view, so the superblock update that adopts that view also makes the history durable.
 * - A replica stops if a majority of the replicas has another history (strangers.ts).
 */
import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { bitCount } from "../../core/bits.ts";
import type { LogProblem } from "../../core/log.ts";
import { isOriginal, readHistory, sameHistory } from "../../wal/history.ts";
import { frame } from "../../wire/header.ts";
import { pingHeader } from "../../wire/replica-headers.ts";
import { type ReplicaState, Status } from "../replica-state.ts";

interface PeerHistoryOptions {
  readonly state: ReplicaState;
  readonly alarm: LogProblem;
}

export class PeerHistory {
  /** Bit r: member r has shown another history, and a log line has reported it. */
  private other = 0;
  /** A voting peer of this file's history has been heard. */
  private confirmed = false;

  constructor(private readonly options: PeerHistoryOptions) {}

  /** For a ping from a member with the same format. */
  accepts(ping: Message, from: number): boolean {
    const { superblock, replicaCount, status } = this.options.state;
    const theirs = readHistory(ping.words, pingHeader.word.history);
    const undecided = isOriginal(theirs) && mayBeEmpty(ping, from >= replicaCount);
    if (sameHistory(theirs, superblock.history)) {
      this.other &= ~(1 << from);
      this.confirmed ||= !undecided;
      return true;
    }
    // That peer adopts this history with the next ping that it gets.
    if (undecided) return false;
    if (this.mayAdopt) {
      // Only the open journal shows that the file is empty.
      if (status === Status.recovering || superblock.busy || from >= replicaCount) return false;
      superblock.adoptHistory(theirs);
      return true;
    }
    this.refuse(from);
    return false;
  }

  private get mayAdopt(): boolean {
    const { superblock, isStandby, op } = this.options.state;
    if (this.confirmed || !isOriginal(superblock.history)) return false;
    const empty = op === 0 && superblock.checkpointOp === 0 && superblock.view === 0;
    return empty && (superblock.recovering || isStandby);
  }

  /** Why this replica must stop, or null. @param lasting - A bit for each voting replica that counts. */
  verdict(lasting: number): string | null {
    const { replicaCount, superblock } = this.options.state;
    if (2 * bitCount(this.other & lasting) <= replicaCount) return null;
    return isOriginal(superblock.history) ? oldFileText : otherRestoreText;
  }

  private refuse(from: number): void {
    const { state, alarm } = this.options;
    assert(from !== state.replica, "a replica does not ping itself");
    const known = (this.other & (1 << from)) !== 0;
    this.other |= 1 << from;
    if (!known) {
      alarm(
        `replica ${from} has another history, so one of the two files is from before a restore or from ` +
          "another restore: ignoring that replica; restore all replicas in one run",
        "peer_other_history",
      );
    }
  }
}

/** Whether the ping's sender has no vote and has adopted no view yet. */
function mayBeEmpty({ bytes, words }: Message, isStandby: boolean): boolean {
  return (isStandby || bytes[pingHeader.at.voteless] === 1) && words[frame.word.view] === 0;
}

const oldFileText =
  "the other replicas were restored, and this data file is from before that: move it away, and " +
  "create its replacement with 'pacioli recover'.";

const otherRestoreText =
  "this data file was restored, but the other replicas were not, or by another run: stop all " +
  "replicas, and create all their files with one run of 'pacioli restore'.";
