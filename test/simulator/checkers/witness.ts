/**
 * Checks every replica after each step, and every message before it is sent. This exposes at once the bugs that would
 * need further failures to cause harm.
 *
 *   after a message, and a turn that did something
 *                            ─▶ Replica.invariants
 *                            ─▶ numbers that only rise; a log that ends earlier only in a newer view
 *                            ─▶ newly committed ops (committed-copies.ts), logs taken over (quorum-acks.ts)
 *   before a message is sent ─▶ sent-messages.ts
 *   before a view or log changes
 *                            ─▶ view-grounds.ts, relearned-heads.ts
 *   before a replacement regains its vote
 *                            ─▶ its disk holds the log that it was given
 *   after a tick             ─▶ journal-gaps.ts
 *   after a start or a new log
 *                            ─▶ log-origins.ts
 *   after journal I/O        ─▶ journal-claims.ts
 */

import type { Message } from "../../../src/bus/message-pool.ts";
import type { Quorums } from "../../../src/consensus/membership/quorums.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { type Replica, Status } from "../../../src/consensus/replica.ts";
import { headerWords } from "../../../src/core/limits.ts";
import type { DataFileLayout } from "../../../src/wal/data-file.ts";
import { headerOp, headerView } from "../../../src/wal/headers.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { viewHeader } from "../../../src/wire/replica-headers.ts";
import type { Atlas } from "../atlas.ts";
import { watched } from "../watched.ts";
import { CommittedCopies } from "./committed-copies.ts";
import { checksumNumber, DiskFacts, type Machine } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import { watchJournalClaims } from "./journal-claims.ts";
import { JournalGaps } from "./journal-gaps.ts";
import { LogOrigins } from "./log-origins.ts";
import { QuorumAcks } from "./quorum-acks.ts";
import { RelearnedHeads } from "./relearned-heads.ts";
import { SentMessages } from "./sent-messages.ts";
import { ViewGrounds } from "./view-grounds.ts";

export interface WitnessOptions {
  readonly machines: readonly Machine[];
  readonly layout: DataFileLayout;
  readonly atlas: Atlas;
  readonly replicaCount: number;
  readonly quorums: Quorums;
  readonly checkpointInterval: number;
  readonly fail: Fail;
  /** A checker has objected to this message, which therefore never arrives. */
  readonly onObjection?: (replica: number, message: Uint8Array) => void;
}

export class Witness {
  readonly facts: DiskFacts;
  readonly acks: QuorumAcks;
  readonly copies: CommittedCopies;
  readonly sent: SentMessages;
  readonly origins: LogOrigins;
  readonly heads: RelearnedHeads;
  /** Bit per replica that has ever lost its disk. A late ping can report the loss after the rebuild. */
  private everLost = 0;

  constructor(readonly options: WitnessOptions) {
    const { layout, machines, atlas, quorums, replicaCount, checkpointInterval, fail } = options;
    this.facts = new DiskFacts(layout, machines, atlas);
    const { facts } = this;
    const replicationQuorum = quorums.replication;
    this.acks = new QuorumAcks(replicationQuorum, fail);
    const { acks } = this;
    this.copies = new CommittedCopies({ replicaCount, replicationQuorum, facts, acks, fail });
    const { copies } = this;
    this.sent = new SentMessages({ replicaCount, checkpointInterval, facts, acks, copies, fail });
    this.origins = new LogOrigins(fail);
    this.heads = new RelearnedHeads(fail);
  }

  /** A process starts, and with it this replica. */
  follow(parts: ReplicaParts): void {
    this.facts.started(parts.replica.replica);
    this.copies.check();
    new Followed(this, parts.replica).listen();
  }

  diskLost(replica: number): void {
    this.acks.diskLost(replica);
    this.origins.diskLost(replica);
    this.everLost |= 1 << replica;
  }

  /** One of two replicas may change views alone when the other has lost its file. */
  viewChangeQuorum(replica: number): number {
    const { replicaCount, quorums } = this.options;
    const alone = replicaCount === 2 && (this.everLost & (1 << (1 - replica))) !== 0;
    return alone ? 1 : quorums.viewChange;
  }
}

