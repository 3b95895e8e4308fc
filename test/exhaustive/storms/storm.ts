/**
 * Runs one storm on real replicas in memory. The disks are judged after every move. Then all faults end, and the
 * cluster must answer every request and regain every vote.
 *
 * Invariants:
 * - A run is determined by its storm.
 * - One file at a time is lost. The same replica may lose its replacement too.
 * - Every damaged block or reply has had an intact copy on a file that is left (rot.ts).
 *
 * Some losses need five or six faults in a certain order, such as a hung disk, two runs of `recover` and a late
 * message. That is beyond any complete search, and the simulator is too slow to try enough orders. A storm is a random
 * list of such moves on two, three or five replicas, and takes a third of a second. Storms include what the search of
 * elections leaves out. They damage no journal and run no earlier release; the simulator does both.
 */
import { sectorSize } from "../../../src/core/limits.ts";
import { Command } from "../../../src/wire/header.ts";
import { blankFile, Cluster, type Node } from "../../consensus/cluster.ts";
import type { Canary } from "../../simulator/canaries/canary.ts";
import { type Restarted, restartNow } from "../../simulator/checkers/after-power-cut.ts";
import { OwnMessages } from "../../simulator/checkers/own-messages.ts";
import { LatestReplies } from "../../simulator/checkers/synced-replies.ts";
import { hang, LateStates } from "../delays.ts";
import { follow } from "../follow.ts";
import { type Fact, fail, Judge } from "../judge.ts";
import { reuseMemory, shrink } from "../small-replica.ts";
import { ViewBound } from "../view-bound.ts";
import { Clients } from "./clients.ts";
import type { Kind, Move, Storm, Traffic, Who } from "./moves.ts";
import { type Filter, Network } from "./network.ts";
import { checkReliance } from "./reliance.ts";
import { Rot } from "./rot.ts";

const ticksPerSecond = 100;
/** Elections that fail again and again wait up to 16 s for the next. */
const recoverySecondsMax = 180;

