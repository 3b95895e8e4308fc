/**
 * One round: some real replicas boot from their disks, elect a primary, repair, and take requests, until nothing more
 * happens. The judge follows it, and the timeline records it.
 *
 * Invariant: a round is determined by its state and its plan.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { Status } from "../../../src/consensus/replica.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { Cluster, fromClient, fromReplica, type Node } from "../../consensus/cluster.ts";
import { TestClient } from "../../replica/test-client.ts";
import type { Canary } from "../../simulator/canaries/canary.ts";
import { OwnMessages } from "../../simulator/checkers/own-messages.ts";
import { FileOperation } from "../../support/submitted-file-io.ts";
import { hang, LateStates } from "../delays.ts";
import { follow } from "../follow.ts";
import { type Fact, fail, type Letter } from "../judge.ts";
import { reuseMemory, shrink } from "../small-replica.ts";
import { Disk, layout, type Position, positionOf, replicas } from "./disk.ts";
import type { State } from "./state.ts";
import { StateJudge } from "./state-judge.ts";
import { type Clock, Timeline } from "./timeline.ts";

export interface Plan {
  /** The replicas that run. */
  readonly running: readonly number[];
  readonly requests: number;
  /** The requests arrive together, not each after the reply to the one before. */
  readonly together?: boolean;
  /** By replica: of the ops that it is sent, the one with this index never arrives, not even by repair. */
  readonly gaps?: readonly (number | null)[];
  /** No block arrives, so a state sync does not end. */
  readonly withoutBlocks?: boolean;
  /** A replica receives the latest old message of each kind and sender again whenever its view or status changes. */
  readonly late?: boolean;
  /**
   * Right after preparing the last request, the primary hands over to the replica so many places on, even if that is
   * down. With `hangs`, its superblock waits until the others have answered the request.
   */
  readonly handover?: { readonly places: number; readonly hangs: boolean };
  /** This replica's state opens when the others have answered, or with `mayLead` once it has chosen a log. */
  readonly lateState?: { readonly replica: number; readonly mayLead: boolean };
}

export interface RoundOptions {
  /** Rounds before this one. */
  readonly depth: number;
  /** Whether every step yields states. Otherwise only the end does, and a sync or a rebuild that begins or ends. */
  readonly everyStep: boolean;
  /** A round that need not serve ends when no disk has changed for this long. */
  readonly quietSeconds: number;
  readonly canary: Canary | undefined;
}

const ticksPerSecond = 100;
const tickNs = 10_000_000n;
/** A cluster that must serve has this long. */
const secondsMax = 60;
/** A round that need not serve ends after this many views, when every replica has had its turn. */
const viewsMax = replicas.length;
const retryTicks = 10;
/** Requests wait this long for all replicas to follow. Earlier power cuts give the states in which one has not. */
const joinTicks = 200;

class Member {
  readonly messages: OwnMessages;
  /** The ops that it was sent, in order. */
  readonly offered: number[] = [];
  /** Its view and status when it last got the late messages. */
  situation = "";

  constructor(
    readonly node: Node,
    public position: Position,
  ) {
    this.messages = new OwnMessages(node.index, fail);
  }
}

export class Round {
  readonly timeline: Timeline;
  private readonly judge: StateJudge;
  private readonly cluster: Cluster;
  /** By replica, also those that stay down. */
  private readonly members: readonly Member[];
  private readonly running: readonly Member[];
  private readonly late: readonly Letter[];
  private readonly packets: (Letter & { clock: Clock })[] = [];
  /** By sender, receiver and command: the clock of the last message that the timeline has. */
  private readonly lettersNoted = new Map<string, Clock>();
  private readonly lateStates = new LateStates();
  private ticks = 0;
  private changedAt = 0;
  private electedAt: number | null = null;

  constructor(
    private readonly state: State,
    private readonly plan: Plan,
    private readonly options: RoundOptions,
  ) {
    this.timeline = new Timeline(state);
    this.judge = new StateJudge(state, options.canary);
    this.late = plan.late === true ? [...this.judge.letters.values()] : [];
    this.cluster = new Cluster(replicas.length, { stopped: true });
    this.cluster.loses = (from, to, bytes) => {
      this.send(from, to, bytes);
      return true;
    };
    this.members = this.cluster.nodes.map(
      (node) => new Member(node, state.disks[node.index]!.position),
    );
    this.running = plan.running.map((replica) => this.members[replica]!);
  }

