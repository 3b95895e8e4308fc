/**
 * A backup's view of the cluster. It asks every replica for its state four times a second. That also starts every
 * spool, so that the backup can change to another replica without a gap.
 *
 * An idle cluster logs nothing, yet its backup must not look old. So the primary claims "no op after N has a timestamp
 * up to T". A primary that was replaced could be wrong about that.
 *
 * If the cluster's clock steps back, the end that records such a claim overstates by that much until the next one
 * replaces it.
 *
 * Invariant: a claim counts only after a replication quorum was still in the primary's view when asked afterwards.
 * Every view change includes one of those replicas, so no later view had begun at T.
 */

import { quorumsFor } from "../consensus/membership/quorums.ts";
import { formatLevel, levelLatest } from "../core/format-level.ts";
import { u64ReadNumber } from "../core/u128.ts";
import type { Memory } from "../wal/headers.ts";
import { historyText, readHistory } from "../wal/history.ts";
import {
  type BackupQuestion,
  backupHeader,
  levelMaxAskedBit,
  Outcome,
  stateBody,
  Topic,
} from "../wire/backup-message.ts";
import { frame } from "../wire/header.ts";
import type { Host } from "./host.ts";
import { checkIdentity, type Identity } from "./identity.ts";
import type { Moment } from "./names.ts";
import { readU64 } from "./prepares.ts";
import { PromptLink } from "./prompt-link.ts";

/** The way to one replica: a connection, or a call within the process. */
export interface BackupLink {
  readonly name: string;
  /** Why the last question got no answer, as a clause that names the replica. */
  readonly trouble: string;
  /** The last attempt reached no process, so rights and versions are not the cause. */
  readonly isUnreachable?: boolean;
  /**
   * Resolves with the whole message, which the caller may keep, or with null if none comes in time.
   * @param room - For the largest message. The answer may use it, because large allocations cause major collections.
   */
  ask(question: BackupQuestion, room?: Memory): Promise<Memory | null>;
}

interface ReplicaState {
  readonly replica: number;
  readonly identity: Identity;
  readonly view: number;
  readonly isNormal: boolean;
  readonly commit: number;
  readonly commitChecksum: Uint32Array;
  readonly checkpointOp: number;
  readonly levelMax: number;
  /** See `levelMaxAskedBit`. */
  readonly levelMaxAsked?: boolean;
  /** The ledger's format level. */
  readonly level: number;
  /** From a primary. */
  readonly claim: Moment | null;
}

export interface ReplicaReport extends ReplicaState {
  readonly link: BackupLink;
  /** Readings of a counter that orders questions and answers. */
  readonly askedAt: number;
  readonly answeredAt: number;
  /** The last op that the backup knew to be committed when it asked. */
  readonly knownOp: number;
}

const pollMs = 250;

export function outcomeOf({ words }: Memory): number {
  return words[backupHeader.word.outcome]!;
}

export function answerHistory({ words }: Memory): string {
  return historyText(readHistory(words, backupHeader.word.history));
}

interface ReplicasOptions {
  readonly host: Host;
  /** See prompt-link.ts. */
  readonly overdueMs: number;
  readonly signal: AbortSignal;
  readonly links: readonly BackupLink[];
  readonly cluster: bigint;
  /** What the backup has: its last op, and its latest restorable time. */
  readonly progress: () => { readonly op: number; readonly restorable: bigint };
}

export class Replicas {
  /** The latest claim that counts. */
  confirmed: (ReplicaReport & { readonly claim: Moment }) | null = null;
  confirmedMs = Number.NEGATIVE_INFINITY;
  /** The latest report of each link; none if its last question got no answer. */
  private readonly reports = new Map<BackupLink, ReplicaReport>();
  /** Each link's oldest claim that does not count yet. */
  private readonly claims = new Map<BackupLink, ReplicaReport>();
  /** The links whose last answer was of a release before 0.6.0. Nothing is copied from them. */
  readonly unsupported = new Set<BackupLink>();
  private events = 0;
  private readonly links: readonly PromptLink[];

  constructor(private readonly options: ReplicasOptions) {
    const { host, overdueMs, signal } = options;
    const pace = { host, overdueMs, signal, answers: 0 };
    this.links = options.links.map((link) => new PromptLink(link, pace));
  }

  /** Whether a replica is late, but has not failed yet. */
  get awaitsOne(): boolean {
    return this.links.some((link) => link.mayReturn);
  }

  /** Followers first, to spare the primary. */
  get answering(): ReplicaReport[] {
    const reports = this.links
      .filter((link) => !link.isOverdue)
      .flatMap((link) => this.reports.get(link) ?? []);
    return reports.sort((a, b) => Number(a.claim !== null) - Number(b.claim !== null));
  }

