/**
 * Finds a bad state on the disks long before further faults turn it into a loss. Between two events, it asks the real
 * code what each voter would know after a power cut (after-power-cut.ts), and judges the answers.
 *
 *   a real or an imagined recovery ─▶ proven-nacks.ts; without damage, no uncertain head and no faulty slot
 *   superblock, join_view, view    ─▶ log-tree.ts
 *   all disks together             ─▶ votes-now.ts, spare-copies.ts
 *   journal write, acknowledgement ─▶ journal-order.ts
 *   pong, regained vote            ─▶ own-messages.ts
 *   election                       ─▶ voteless-journals.ts
 *   a checkpoint is opened         ─▶ synced-replies.ts
 *
 * A recovery is too slow to follow every write. One is imagined after every crash, damage and superblock update of a
 * disk. All disks are judged together on the same occasions, except after a mere checkpoint, and after every
 * `changesPerRound` changed sectors per voter. Each round also imagines damage to one replica's newest acknowledged op.
 * An op that takes the place of a truncated one is rare and delicate, so damage to it is imagined every time.
 *
 * The rules are those of today's code, so a disk that a release has written is left out until it is replaced.
 */
import type { Message } from "../../../src/bus/message-pool.ts";
import { OwnLog } from "../../../src/consensus/log/own-log.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { type Replica, Status } from "../../../src/consensus/replica.ts";
import { LogEnds } from "../../../src/consensus/view/log-ends.ts";
import { LogEnd } from "../../../src/consensus/view/new-log.ts";
import { headerWords, sectorSize } from "../../../src/core/limits.ts";
import { u64ReadNumber } from "../../../src/core/u128.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { pingHeader, pongHeader, viewHeader } from "../../../src/wire/replica-headers.ts";
import { viewBodyHeaderAt } from "../../../src/wire/replica-messages.ts";
import type { Canary } from "../canaries/canary.ts";
import { thisRelease } from "../levels/release.ts";
import type { Place } from "../place.ts";
import { uncounted } from "../reach/hits.ts";
import { watched } from "../watched.ts";
import {
  bothCopies,
  type ImaginedDamage,
  lostWrite,
  notStarted,
  type RecoveryPatch,
  type Restarted,
  restartNow,
} from "./after-power-cut.ts";
import { checksumNumber } from "./disk-facts.ts";
import type { Fail } from "./history.ts";
import { JournalOrder } from "./journal-order.ts";
import { LogTree } from "./log-tree.ts";
import { OwnMessages } from "./own-messages.ts";
import { ProvenNacks } from "./proven-nacks.ts";
import { checkSpareCopies, StateSyncs } from "./spare-copies.ts";
import { LatestReplies } from "./synced-replies.ts";
import { watchSyncingVoter, watchWaitingPrimary } from "./voteless-journals.ts";
import { VotesNow } from "./votes-now.ts";
import type { Witness } from "./witness.ts";

/** A prime, so that rounds fall on every step of a write and every slot. */
const changesPerRound = 29;

class Voter {
  /** An earlier release has run on this disk. */
  old = false;
  /** This disk has been damaged at some time. */
  scarred = false;
  /** `Atlas.damaged` after the last event. */
  damaged = 0;
  /** The disk has changed since `restarted` was found. */
  changed = true;
  superblockChanged = false;
  sequence = -1;
  /** The checkpoint in its superblock; −1 while that is incomplete. */
  completeOp = 0;
  restarted: Restarted = notStarted();
  /** By op: the checksum of the prepare that was last given to its journal. */
  readonly written = new Map<number, number>();
  /** By op, until it is acknowledged: what a lost write would leave, if the op replaces another prepare. */
  readonly replacing = new Map<number, ImaginedDamage>();

  constructor(
    readonly place: Place,
    readonly order: JournalOrder,
    readonly messages: OwnMessages,
  ) {}
}

