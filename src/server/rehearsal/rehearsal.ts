/**
 * Decides when an open member of a cluster rehearses (stage.ts), and for how long. V8 optimizes the code that runs once
 * per request only after thousands of requests, which would be served at half the speed meanwhile.
 *
 * The member listens, votes and serves throughout. The rehearsal runs in slices between the turns of its loop, and only
 * keeps it from reporting `ready`. It ends early, and for good, as soon as anybody is waiting for the member.
 *
 * A rehearsal takes about 4 s of processor time, and borrows about 100 MiB. To check a change, start a new cluster with
 * `node --trace-opt --trace-deopt`, and count the lines after `listening on`.
 *
 * Invariants:
 * - No slice begins after a client's request has arrived.
 * - The member of a new ledger rehearses only until the cluster has work for it.
 * - Any other member first catches up. It rehearses only as long as it follows a quorum that is ready without it.
 * - A member that could serve is kept from reporting `ready` for at most `budgetMs`.
 */
import type { Message } from "../../bus/message-pool.ts";
import type { Replica } from "../../consensus/replica.ts";
import { tickMs } from "../../core/limits.ts";
import { Completion, type Time, type TimerIo } from "../../io/io.ts";
import { canDiscard, MemoryError } from "../../native/system/memory.ts";
import { processLimit } from "../../native/system/process-limits.ts";
import { Operation } from "../../protocol/operations.ts";
import { defaultPreset, type FormatOptions } from "../../wal/data-file.ts";
import { Command, prepareHeader } from "../../wire/header.ts";
import type { StatusPort } from "../status-port.ts";
import type { Stage } from "./stage.ts";

/** A slow or busy machine becomes ready half warm. */
export const budgetMs = 8000;
/** No step of the stage begins later than this after the slice has. */
const sliceMs = 1;

/** A small journal is for development and tests. And a rehearsal needs memory that it can give back. */
export function paysToRehearse({ slotCount }: Pick<FormatOptions, "slotCount">): boolean {
  return (
    slotCount >= defaultPreset.slotCount && canDiscard() && processLimit("address space") === null
  );
}

export interface RehearsalOptions {
  readonly replica: Pick<Replica, "quorums">;
  /** The member has never been in a view, and its log is empty. */
  readonly isNew: boolean;
  readonly status: Pick<StatusPort, "rehearses" | "servingHealth" | "conditionOf" | "askPeers">;
  readonly timers: TimerIo;
  readonly time: Pick<Time, "monotonicMs">;
  readonly createStage: () => Pick<Stage, "step" | "close">;
  /** Called once, however it ends, and never from the constructor. */
  readonly onEnded: () => void;
}

export class Rehearsal {
  private readonly next = new Completion(() => this.onTurn());
  private stage: Pick<Stage, "step" | "close"> | null = null;
  private endMs = Number.POSITIVE_INFINITY;
  /** The cluster has sent work since the last slice. */
  private hasWork = false;
  private ended = false;

  constructor(private readonly options: RehearsalOptions) {
    options.status.rehearses = true;
    options.timers.timeout(this.next, 0);
  }

  /** The member has received this message. */
  onMessage({ command, bytes }: Pick<Message, "command" | "bytes">): void {
    const operation = bytes[prepareHeader.at.operation];
    const isRoutine = operation === Operation.upgrade || operation === Operation.pulse;
    const isWork = command === Command.block || (command === Command.prepare && !isRoutine);
    this.hasWork ||= isWork;
    if (command === Command.request || (isWork && this.options.isNew)) this.end();
  }

  end(): void {
    if (this.ended) return;
    this.ended = true;
    const { stage } = this;
    this.stage = null;
    this.options.status.rehearses = false;
    stage?.close();
    this.options.onEnded();
  }

  private onTurn(): void {
    if (this.ended) return;
    const { timers, time } = this.options;
    const nowMs = time.monotonicMs();
    const verdict = nowMs < this.endMs ? this.judge(nowMs) : "end";
    if (verdict === "end" || (verdict === "play" && !this.play(nowMs + sliceMs))) {
      this.end();
      return;
    }
    // A follower with work must not fall behind, or its primary would slow down. That work warms it too.
    timers.timeout(this.next, verdict === "wait" || this.hasWork ? tickMs : 0);
    this.hasWork = false;
  }

  private judge(nowMs: number): "play" | "wait" | "end" {
    const { isNew, status, replica } = this.options;
    const health = isNew ? null : status.servingHealth;
    if (health !== null && health.condition !== "ready")
      return this.stage === null ? "wait" : "end";
    this.endMs = Math.min(this.endMs, nowMs + budgetMs);
    if (health === null) return "play";
    const reports = health.peers.flatMap((peer) =>
      peer.reachable ? [status.conditionOf(peer.replica)] : [],
    );
    const quorum = replica.quorums.replication;
    const ready = reports.filter((condition) => condition === "ready").length;
    const unknown = reports.filter((condition) => condition === null).length;
    if (health.role === "primary" || ready + unknown < quorum) return "end";
    if (ready >= quorum) return "play";
    status.askPeers();
    return "wait";
  }

  /** Returns false if nothing is left to play. */
  private play(untilMs: number): boolean {
    const { time, createStage } = this.options;
    try {
      this.stage ??= createStage();
      while (this.stage.step()) if (time.monotonicMs() >= untilMs) return true;
    } catch (error) {
      // The member has what it needs itself, and can serve cold.
      if (!(error instanceof MemoryError)) throw error;
    }
    return false;
  }
}