  /** Throws if the replicas break a rule, or do not serve although they must. */
  run(): void {
    const { state, plan, judge } = this;
    this.boot();
    const isWhole = plan.running.length === replicas.length;
    const canVote = (isWhole ? !judge.mayWait : !judge.isHarmed) && plan.gaps === undefined;
    const mustServe = canVote && plan.withoutBlocks !== true;
    const mustElect = canVote && !judge.isHarmed;
    const viewLast = Math.max(...state.disks.map(({ position }) => position.view)) + viewsMax;
    while (!this.hasServed) {
      if (mustServe || (mustElect && !this.hasElected)) {
        if (this.ticks > secondsMax * ticksPerSecond) fail(this.stallText());
      } else if (
        this.ticks - this.changedAt > this.options.quietSeconds * ticksPerSecond ||
        this.running.some(({ position }) => position.view > viewLast)
      ) {
        break;
      }
      this.tick();
    }
    if (!this.options.everyStep) this.stepAll();
  }

  private stallText(): string {
    const notes = this.running.map(({ node }) => `r${node.index} said "${node.notes.at(-1)}"`);
    const what = this.hasElected ? "the cluster has not recovered" : "no primary has a quorum";
    return `${what} after ${secondsMax} s; ${notes.join("; ")}`;
  }

  /** There is a primary, and a follower to make a quorum with it. */
  private get hasElected(): boolean {
    const view = this.cluster.primary?.replica.view;
    return this.running.some(
      ({ node: { replica } }) => replica.isNormalFollower && replica.view === view,
    );
  }

  private get hasAnswered(): boolean {
    const { others } = this.cluster;
    return others.length === this.plan.requests && !others.some(isWaiting);
  }

  /** Every request is answered, and every running replica has executed it and has a vote. */
  private get hasServed(): boolean {
    const { cluster, plan } = this;
    if (!this.hasAnswered) return false;
    const isWhole = ({ position }: Member) => !position.replacing && !position.syncing;
    return this.running.every(isWhole) && cluster.level(plan.running);
  }

  // ── Running ──────────────────────────────────────────────────────────────────────────────────

  /** The wall clock goes on between rounds, and the monotonic clock begins again. */
  private boot(): void {
    const { time } = this.cluster;
    const { depth, canary } = this.options;
    reuseMemory();
    time.now += BigInt(depth * 2 * secondsMax * ticksPerSecond) * tickNs;
    time.monotonicMs = () => (this.ticks + 1) * 10;
    time.monotonicNs = (target, at) => {
      const ns = time.monotonicMs() * 1e6;
      target.set([ns % 2 ** 32, Math.floor(ns / 2 ** 32)], at);
    };
    if (this.plan.lateState !== undefined) this.lateStates.delay(this.plan.lateState.replica);
    for (const member of this.running) {
      const { node } = member;
      shrink(node, canary, (parts) => {
        this.lateStates.onStart(parts);
        this.follow(member, parts);
      });
      node.io = this.state.disks[node.index]!.copy();
      const carryOut = node.io["carryOut"].bind(node.io);
      node.io["carryOut"] = (operation) => {
        const result = carryOut(operation);
        if (operation.kind === FileOperation.write) this.wrote(member, operation.fileAt);
        return result;
      };
      node.start();
    }
  }

  private tick(): void {
    this.ticks += 1;
    this.cluster.time.now += tickNs;
    this.endDelays();
    if (this.running.length < replicas.length) this.shortenVetting();
    for (const { node } of this.running) node.tick();
    do this.settle();
    while (this.request());
    if (this.ticks % retryTicks !== 0) return;
    for (const { inFlight } of this.cluster.others.filter(isWaiting)) {
      this.cluster.primary?.receive(inFlight!, fromClient);
    }
  }

  private endDelays(): void {
    const { hasAnswered, plan } = this;
    for (const { node } of this.running) {
      const leads = node.replica.isPrimary && node.replica.hasLog;
      if (hasAnswered || (leads && plan.lateState?.mayLead === true))
        this.lateStates.open(node.index);
      if (hasAnswered) node.io.stalled.clear();
    }
  }

  /** A start would wait 1.5 s for the replica that stays down. That costs time, and would pass for a quiet round. */
  private shortenVetting(): void {
    for (const { node } of this.running) {
      const start = node.replica.watch["start"];
      if (start["acceptedAt"] !== Infinity) start["acceptedAt"] = -Infinity;
    }
  }