export class DurableStates {
  private readonly voters: Voter[] = [];
  private readonly tree: LogTree;
  private readonly nacks: ProvenNacks;
  private readonly votes: VotesNow;
  private readonly syncs: StateSyncs;
  private readonly replies: LatestReplies;
  private readonly patch: RecoveryPatch;
  private readonly fail: Fail;
  /** Changed sectors since the last round. */
  private changes = 0;
  private roundDue = false;
  private rounds = 0;
  /** What this event has given cause to imagine or to check. */
  private readonly due: (() => void)[] = [];
  /** Damage to a journal or a lost disk may have taken a copy of the ops up to here; −1 if none has struck. */
  private harmedOp = -1;

  /** @param isDoomed - Whether the faults may have damaged this superblock beyond what opens. */
  constructor(
    private readonly witness: Witness,
    canary: Canary | null,
    private readonly isDoomed: (place: Place) => boolean,
  ) {
    const { replicaCount, quorums, checkpointInterval, fail } = witness.options;
    this.fail = fail;
    this.tree = new LogTree((op) => witness.copies.checksumOf(op), fail);
    this.nacks = new ProvenNacks(witness.acks, this.tree, fail);
    this.votes = new VotesNow(quorums, this.tree, fail);
    this.syncs = new StateSyncs(replicaCount, quorums.replication, checkpointInterval, fail);
    const { scarredReplies } = witness.options.atlas;
    this.replies = new LatestReplies((slot) => scarredReplies.has(slot), fail);
    this.patch = canary?.recovery ?? {};
    canary?.installChoice?.(this.votes.newLog);
    witness.acks.onAdded = (replica, op, checksum) => {
      const voter = this.voters[replica];
      if (voter?.old === false) this.acknowledges(voter, op, checksum);
    };
  }

  /** Call for each place in order, before the first event. */
  watch(place: Place): void {
    const { layout, atlas, replicaCount } = this.witness.options;
    if (place.standby || replicaCount === 1) return;
    const { index, disk } = place;
    const order = new JournalOrder(index, disk, layout, atlas, this.witness.facts, this.fail);
    const voter = new Voter(place, order, new OwnMessages(index, this.fail));
    this.voters.push(voter);
    disk.watchStable((sector) => {
      if (sector * sectorSize >= layout.repliesAt) return;
      voter.changed = true;
      if (sector * sectorSize < layout.headerRingAt) voter.superblockChanged = true;
      else this.changes += 1;
    });
  }

  // ── Processes ────────────────────────────────────────────────────────────────────────────────

  onStart({ index, launch }: Place): void {
    const voter = this.voters[index];
    if (voter === undefined) return;
    voter.old ||= launch.release !== thisRelease;
    voter.replacing.clear();
    voter.order.started();
    voter.messages.started();
  }

  onCrash(): void {
    this.roundDue = true;
  }

  /** Call while the old disk is still there. */
  losingDisk({ index }: Place): void {
    const voter = this.voters[index];
    if (voter === undefined) return;
    this.witness.facts.started(index);
    voter.messages.diskLost(this.witness.facts.superblock(index).view);
    this.votes.diskLost(index);
    voter.old = false;
    voter.scarred = false;
    voter.completeOp = 0;
    voter.written.clear();
    voter.changed = true;
    this.roundDue = true;
  }

  onWrite({ index }: Place, fileAt: number): void {
    const voter = this.voters[index];
    if (voter?.old === false) voter.order.writes(fileAt);
  }

  follow({ index }: Place, parts: ReplicaParts): void {
    const { replica, journal } = parts;
    this.replies.follow(parts);
    const voter = this.voters[index];
    if (voter === undefined) return;
    const { tree } = this;
    journal.writePrepare = watched(journal.writePrepare, {
      before: (buffer) => {
        tree.add(buffer.words, 0);
        this.writes(voter, headerOp(buffer.words, 0), checksumNumber(buffer.words, 0));
      },
    });
    replica.replaceLog = watched(replica.replaceLog, {
      before: (_head, words, at) => {
        if (replica.isPrimary) tree.chose(replica.view, words, at);
      },
    });
    const bus = replica["peers"]["bus"];
    bus.sendToReplica = watched(bus.sendToReplica, {
      before: (_to, message) => {
        if (message.bytes[frame.at.command] === Command.prepare) tree.add(message.words, 0);
        else if (!voter.old) this.sends(voter, replica, message);
      },
    });
    if (!voter.old) this.followCurrent(voter, replica);
  }