/** One incarnation of a replica. */
class Followed {
  private readonly name: string;
  private status: number = Status.recovering;
  private view = 0;
  private logView = 0;
  private op = 0;
  private commitMin = 0;
  private commitMax = 0;
  /** The message that was judged last, and a part of its checksum: it is sent to all others. */
  private judged: Message | null = null;
  private judgedChecksum = 0;
  /** The lowest head among the logs adopted so far. A lost file may have acknowledged every op up to it. */
  private adoptedHeadMin = Number.POSITIVE_INFINITY;
  /** Null for a single replica and a standby, which never change views. */
  private grounds: ViewGrounds | null = null;
  /** The replica could not trust the end of its log when the current message arrived. */
  private uncertain = false;

  constructor(
    private readonly witness: Witness,
    private readonly replica: Replica,
  ) {
    this.name = `r${replica.replica}`;
  }

  listen(): void {
    const { replica } = this;
    replica.onMessage = watched(replica.onMessage, {
      before: (message) => this.beforeReceiving(message),
      after: () => this.look(),
    });
    // A loop turn follows every tick, and most turns do nothing.
    replica.flush = watched(replica.flush, {
      after: () => {
        if (!this.quiet) this.look();
      },
    });
    if (replica.replicaCount === 1 || replica.isStandby) return;
    this.listenToViews();
    this.listenToRepair();
    const { journal } = replica;
    watchJournalClaims(journal, (reason) => this.fail(reason));
    journal.writePrepare = watched(journal.writePrepare, {
      before: (buffer) => this.beforeWriting(headerOp(buffer.words, 0)),
    });
    replica["onDurable"] = watched(replica["onDurable"], {
      before: (prepare) => {
        if (replica.isNormalPrimary && !this.isTruncated(prepare.words)) {
          this.acknowledgesOwn(prepare.words, 0);
        }
      },
    });
    const bus = replica["peers"]["bus"];
    bus.sendToReplica = watched(bus.sendToReplica, {
      before: (_to, message) => this.beforeSending(message),
    });
  }

  private listenToViews(): void {
    const { replica } = this;
    const { peers, replica: own, replicaCount } = replica;
    const quorum = (): number => this.witness.viewChangeQuorum(own);
    const grounds = new ViewGrounds(own, replicaCount, quorum, (reason) => this.fail(reason));
    this.grounds = grounds;
    // Not on the bus: a replica's own vote and log count even if it has no free message to send them in.
    peers.exitView = watched(peers.exitView, { before: () => grounds.voted(own, replica.view) });
    peers.joinView = watched(peers.joinView, {
      before: (fields, headers, count) =>
        grounds.offered(
          own,
          replica.view,
          fields.logView,
          headers.subarray(0, count * headerWords),
        ),
    });
    replica.enterView = watched(replica.enterView, {
      before: (view) => grounds.enters(view, replica.isNormalPrimary ? replica.view : -1),
    });
    replica.replaceLog = watched(replica.replaceLog, {
      before: (head, words, at) => {
        if (replica.isPrimary) {
          grounds.chooses(replica.view, head, checksumNumber(words, at));
          this.witness.origins.chose(own, replica.view, head);
        } else if (this.uncertain) {
          grounds.adoptsWhileUncertain(replica.view);
        }
        const { quorums } = this.witness.options;
        if (replica.superblock.recovering)
          grounds.replacesLostLog(replica.view, quorums.viewChange);
        if (this.uncertain) this.witness.heads.adopts(own, { view: replica.view, op: head });
        this.adoptedHeadMin = Math.min(this.adoptedHeadMin, head);
      },
    });
  }

  private listenToRepair(): void {
    const { replica } = this;
    const { peers, superblock } = replica;
    const gaps = new JournalGaps(replica, (reason) => this.fail(reason));
    replica.tick = watched(replica.tick, { after: () => gaps.tick() });
    peers.getPrepare = watched(peers.getPrepare, { before: () => gaps.asked() });
    superblock.updateRecovered = watched(superblock.updateRecovered, {
      before: () => this.beforeRegainingVote(),
    });
  }