  /** Gives the primary the next requests. Returns false if it is not their time. */
  private request(): boolean {
    const { plan, cluster } = this;
    const { others, primary } = cluster;
    if (primary === null || others.length === plan.requests || others.some(isWaiting)) return false;
    this.electedAt ??= this.ticks;
    const haveJoined = this.running.every(({ node }) => node.replica.status === Status.normal);
    if (!haveJoined && this.ticks - this.electedAt < joinTicks) return false;
    // Each request registers a new client, so that it depends on no session of an earlier round.
    do {
      const client = new TestClient(1000 * (this.options.depth + 1) + others.length);
      others.push(client);
      primary.receive(client.register(), fromClient);
    } while (plan.together === true && others.length < plan.requests);
    if (plan.handover !== undefined && others.length === plan.requests) {
      primary.turn();
      if (plan.handover.hangs) hang(primary, "superblock");
      primary.replica.handover["passTo"]((primary.index + plan.handover.places) % replicas.length);
    }
    return true;
  }

  /** Disks go first. A write then depends only on the messages that came before it began. */
  private settle(): void {
    for (;;) {
      for (const member of this.running) this.work(member);
      const packet = this.packets.shift();
      if (packet === undefined) return;
      const { node } = this.members[packet.to]!;
      this.timeline.hear(packet.to, packet.clock);
      node.receive(packet.bytes, fromReplica);
    }
  }

  private work(member: Member): void {
    const { node } = member;
    do {
      this.deliverLate(member);
      if (node.opened) node.turn();
    } while (node.io.step());
  }

  private deliverLate(member: Member): void {
    if (this.late.length === 0) return;
    const { node } = member;
    const { status, view, superblock } = node.replica;
    const situation = `${status} ${view} ${superblock.view}`;
    if (situation === member.situation || status === Status.stopped) return;
    member.situation = situation;
    for (const { to, bytes } of this.late) if (to === node.index) node.receive(bytes, fromReplica);
  }

  private send(from: number, to: number, bytes: Uint8Array): void {
    const { plan, timeline } = this;
    const command = bytes[frame.at.command];
    const clock = timeline.clocks[from]!;
    const route = `${from} ${to} ${command}`;
    if (this.lettersNoted.get(route) !== clock) {
      this.lettersNoted.set(route, clock);
      timeline.note(from, { kind: "sent", route, letter: { to, bytes } });
    }
    if (command === Command.block && plan.withoutBlocks === true) return;
    if (command === Command.prepare) {
      const { offered } = this.members[to]!;
      const op = headerOp(new Uint32Array(bytes.buffer), 0);
      if (!offered.includes(op)) offered.push(op);
      if (offered.indexOf(op) === plan.gaps?.[to]) return;
    }
    this.packets.push({ to, bytes, clock });
  }

  // ── Watching ─────────────────────────────────────────────────────────────────────────────────

  private note(replica: number, fact: Fact): void {
    this.judge.learn(fact);
    this.timeline.note(replica, fact);
  }

  private step({ node, position }: Member, isWanted = this.options.everyStep): void {
    this.timeline.step(node.index, isWanted ? new Disk(node.io.durablePart(), position) : null);
  }

  private stepAll(): void {
    for (const member of this.running) this.step(member, true);
  }

  private follow(member: Member, parts: ReplicaParts): void {
    const { messages, node } = member;
    if (parts.superblock.replacement) messages.diskLost(this.state.lostView);
    follow(parts, {
      judge: this.judge,
      messages,
      note: (fact) => this.note(node.index, fact),
      onSuperblock: () => this.updated(member, positionOf(parts.superblock)),
    });
  }

  /** An op counts from the write of its redundant header. The search of recoveries covers the moments before. */
  private wrote(member: Member, fileAt: number): void {
    this.changedAt = this.ticks;
    const isHeader = fileAt >= layout.headerRingAt && fileAt < layout.prepareRingAt;
    if (isHeader) this.step(member);
  }

  private updated(member: Member, position: Position): void {
    const { index } = member.node;
    const old = member.position;
    member.position = position;
    this.step(member);
    const isTurn = position.syncing !== old.syncing || position.replacing !== old.replacing;
    if (isTurn && !this.options.everyStep) this.stepAll();
    if (!position.syncing) {
      this.note(index, { kind: "has checkpoint", replica: index, op: position.checkpointOp });
    } else if (!old.syncing && !this.judge.isHarmed) {
      this.judge.syncs.givesUp(index, old.checkpointOp);
    }
  }
}

function isWaiting({ inFlight }: TestClient): boolean {
  return inFlight !== null;
}