  private followCurrent({ messages, place }: Voter, replica: Replica): void {
    const { superblock, watch, clock } = replica;
    replica.joinCluster = watched(replica.joinCluster, {
      after: () => {
        if (replica.status === Status.recoveringHead) return;
        const ownLog = new OwnLog(replica);
        this.patch.ownLog?.(ownLog);
        const end = new LogEnd();
        ownLog.describe(end);
        this.nacks.check(place.index, end, "after its recovery");
      },
    });
    superblock.updateRecovered = watched(superblock.updateRecovered, {
      before: (_view, logView) => messages.regainsVote(logView),
    });
    replica.commitNext = watched(replica.commitNext, {
      before: () => {
        const op = replica.commitMax + 1;
        this.due.push(() => this.syncs.commits(place.index, op));
      },
    });
    const fail = (reason: string): never => this.fail(`${place.name} ${reason}`);
    watchSyncingVoter(replica, fail);
    watchWaitingPrimary(replica, fail);
    // The clock gets every pong that counts.
    let echo = 0;
    watch.onPong = watched(watch.onPong, {
      before: (message) => {
        echo = checksumNumber(message.words, pongHeader.word.monotonic);
      },
    });
    clock.onPong = watched(clock.onPong, { before: () => messages.countsPong(echo) });
  }

  private writes({ written, replacing, place }: Voter, op: number, checksum: number): void {
    if ((written.get(op) ?? checksum) !== checksum) {
      replacing.set(op, lostWrite(place.disk, this.witness.options.layout, op));
    }
    written.set(op, checksum);
  }

  private acknowledges(voter: Voter, op: number, checksum: number): void {
    const { facts, copies, options } = this.witness;
    const { index } = voter.place;
    voter.order.acknowledges(op, checksum);
    const { syncing, checkpointOp } = facts.superblock(index);
    // A checkpoint becomes durable only after a later op has committed.
    if (syncing) this.syncs.acknowledges(index, op, Math.max(copies.max, checkpointOp + 1));
    const lost = voter.replacing.get(op);
    if (lost === undefined) return;
    voter.replacing.delete(op);
    this.due.push(() => {
      this.imagine(
        voter,
        bothCopies(options.layout, op),
        `if both copies of op ${op} went bad now`,
      );
      this.imagine(voter, lost, `if the write of op ${op} had been lost`);
    });
  }

  private sends({ messages, place }: Voter, replica: Replica, message: Message): void {
    const { bytes, words } = message;
    const command = bytes[frame.at.command];
    if (command === Command.ping) messages.pinged(checksumNumber(words, pingHeader.word.monotonic));
    else if (command === Command.joinView) {
      const ends = new LogEnds(replica.replicaCount, place.index);
      uncounted(() => ends.learn(message));
      const end = ends.list[place.index]!;
      this.checkHeaders(`${place.name} reports in join_view`, end);
      this.votes.reported(place.index, words[frame.word.view]!, end);
    } else if (command === Command.view && words[viewHeader.word.checkpointOnly] !== 1) {
      const headers = words.subarray(viewBodyHeaderAt(0), words[frame.word.size]! / 4);
      const checkpointOp = u64ReadNumber(words, viewHeader.word.checkpointOp);
      const claim = `${place.name} reports in view`;
      this.tree.check(claim, words[frame.word.view]!, checkpointOp, headers);
    }
  }

  private checkHeaders(claim: string, end: LogEnd): void {
    const headers = end.headers.subarray(0, end.headerCount * headerWords);
    this.tree.check(claim, end.logView, end.checkpointOp, headers);
  }

  // ── Disks ────────────────────────────────────────────────────────────────────────────────────

  afterEvent(): void {
    const { voters, witness } = this;
    const { atlas } = witness.options;
    for (let index = 0; index < voters.length; index += 1) {
      const voter = voters[index]!;
      const damaged = atlas.damaged(index);
      if (damaged > voter.damaged) {
        voter.scarred = true;
        this.roundDue = true;
      }
      voter.damaged = damaged;
      // Damaged blocks and replies take no op.
      const isHarmed = damaged > atlas.damagedOutsideJournal(index) || atlas.isLost(index);
      if (isHarmed) this.harmedOp = witness.acks.opMax;
    }
    for (const voter of voters) if (voter.superblockChanged) this.afterSuperblockWrite(voter);
    while (this.due.length > 0) this.due.pop()!();
    if (this.roundDue || this.changes > changesPerRound * voters.length) this.round();
  }

