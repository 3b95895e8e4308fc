/**
 * Keeps replicas apart that were formatted with different options, and finds out which side has the wrong ones.
 *
 * Invariants:
 * - A replica with data stops only if a majority differs. An empty one already stops if half the cluster does and has data.
 * - No message advises removing a file that may hold the ledger.
 */
import type { Message } from "../../bus/message-pool.ts";
import { bitCount } from "../../core/bits.ts";
import { u64ReadNumber, u128Equal } from "../../core/u128.ts";
import { pingHeader } from "../../wire/replica-headers.ts";
import type { ReplicaState } from "../replica-state.ts";
import { clusterOption, formatOptionsOf } from "./format-match.ts";

export class PeerFormats {
  /** Bit r: replica r was formatted with other options. */
  private unlike = 0;

  /** @param formatId - The checksum of the root prepare. */
  constructor(
    private readonly state: ReplicaState,
    private readonly formatId: Uint32Array,
  ) {}

  accepts({ words, bytes }: Message, from: number): boolean {
    const bit = 1 << from;
    const alike =
      bytes[pingHeader.at.replicaCount] === this.state.replicaCount &&
      u128Equal(words, pingHeader.word.formatId, this.formatId, 0);
    this.unlike = alike ? this.unlike & ~bit : this.unlike | bit;
    return alike;
  }

  /** What to log about the sender of a ping that is not accepted. */
  alarmText({ bytes }: Message, from: number): string {
    const count = bytes[pingHeader.at.replicaCount]!;
    const what =
      count === this.state.replicaCount
        ? "with different options from this one (--development or --clients-max)"
        : `for a cluster of ${count} replicas, this one for ${this.state.replicaCount}`;
    return (
      `replica ${from} was formatted ${what}: ignoring that replica; run ` +
      "'pacioli inspect' on both files to see which is wrong"
    );
  }

  /** Why this replica must stop after that ping, or null. @param lasting - A bit for each voting replica that counts. */
  verdict(ping: Message, from: number, lasting: number): string | null {
    const isUnlike = (this.unlike & (1 << from)) !== 0;
    return isUnlike && this.isOdd(ping, lasting) ? this.oddText(ping) : null;
  }

  /** If two halves differ and both are new, neither is known to be right. */
  private isOdd({ words }: Message, lasting: number): boolean {
    const { replicaCount, superblock } = this.state;
    const unlike = 2 * bitCount(this.unlike & lasting);
    if (unlike !== replicaCount) return unlike > replicaCount;
    if (superblock.recovering) return true;
    // The view is no evidence: it may rise before there is any ledger data.
    const hasBooks = u64ReadNumber(words, pingHeader.word.checkpointOp) !== 0;
    return this.hasNothing && hasBooks;
  }

  /** Whether the cluster has not started yet, as far as this replica knows. */
  private get hasNothing(): boolean {
    const { view, checkpointOp } = this.state.superblock;
    return view === 0 && checkpointOp === 0;
  }

  private oddText({ words, bytes }: Message): string {
    const count = bytes[pingHeader.at.replicaCount]!;
    const { cluster, replica, replicaCount, superblock } = this.state;
    const theirs = words.slice(pingHeader.word.formatId, pingHeader.word.formatId + 4);
    const right =
      formatOptionsOf(theirs, cluster, count) ?? "options that this release does not know";
    const own = formatOptionsOf(this.formatId, cluster, replicaCount) ?? "others";
    const what = `the other replicas were formatted with ${right}, and this data file with ${own}`;
    if (!superblock.recovering && !this.hasNothing) {
      return (
        `${what}: run 'pacioli inspect' on all files to find those with the current data, and ` +
        "start only those."
      );
    }
    const remake = `${clusterOption(cluster)} --replica=${replica} ${right} FILE`;
    const command = superblock.recovering
      ? `'pacioli recover ${remake}'`
      : `'pacioli format ${remake}' or, if the cluster has already served requests, with ` +
        "'recover' instead of 'format'";
    return `${what}: move this file away and recreate it with ${command}.`;
  }
}