  get troubles(): string {
    const silent = this.links.filter((link) => !this.reports.has(link));
    return silent
      .map((link) =>
        this.unsupported.has(link) ? `${link.name} runs version 0.5.0 or earlier` : link.trouble,
      )
      .join("; ");
  }

  async askAll(): Promise<void> {
    await Promise.all(this.links.map((link) => this.ask(link)));
  }

  /** Runs until the signal aborts. */
  async poll(): Promise<void> {
    const { signal } = this.options;
    await Promise.all(
      this.links.map(async (link) => {
        while (!signal.aborted) {
          await this.ask(link);
          await this.options.host.sleep(pollMs, signal);
        }
      }),
    );
  }

  private async ask(link: BackupLink): Promise<void> {
    const { op, restorable } = this.options.progress();
    const askedAt = ++this.events;
    const words = new Uint32Array(BigUint64Array.of(restorable).buffer);
    const answer = await link.ask({
      topic: Topic.state,
      restorable: words,
      level: levelLatest.number,
    });
    if (answer !== null && isUnsupported(answer)) this.unsupported.add(link);
    else this.unsupported.delete(link);
    const state = answer === null ? null : readState(answer, this.options.cluster);
    if (state === null) {
      this.reports.delete(link);
      return;
    }
    const report = { ...state, link, askedAt, answeredAt: ++this.events, knownOp: op };
    this.reports.set(link, report);
    if (report.claim === null) this.claims.delete(link);
    else if (this.claims.get(link)?.view !== report.view) this.claims.set(link, report);
    for (const claimed of this.claims.values()) this.confirm(claimed);
  }

  private confirm(claimed: ReplicaReport): void {
    const { claim, view, identity, answeredAt, link } = claimed;
    const voters = new Set([claimed.replica]);
    for (const other of this.reports.values()) {
      const agrees = other.isNormal && other.view === view && other.askedAt > answeredAt;
      const belongs = other.identity.history === identity.history;
      if (agrees && belongs && other.replica < identity.replicaCount) voters.add(other.replica);
    }
    if (claim === null || voters.size < quorumsFor(identity.replicaCount).replication) return;
    this.confirmed = { ...claimed, claim };
    this.confirmedMs = this.options.host.monotonicMs();
    this.claims.delete(link);
  }
}

/** Releases before 0.6.0 state no level. */
function isUnsupported(answer: Memory): boolean {
  return outcomeOf(answer) === Outcome.ok && !answer.words[stateBody.word.level];
}

function readState(answer: Memory, cluster: bigint): ReplicaState | null {
  const { bytes, words } = answer;
  const at = stateBody.word;
  if (outcomeOf(answer) !== Outcome.ok || isUnsupported(answer)) return null;
  const replica = bytes[frame.at.replica]!;
  const fileId = readU64(words, at.fileId).toString(16);
  // A standby may be formatted again at any time, and so may a replica that has never taken part.
  const isFirst =
    words[at.isFirstFile] === 1 && words[at.normal] === 1 && replica < words[at.replicaCount]!;
  const identity = checkIdentity({
    cluster: `${cluster}`,
    history: answerHistory(answer),
    file: words[at.replicaCount] === 1 ? fileId : "",
    firstFiles: isFirst ? [...Array(replica).fill(""), fileId] : [],
    replicaCount: words[at.replicaCount],
    slotCount: words[at.slotCount],
    checkpointInterval: words[at.checkpointInterval],
    barOps: words[at.barOps],
    clientsMax: words[at.clientsMax],
  });
  const op = u64ReadNumber(words, at.op);
  const commit = u64ReadNumber(words, at.commit);
  const checkpointOp = u64ReadNumber(words, at.checkpointOp);
  const time = readU64(words, at.time);
  const levelMax = words[at.levelMax]! & ~levelMaxAskedBit;
  const inRange = [op, commit, checkpointOp].every(Number.isSafeInteger) && time < 2n ** 63n;
  if (identity === null || !inRange) return null;
  return {
    replica,
    identity,
    view: words[at.view]!,
    isNormal: words[at.normal] === 1,
    commit,
    commitChecksum: words.slice(at.commitChecksum, at.commitChecksum + 4),
    checkpointOp,
    levelMax: formatLevel(levelMax) === null ? 0 : levelMax,
    ...(levelMax !== words[at.levelMax] && { levelMaxAsked: true }),
    level: words[at.level]!,
    claim: time === 0n ? null : { op, time },
  };
}