  private beforeReceiving(message: Message): void {
    const { replica, grounds } = this;
    if (grounds === null) return;
    const { bytes, words } = message;
    if (bytes[frame.at.command] === Command.view && words[viewHeader.word.checkpointOnly] !== 1) {
      this.witness.origins.received(replica.replica, words[frame.word.view]!);
    }
    this.uncertain = replica.status === Status.recoveringHead || replica.superblock.recovering;
    grounds.received(bytes, words);
  }

  /** From now on the replica nacks what it lacks, so it must hold all that its lost file may have acknowledged. */
  private beforeRegainingVote(): void {
    const { facts } = this.witness;
    const { replica } = this.replica;
    if (!Number.isFinite(this.adoptedHeadMin)) this.fail("regains its vote without a log");
    for (let op = facts.superblock(replica).checkpointOp + 1; op <= this.adoptedHeadMin; op += 1) {
      const checksum = this.checksumOf(op);
      if (facts.holds(replica, op, checksum)) continue;
      this.fail(`regains its vote, but its disk lacks the prepare of op ${op}`);
    }
  }

  /** After a crash, the journal's content counts as the log that the superblock names. */
  private beforeWriting(op: number): void {
    const { replica, witness } = this;
    const { logView } = witness.facts.superblock(replica.replica);
    if (logView === replica.logView) return;
    this.fail(
      `journals op ${op} of the log of view ${replica.logView}, and its disk has that of view ${logView}`,
    );
  }

  private beforeSending(message: Message): void {
    const { words } = message;
    if (message === this.judged && words[frame.word.checksum] === this.judgedChecksum) return;
    this.judged = message;
    this.judgedChecksum = words[frame.word.checksum]!;
    // The message may follow from a commit that has just happened.
    this.noticeCommits();
    const { replica } = this.replica;
    this.witness.heads.sends(replica, message.bytes, words);
    try {
      this.witness.sent.judge(replica, message.bytes, words);
    } catch (error) {
      this.witness.options.onObjection?.(replica, message.bytes.subarray(0, message.size));
      throw error;
    }
  }

  private fail(reason: string): never {
    return this.witness.options.fail(`${this.name}: ${reason}`);
  }

  // ── After each call ──────────────────────────────────────────────────────────────────────────

  /** The replica's position is unchanged since the last check. A message follows any other change. */
  private get quiet(): boolean {
    const { replica } = this;
    return (
      replica.op === this.op &&
      replica.commitMin === this.commitMin &&
      replica.commitMax === this.commitMax &&
      replica.status === this.status &&
      replica.view === this.view &&
      replica.logView === this.logView
    );
  }

  private look(): void {
    const { replica } = this;
    const { status } = replica;
    if (status === Status.recovering || status === Status.stopped) return;
    const broken = replica.invariants();
    if (broken !== null) this.fail(broken);
    if (this.status !== Status.recovering) this.compare();
    this.noticeCommits();
    if (replica.logView !== this.logView && this.status !== Status.recovering) this.tookLog();
    const changed = status !== this.status || replica.logView !== this.logView;
    if (changed && this.grounds !== null) {
      this.witness.origins.check(replica.replica, replica.logView, replica.op);
    }
    if (status !== this.status && replica.isNormalPrimary) this.begins();
    this.status = status;
    this.view = replica.view;
    this.logView = replica.logView;
    this.op = replica.op;
    this.commitMin = replica.commitMin;
  }

  private compare(): void {
    const { replica } = this;
    if (replica.view < this.view) this.fail(`back from view ${this.view} to view ${replica.view}`);
    if (replica.logView < this.logView) {
      this.fail(`back from the log of view ${this.logView} to that of view ${replica.logView}`);
    }
    if (replica.commitMin < this.commitMin || replica.commitMax < this.commitMax) {
      this.fail(`forgot that op ${this.commitMax} is committed, and op ${this.commitMin} executed`);
    }
    if (
      replica.op < this.op &&
      replica.logView === this.logView &&
      this.status !== Status.recoveringHead
    ) {
      this.fail(`the log of view ${this.logView} ended at op ${this.op}, and now at ${replica.op}`);
    }
  }