  private afterSuperblockWrite(voter: Voter): void {
    voter.superblockChanged = false;
    const { index } = voter.place;
    const stored = this.witness.facts.superblock(index);
    if (stored.sequence === voter.sequence) return;
    voter.sequence = stored.sequence;
    if (!stored.syncing) this.syncs.hasComplete(index, stored.checkpointOp);
    else if (!voter.old) this.syncs.givesUp(index, voter.completeOp);
    voter.completeOp = stored.syncing ? -1 : stored.checkpointOp;
    if (voter.old) return;
    const before = voter.restarted;
    const { view, logView, syncing, replacing } = this.restart(voter);
    const sameViews = view === before.view && logView === before.logView;
    this.roundDue ||= !sameViews || syncing !== before.syncing || replacing !== before.replacing;
  }

  private restart(voter: Voter): Restarted {
    if (!voter.changed) return voter.restarted;
    const { name, index, disk } = voter.place;
    const restarted = restartNow(disk, this.patch);
    const { refusal, logView, checkpointOp, recorded, end, faulty } = restarted;
    voter.restarted = restarted;
    voter.changed = false;
    if (refusal !== null && !(this.isDoomed(voter.place) && /superblock/i.test(refusal))) {
      this.fail(`after a power cut now, ${name} would not start: ${refusal}`);
    }
    this.tree.check(`${name} records in its superblock`, logView, checkpointOp, recorded);
    if (end !== null) {
      this.checkHeaders(`after a power cut now, ${name} would report`, end);
      this.nacks.check(index, end, "after a power cut now");
    }
    if (!voter.scarred && (restarted.headUncertain || faulty.length > 0)) {
      const what = restarted.headUncertain ? "its head" : `op ${faulty[0]}`;
      this.fail(`${name} has no damage, but after a power cut now it would be unsure of ${what}`);
    }
    return restarted;
  }

  private round(): void {
    const { voters } = this;
    const { acks, copies } = this.witness;
    this.roundDue = false;
    this.changes = 0;
    if (voters.length === 0) return;
    const disks = voters.map((voter) =>
      voter.old || this.restart(voter).refusal !== null ? null : voter.restarted,
    );
    this.votes.check(disks, [...copies.newestByView, ...acks.committable(copies)]);
    this.votes.checkDecides(disks.map((disk, index) => (voters[index]!.scarred ? null : disk)));
    if (this.isUnharmed(disks)) checkSpareCopies(disks, copies, this.fail);
    this.rounds += 1;
    this.imagineDamage(voters[this.rounds % voters.length]!);
  }

  /** No journal was ever damaged or lost, or all have complete checkpoints beyond the ops that this concerned. */
  private isUnharmed(disks: readonly (Restarted | null)[]): disks is Restarted[] {
    const { harmedOp } = this;
    if (disks.includes(null)) return false;
    if (harmedOp === -1) return true;
    if (disks.some((disk) => disk!.syncing || disk!.checkpointOp <= harmedOp)) return false;
    this.harmedOp = -1;
    return true;
  }

  private imagineDamage(voter: Voter): void {
    const { end } = voter.restarted;
    const op = end === null ? -1 : this.nacks.newest(voter.place.index, end);
    if (op === -1) return;
    const damage = bothCopies(this.witness.options.layout, op);
    this.imagine(voter, damage, `if both copies of op ${op} went bad now`);
  }

  /** Only on a sound disk: a lost write and damage to its other copy would together be outside the fault model. */
  private imagine({ old, damaged, place }: Voter, damage: ImaginedDamage, when: string): void {
    if (old || damaged > 0) return;
    const { end } = restartNow(place.disk, this.patch, damage);
    if (end !== null) this.nacks.check(place.index, end, when);
  }
}