/** Returns what went wrong, or null. */
export function runStorm(storm: Storm, canary?: Canary): string | null {
  try {
    new Run(storm, canary).run();
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

class Run {
  private readonly cluster: Cluster;
  private readonly nodes: readonly Node[];
  private readonly judge: Judge;
  private readonly viewBound = new ViewBound();
  private readonly lateStates = new LateStates();
  private readonly replies = new LatestReplies((slot) => this.rot.scarredReplies.has(slot), fail);
  private readonly rot: Rot;
  private readonly network: Network;
  private readonly clients: Clients;
  private readonly messages: readonly OwnMessages[];
  /** By replica: what it would know after a power cut. Null once its disk has changed. */
  private readonly images: ({ writes: number; disk: Restarted } | null)[] = [];
  /** By replica: the latest time that one of its replacements has carried in an earlier start. */
  private readonly lostTimes: number[] = [];
  private replaced = 0;
  /** A replica has given up its checkpoint, or regained its vote. */
  private hasTurned = false;

  constructor(
    private readonly storm: Storm,
    private readonly canary: Canary | undefined,
  ) {
    reuseMemory();
    const { replicas, checkpointInterval } = storm;
    const format = { checkpointInterval, slotCount: checkpointInterval > 6 ? 64 : 32 };
    this.cluster = new Cluster(replicas, { format, stopped: true });
    this.nodes = this.cluster.nodes;
    this.rot = new Rot(this.nodes);
    this.judge = new Judge(this.nodes[0]!.format, canary);
    this.network = new Network(this.cluster, (to, bytes) => this.viewBound.sent(to, bytes));
    this.clients = new Clients(this.cluster);
    this.messages = this.nodes.map(({ index }) => new OwnMessages(index, fail));
    for (const node of this.nodes) this.watch(node);
  }

  run(): void {
    this.startAll();
    this.wait(0.05);
    for (const move of this.storm.moves) {
      this.make(move);
      this.checkDisks();
    }
    this.network.heal(true);
    this.make({ do: "free disks" });
    this.clients.comeBack();
    // Five replicas must manage without the one that has gone furthest.
    const { length } = this.nodes;
    const absent = length === 5 ? this.nodeOf("furthest") : null;
    if (absent !== null && !this.diskOf(absent).replacing) {
      this.make({ do: "kill", who: absent.index, restart: false });
      this.recover(this.nodes.filter((node) => node !== absent));
    }
    this.recover(this.nodes);
    this.checkReplies();
  }

  /** A cluster at rest has every stored reply on every disk, so a restart needs none from a peer. */
  private checkReplies(): void {
    const { nodes } = this;
    // Only a start reads them all.
    if (this.rot.scarredReplies.size > 0) this.restartAll();
    const lacking = () => nodes.find(({ parts }) => parts!.sessions.missingReplies > 0);
    if (!this.wait(recoverySecondsMax, () => lacking() === undefined)) {
      fail(`r${lacking()!.index} finds no peer that has a stored reply`);
    }
    this.wait(0.05);
    this.make({ do: "drop", traffic: { only: ["reply"] } });
    this.restartAll();
    if (lacking() !== undefined) fail(`r${lacking()!.index} had a stored reply only in memory`);
  }

  private restartAll(): void {
    for (const node of this.nodes) this.end(node, false);
    this.recover(this.nodes);
  }

  private recover(nodes: readonly Node[]): void {
    const { cluster, clients } = this;
    for (const node of nodes) if (!node.up) node.start();
    const indexes = nodes.map(({ index }) => index);
    const isWhole = ({ parts }: Node): boolean =>
      !parts!.superblock.recovering && !parts!.superblock.syncing;
    for (const ask of [() => clients.write(1), () => clients.read()]) {
      ask();
      const isDone = () => clients.areAnswered && nodes.every(isWhole) && cluster.level(indexes);
      if (this.wait(recoverySecondsMax, isDone)) continue;
      const notes = nodes.map(({ index, notes }) => `r${index} said "${notes.at(-1)}"`);
      const what = clients.areAnswered ? "a replica has not caught up" : "a request is unanswered";
      fail(`${what} after ${recoverySecondsMax} s without faults; ${notes.join("; ")}`);
    }
    this.checkDisks();
  }

  // ── Moves ────────────────────────────────────────────────────────────────────────────────────

  private make(move: Move): void {
    const { network, clients } = this;
    switch (move.do) {
      case "wait":
        this.wait(move.seconds);
        return;
      case "write":
        this.write(move.ops, move.together ? 3 : 1);
        return;
      case "read":
      case "lose a reply": {
        const ask = () => (move.do === "read" ? clients.read() : clients.loseReply());
        const hasAsked = ask();
        this.wait(0.05);
        if (!hasAsked) ask();
        return;
      }
      case "read at":
        clients.readAt(this.nodeOf(move.who));
        this.wait(0.02);
        return;
      case "delay":
        network.delay(this.filterOf(move.traffic));
        return;
      case "release":
        network.release(move.newest);
        this.wait(0.01);
        return;
      case "kill":
      case "cut power": {
        const node = this.nodeOf(move.who);
        this.end(node, move.do === "kill");
        if (move.restart) node.start();
        return;
      }
      case "lose file":
        this.loseFile(this.nodeOf(move.who), move.clockBehind);
        return;
      case "rot":
        this.rot.strike(this.nodeOf(move.who), move.zone, move.first, move.apart);
        return;
      case "hang": {
        const node = this.nodeOf(move.who);
        if (node.up) hang(node, move.zone);
        return;
      }
      case "open late":
        this.lateStates.delay(this.nodeOf(move.who).index);
        return;
      case "free disks":
        for (const { io, index } of this.nodes) {
          io.stalled.clear();
          this.lateStates.open(index);
        }
        return;
      case "hand over":
        this.handOver(this.nodeOf(move.to).index, move.planned);
        return;
      case "drop":
        network.drop(this.filterOf(move.traffic));
        return;
      case "withhold": {
        const head = Math.max(...this.nodes.map((node) => (node.up ? node.replica.op : 0)));
        network.withhold(this.nodeOf(move.who).index, head + move.ahead);
        return;
      }
      case "repeat":
        network.repeat(this.filterOf(move.traffic), move.age, move.lasting);
        return;
      case "heal":
        network.heal(move.all);
        this.startAll();
    }
  }

  /** Gives up when the cluster has stopped answering. */
  private write(ops: number, atOnce: number): void {
    const { clients } = this;
    for (let left = ops; left > 0;) {
      left -= clients.write(Math.min(left, atOnce));
      if (!this.wait(3, () => !clients.areWriting)) return;
    }
  }

  private handOver(to: number, planned: boolean): void {
    for (const node of this.nodes) {
      if (!node.up || !node.replica.isNormalPrimary || node.index === to) continue;
      const { handover } = node.replica;
      if (planned) handover.begin(to);
      else handover["passTo"](to);
    }
  }

  /** Ends the process. Its disk no longer hangs, and the writes in flight land or not. */
  private end(node: Node, keepsPower: boolean): void {
    const seed = node["starts"];
    const superblock = node.parts?.superblock;
    if (superblock?.replacement) {
      this.lostTimes[node.index] = Math.max(this.lostTimes[node.index] ?? 0, superblock.fileId[1]!);
    }
    node.io = keepsPower ? node.io.afterKill(seed) : node.io.afterCrash(seed);
    node.stop();
    this.images[node.index] = null;
  }

  private loseFile(node: Node, clockBehind: boolean): void {
    const { index, format } = node;
    if (this.nodes.some((other) => other !== node && this.diskOf(other).replacing)) return;
    const { view, replacing } = this.diskOf(node);
    // Until the cluster has begun, the manual says to format a lost file again.
    if (this.judge.committed.length === 0 || !this.rot.loseFile(node)) return;
    if (!replacing) this.messages[index]!.diskLost(view);
    this.judge.learn({ kind: "lost file", replica: index });
    this.end(node, false);
    node.ended = null;
    node.makeFile(true);
    // Only once, because the file's id would repeat.
    if (clockBehind && node["files"] === 2) node.io = blankFile(format, true, 0).clone(1);
    this.replaced = index;
    node.start();
  }

  /**
   * A clock that goes back between two runs of `recover` makes the second file seem the older one. Peers that hear of
   * the first one late then reject the second, which stops. The operator runs `recover` again, as its log says.
   */
  private recoverOutdated(): void {
    for (const node of this.nodes) {
      node.mayEnd =
        node.up && node.parts!.superblock.fileId[1]! < (this.lostTimes[node.index] ?? 0);
      if (node.ended === null) continue;
      if (!node.ended.includes("expect another data file")) fail(`r${node.index}: ${node.ended}`);
      this.loseFile(node, false);
    }
  }

  private startAll(): void {
    for (const node of this.nodes) if (!node.up) node.start();
  }

  private nodeOf(who: Who): Node {
    const { nodes } = this;
    if (typeof who === "number") return nodes[who]!;
    if (who === "replaced") return nodes[this.replaced]!;
    const views = nodes.map((node) => this.diskOf(node).view);
    const view = Math.max(...views);
    if (who === "furthest") return nodes[views.lastIndexOf(view)]!;
    const primary = this.cluster.primary?.index ?? view;
    return nodes[
      (primary + ["primary", "follower", "other follower"].indexOf(who)) % nodes.length
    ]!;
  }

  private filterOf(traffic: Traffic): Filter {
    const [from, to] = [traffic.from, traffic.to].map((who) =>
      who === undefined ? null : this.nodeOf(who).index,
    );
    const has = (kinds: readonly Kind[], command: number) =>
      kinds.some((kind) => Command[kind] === command);
    const { only, except = [] } = traffic;
    return (route) =>
      route.from === (from ?? route.from) &&
      route.to === (to ?? route.to) &&
      (only === undefined ? !has(except, route.command) : has(only, route.command));
  }

  /** Returns whether `isDone` came true in time. */
  private wait(seconds: number, isDone = () => false): boolean {
    for (let tick = 0; tick < seconds * ticksPerSecond && !isDone(); tick += 1) {
      this.cluster.tick();
      this.network.tick();
      this.clients.tick();
      if (this.hasTurned) this.checkDisks();
      if (tick % 50 === 0) checkReliance(this.nodes);
      this.recoverOutdated();
    }
    return isDone();
  }

  // ── Judging ──────────────────────────────────────────────────────────────────────────────────

  private watch(node: Node): void {
    const { judge } = this;
    const { index } = node;
    const note = (fact: Fact): void => {
      judge.learn(fact);
      if (fact.kind === "committed") judge.syncs.commits(index, fact.promised.op);
    };
    shrink(node, this.canary, (parts) => {
      const { superblock } = parts;
      this.lateStates.onStart(parts);
      this.replies.follow(parts);
      if (this.storm.eager.includes(index)) {
        Object.assign(parts.checkpointer["options"], { earlyFinishOps: 1 });
      }
      if (this.storm.isUncounted) parts.replica.watch["start"]["count"] = () => {};
      let { syncing, recovering, checkpointOp } = superblock;
      const onSuperblock = (): void => {
        if (!superblock.syncing) judge.syncs.hasComplete(index, superblock.checkpointOp);
        else if (!syncing && !recovering) judge.syncs.givesUp(index, checkpointOp);
        this.hasTurned ||= syncing !== superblock.syncing || recovering !== superblock.recovering;
        ({ syncing, recovering, checkpointOp } = superblock);
      };
      onSuperblock();
      follow(parts, { judge, messages: this.messages[index]!, note, onSuperblock });
    });
  }

  private diskOf({ index, io }: Node): Restarted {
    const writes = io.writes + io.syncs;
    const known = this.images[index];
    if (known?.writes === writes) return known.disk;
    const peekStable = (sector: number, target: Uint32Array, at: number): void => {
      const { buffer, byteOffset } = io["stable"].sector(sector);
      target.set(new Uint32Array(buffer, byteOffset, sectorSize / 4), at);
    };
    const disk = restartNow({ peekStable, isUnreadable: () => false }, this.canary?.recovery);
    this.images[index] = { writes, disk };
    return disk;
  }

  private checkDisks(): void {
    this.hasTurned = false;
    const disks = this.nodes.map((node) => this.diskOf(node));
    const isHarmed = disks.some(({ replacing }) => replacing);
    this.judge.checkDisks(disks, isHarmed);
    if (!isHarmed) this.viewBound.check(disks);
  }
}