  /** The replica knows of more committed ops, from its own count or from a primary. */
  private noticeCommits(): void {
    const { replica, witness } = this;
    const { commitMax, logView } = replica;
    if (commitMax === this.commitMax) return;
    const { copies } = witness;
    // It may have left the view since.
    const normal = replica.status === Status.normal || this.status === Status.normal;
    const leads = normal && replica.primaryOf(logView) === replica.replica;
    // A cluster of one counts again, at each start, what it finds in its log.
    const first = this.status === Status.recovering ? copies.max : this.commitMax;
    for (let op = first + 1; op <= commitMax; op += 1) {
      if (leads) copies.commit(replica.replica, logView, op, this.checksumOf(op));
      else if (op > copies.max) this.fail(`counts op ${op} as committed, and no primary does`);
    }
    this.commitMax = commitMax;
    const view = copies.viewOf(commitMax);
    // The op that a newer view committed may differ from the one in this log.
    if (view <= logView || commitMax <= replica.superblock.checkpointOp) return;
    this.fail(
      `has the log of view ${logView}, and counts op ${commitMax} as committed, which view ${view} has committed`,
    );
  }

  // ── Views ────────────────────────────────────────────────────────────────────────────────────

  /** The checksum of the log's prepare at that op, or −1 while its header is unknown. */
  private checksumOf(op: number): number {
    const { journal } = this.replica;
    if (!this.replica["chain"].trusts(op)) return -1;
    return checksumNumber(journal.headers, journal.headerAt(op));
  }

  /** A slow write can end after a view change has dropped its op. The primary does not count it. */
  private isTruncated(prepare: Uint32Array): boolean {
    const op = headerOp(prepare, 0);
    if (op > this.replica.op) return true;
    const checksum = this.checksumOf(op);
    return checksum !== -1 && checksum !== checksumNumber(prepare, 0);
  }

  private tookLog(): void {
    const { replica, witness } = this;
    const { logView: view, op: head } = replica;
    const { checkpointOp } = replica.superblock;
    const checksumOf = (op: number): number => this.checksumOf(op);
    const log = { view, head, checkpointOp, checksumOf };
    witness.copies.tookLog(replica.replica, log);
    witness.acks.tookLog(replica.replica, log, witness.copies);
    if (replica.isPrimary) this.countJoined();
  }

  /** A new log follows from the logs of a quorum, so a quorum must have entered the view durably. */
  private countJoined(): void {
    const { replicaCount, atlas } = this.witness.options;
    const quorum = this.witness.viewChangeQuorum(this.replica.replica);
    const { view } = this.replica;
    let joined = 0;
    for (let replica = 0; replica < replicaCount; replica += 1) {
      const there = this.witness.facts.superblock(replica).view >= view;
      if (there || atlas.isLost(replica)) joined += 1;
    }
    if (joined >= quorum) return;
    this.fail(
      `chose the log of view ${view}, to which ${joined} replicas have gone: it takes ${quorum}`,
    );
  }

  /** The primary of a new view counts all of the log as acknowledged by itself. */
  private begins(): void {
    const { replica } = this;
    const { journal } = replica;
    for (let op = replica.commitMin + 1; op <= replica.op; op += 1) {
      const at = journal.headerAt(op);
      // The writes of ops that it has already prepared are still in flight.
      if (headerView(journal.headers, at) < replica.view) this.acknowledgesOwn(journal.headers, at);
    }
  }

  private acknowledgesOwn(words: Uint32Array, at: number): void {
    const { replica, witness } = this;
    const op = headerOp(words, at);
    const checksum = checksumNumber(words, at);
    if (!witness.facts.holds(replica.replica, op, checksum)) {
      const what = witness.facts.describe(replica.replica, op, checksum);
      this.fail(`leads view ${replica.view} and counts op ${op} as durable, and on disk ${what}`);
    }
    witness.acks.add(replica.replica, replica.view, op, checksum);
  }
}
