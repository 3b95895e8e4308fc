/**
 * Takes the steps of replication.pml on three real replicas in memory. Each step fires a timer, delivers messages that
 * the replicas have really sent, or causes a fault. Nothing here knows about a particular run or rule.
 *
 * Views and replicas have the model's numbers. Its op 1 follows the ops that set the cluster up, and is a checkpoint's op.
 * Each prepare creates an account for a client of its own, so a loss shows as an account that a lookup does not find.
 */
import { divergedText } from "../../src/consensus/membership/diverged.ts";
import { Status } from "../../src/consensus/replica-state.ts";
import { assert } from "../../src/core/assert.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { headerView } from "../../src/wal/headers.ts";
import { Refusal, refusalText } from "../../src/wal/refusal.ts";
import { Command, prepareHeader } from "../../src/wire/header.ts";
import {
  getPrepareHeader,
  getViewHeader,
  prepareOkHeader,
} from "../../src/wire/replica-headers.ts";
import { Cluster, fromClient, type Node, thisRelease } from "../consensus/cluster.ts";
import { damage, type Part, replaceFile, wait } from "../consensus/schedules.ts";
import { hang, LateStates } from "../exhaustive/delays.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { Network, type Packet } from "./network.ts";
import { Rounds, WatchedClient } from "./rounds.ts";
import type { Run, Step } from "./run.ts";
import { breakRule } from "./switches.ts";

const accountSize = 128;

/** The shortest with which the limits on acknowledgements spare the model's three ops. */
const checkpointInterval = 4;

const statusNames: Readonly<Record<number, string>> = {
  [Status.normal]: "normal",
  [Status.viewChange]: "changing",
  [Status.recoveringHead]: "awaiting",
  [Status.recovering]: "opening",
  [Status.stopped]: "stopped",
};

export class Replay {
  private readonly cluster: Cluster;
  private readonly network: Network;
  private readonly rounds: Rounds;
  /** Clients that have yet to write or read, and those that have written. */
  private readonly idle: WatchedClient[] = [];
  private readonly writers: WatchedClient[] = [];
  private readonly reader: WatchedClient;
  private readonly lateStates = new LateStates();
  private sawStale = false;
  /** The size of `network.sent` when the last file was lost. */
  private lostAt = 0;

  /** @param switches - The rules to take out of the replicas. */
  constructor(run: Run, switches: readonly string[]) {
    const composeReplica: typeof thisRelease.composeReplica = (options) => {
      const parts = thisRelease.composeReplica(options);
      for (const name of switches) breakRule(name, parts);
      // A replica would stop at the first sign of a loss, where the model goes on to show the harm.
      if (switches.length > 0) parts.replica.anchor["stopIf"] = () => true;
      this.lateStates.onStart(parts);
      // Until it has heard its primary, a replica puts off executing for half a second. The model has no time.
      parts.replica.follower["heard"] = true;
      // The model's checkpoint is durable after one more op.
      parts.checkpointer["isDue"] = () => true;
      return parts;
    };
    const cluster = new Cluster(3, {
      format: { checkpointInterval, clientsMax: 16 },
      setUp: (node) => {
        node.release = { ...thisRelease, composeReplica };
        node.mayEnd = true;
      },
    });
    this.cluster = cluster;
    this.network = new Network(cluster);
    this.rounds = new Rounds(this.network);
    cluster.ask();
    this.reader = this.register();
    for (const { name } of run.steps)
      if (name.startsWith("prepare") || name === "begin-read") this.idle.push(this.register());
    cluster.until(() => cluster.primary!.replica.levels.level === levelLatest.number);
    while ((cluster.primary!.replica.op + 1) % checkpointInterval !== 0) cluster.ask();
    cluster.until(() => cluster.level([0, 1, 2]));
    // No restart forgets that the set-up is committed.
    for (const { replica } of cluster.nodes) replica.viewChange["persist"]();
    const { replica } = cluster.primary!;
    this.network.hold(replica.op);
    // The messages with which the model begins.
    replica.answers.sendView(-1, null);
    for (const node of cluster.nodes) node.replica.watch.pingSoon();
    wait(cluster, 0.01);
  }

  private register(): WatchedClient {
    const { cluster } = this;
    const client = new WatchedClient(2 + cluster.others.length);
    cluster.others.push(client);
    cluster.primary!.receive(client.register(), fromClient);
    cluster.until(() => client.inFlight === null);
    return client;
  }

  take({ name, args: [x = 0, ...rest] }: Step): void {
    const step = this.steps[name];
    assert(step !== undefined, "every step of the model has a translation");
    step(this.node(x), ...rest);
    wait(this.cluster, 0.02);
    // A primary repeats its prepares until they are acknowledged.
    for (const { replica } of this.cluster.nodes) replica.follower.acknowledgeUncommitted();
  }

  private readonly steps: Readonly<Record<string, (node: Node, ...args: number[]) => void>> = {
    prepare: (node) => this.prepare(node),
    "prepare-and-crash": (node) => {
      this.awaitClock(node);
      const before = node.io.afterCrash(0);
      this.prepare(node);
      this.restart(node, () => {
        node.io = before;
      });
    },
    deliver: (node, op, view) =>
      this.network.deliver(this.prepares(op).findLast(ofView(view)), node.index),
    "get-header": ({ replica }, peer) =>
      this.network.passing([{ command: Command.getHeaders }], () =>
        replica.peers.getHeaders(peer, replica.chain.next, replica.chain.next),
      ),
    commit: ({ index: to, replica: { view, commitMax } }) => {
      const where = ({ words }: Packet) => words[prepareOkHeader.word.op] === commitMax + 1;
      this.network.deliver(this.network.all({ command: Command.prepareOk, to, view, where })[0]);
    },
    heartbeat: ({ index: to }, from) =>
      this.network.passing([{ command: Command.commit, from, to }], () => {
        const { replica } = this.node(from);
        if (replica.isNormalPrimary) replica.peers.heartbeat();
      }),
    read: (node, peer) => {
      const command = Command.readIndex;
      const wanted = this.answered();
      this.network.passing(
        [
          { command, to: peer },
          { command, from: peer },
        ],
        () => {
          const found = this.lookUp(node, wanted, 0.3);
          this.sawStale ||= found !== null && found < wanted.length;
        },
      );
    },
    "begin-read": (node) =>
      this.rounds.read(node, this.idle.pop()!, Math.max(0, ...this.answered().map(({ op }) => op))),
    relay: (node, round) => {
      this.rounds.deliverQuestion(node, round);
      this.rounds.begin(node);
    },
    confirm: (node, round) => this.rounds.deliverQuestion(node, round),
    "end-round": (node, round) => this.rounds.deliverAnswer(node, round),

    leave: (node, from) => {
      this.network.passing([{ command: Command.exitView, from, to: node.index }], () =>
        this.node(from).replica.viewChange.vote(),
      );
      const { view } = this.node(from).replica;
      wait(this.cluster, 0.01);
      if (node.replica.view === view) node.replica.viewChange.vote();
    },
    join: (node, peer) => this.report(peer, node),
    choose: (node, ...peers) => {
      const start = this.network.sent.length;
      for (const peer of peers) this.report(peer, node);
      wait(this.cluster, 0.01);
      this.supply(node, start);
      // Reports that were not enough expire.
      for (const peer of peers) node.replica.viewChange.forget(peer);
    },
    adopt: ({ index: to }, view) =>
      this.network.deliver(this.network.all({ command: Command.view, to, view })[0]),
    ask: (node, peer) => this.ask(node, peer),

    "hand-over": (node, successor) => {
      hang(node, "superblock");
      if (node.replica.isNormalPrimary) node.replica.handover["passTo"](successor);
    },
    save: ({ io }) => io.stalled.clear(),
    obey: ({ index: to }, from, view) =>
      this.summon(to, this.network.all({ command: Command.getView, from, to, view })[0]),

    restart: (node) => this.restart(node),
    "start-late": (node) => this.restart(node, () => this.lateStates.delay(node.index)),
    open: ({ index }) => this.lateStates.open(index),
    "damage-prepare": (node, op) => this.damage(node, op, "prepare"),
    "damage-slot": (node, op) => this.damage(node, op, "prepare", "header"),
    lose: (node) => {
      this.network.told.clear();
      this.lostAt = this.network.sent.length;
      replaceFile(node);
      this.lateStates.open(node.index);
      this.awaitOpen(node);
    },
    hear: (node, peer) => {
      this.network.told.add(peer);
      // The peer answers only once it has stored the new file's id.
      node.replica.watch.pingSoon();
      wait(this.cluster, 0.02);
      this.network.passing([{ command: Command.pong, from: peer }], () => {
        wait(this.cluster, 0.12);
        // A peer that has restarted counts only from its first ping after an approval.
        for (const { replica } of [this.node(peer), node]) {
          replica.watch.pingSoon();
          wait(this.cluster, 0.02);
        }
      });
      if (this.network.told.size === 2) this.cluster.until(() => this.summons(node).length > 0, 1);
    },
    "hear-old": (node, from) => {
      const pongs = this.network.all({ command: Command.pong, from, to: node.index, view: 1 });
      this.network.deliver(pongs[0]);
      this.cluster.until(() => this.summons(node).length > 0, 1);
    },
    summon: (node, peer) => this.summon(peer, this.summons(node)[0]),

    sync: (node, peer) => {
      // Only this replica's timers run, for as long as it takes to count as stuck.
      this.network.passing([{ command: Command.getView, where: asksForCheckpoint }], () => {
        for (let tick = 0; tick < 500; tick += 1) node.replica.tick();
      });
      this.network.passing([{ command: Command.view }], () => wait(this.cluster, 0.01));
      this.ask(node, peer);
      this.awaitOpen(node);
    },
    fetch: (node, peer) =>
      this.network.passing(
        [
          { command: Command.getBlocks, from: node.index, to: peer },
          { command: Command.getReply, from: node.index, to: peer },
          { command: Command.block },
          { command: Command.reply },
        ],
        () => this.cluster.until(() => node.opened, 5),
      ),
    // Changes nothing in the model. `verdict` heals the real cluster.
    heal: () => {},
  };

  private node(index: number): Node {
    return this.cluster.nodes[index]!;
  }

  private prepares(op: number): Packet[] {
    const where = ({ words }: Packet) => words[prepareHeader.word.op] === this.network.base + op;
    return this.network.all({ command: Command.prepare, where });
  }

  private awaitClock({ replica }: Node): void {
    this.cluster.until(() => replica.clock.synchronized, 3);
  }

  private prepare(node: Node): void {
    const client = this.idle.pop()!;
    const { op } = node.replica;
    this.writers.push(client);
    this.awaitClock(node);
    const account = new Uint32Array(accountSize / 4);
    // Id, ledger and code.
    [account[0], account[28], account[29]] = [accountId(client), 1, 1];
    const body = encodeRequest(Operation.createAccounts, [new Uint8Array(account.buffer)]);
    node.receive(client.request(Operation.createAccounts, body), fromClient);
    this.cluster.until(() => node.replica.op > op, 0.5);
  }

  private report(from: number, { index: to }: Node): void {
    this.network.deliver(this.network.all({ command: Command.joinView, from, to }).at(-1));
  }

  /** Answers the requests for prepares that a new primary has sent since packet `start`, until it has chosen. */
  private supply({ index, replica }: Node, start: number): void {
    const { network } = this;
    for (let at = start; at < network.sent.length && !replica.hasLog; at += 1) {
      const { from, command, words } = network.sent[at]!;
      if (from !== index || command !== Command.getPrepare) continue;
      const where = (prepare: Packet) =>
        prepare.words[0] === words[getPrepareHeader.word.prepareChecksum];
      network.deliver(network.all({ command: Command.prepare, where })[0], index);
    }
  }

  private ask({ index, replica }: Node, peer: number): void {
    const { cluster, network } = this;
    network.passing([{ command: Command.getView, from: index, to: peer }], () =>
      replica.questions.askAnybody(),
    );
    network.passing([{ command: Command.view, from: peer, to: index }], () => wait(cluster, 0.01));
  }

  /** A replica follows a summons only if the third replica has answered a ping. */
  private summon(to: number, summons: Packet | undefined): void {
    this.node(to).replica.watch.pingSoon();
    wait(this.cluster, 0.01);
    this.network.deliver(summons, to);
  }

  /** The requests of a replacement for a new view. */
  private summons({ index }: Node): Packet[] {
    const isSummons = ({ from, command, view }: Packet) =>
      from === index && command === Command.getView && view > 0;
    return this.network.sent.slice(this.lostAt).filter(isSummons);
  }

  private damage(node: Node, op: number, ...parts: Part[]): void {
    this.restart(node, () => damage(node, this.network.base + op, ...parts));
  }

  private restart(node: Node, meanwhile = (): void => {}): void {
    node.stop();
    if (node.io.stalled.size > 0) node.io = node.io.durablePart();
    meanwhile();
    node.start();
    this.awaitOpen(node);
  }

  /** Until a replica that has started knows its peers. One that syncs is needed at once. */
  private awaitOpen(node: Node): void {
    wait(this.cluster, 0.01);
    this.network.repeatPings(node.index);
    if (node.parts!.superblock.syncing) node.replica["joinEarly"]();
    wait(this.cluster, 0.05);
  }

  /** The state of all replicas, as the model prints it. */
  get state(): string {
    return this.cluster.nodes.map((node) => this.stateOf(node)).join(" | ");
  }

  private stateOf({ replica }: Node): string {
    const { base } = this.network;
    const { journal, superblock, status } = replica;
    const marks = [
      status === Status.viewChange && !replica.viewDurable ? "leaving" : statusNames[status],
      superblock.recovering && "voteless",
      superblock.syncing ? "syncing" : !replica.stateOpen && "closed",
    ];
    const fields = [marks.filter(Boolean).join(",")];
    if (status === Status.recovering) return fields[0]!;
    const [executed, commit] = [replica.commitMin, replica.commitMax].map((op) =>
      Math.max(0, op - base),
    );
    fields.push(`${superblock.view}/${superblock.logView}`, `${executed}/${commit}`);
    for (let op = base + 1; op <= replica.op; op += 1) {
      const view = journal.hasHeader(op) ? headerView(journal.headers, journal.headerAt(op)) : 0;
      fields.push(
        op <= superblock.checkpointOp ? "c" : `${view}${journal.hasPrepare(op) ? "" : "-"}`,
      );
    }
    return fields.join(" ");
  }

  private answered(): WatchedClient[] {
    return this.writers.filter(({ inFlight }) => inFlight === null);
  }

  /** How many of these clients' accounts a replica finds, or null if it does not answer in time. */
  private lookUp(node: Node, clients: readonly WatchedClient[], seconds: number): number | null {
    const { cluster, reader } = this;
    const ids = [reader, ...clients].map(
      (client) => new Uint8Array(Uint32Array.of(accountId(client), 0, 0, 0).buffer),
    );
    node.receive(
      reader.request(Operation.lookupAccounts, encodeRequest(Operation.lookupAccounts, ids)),
      fromClient,
    );
    if (!cluster.until(() => reader.inFlight === null, seconds)) return null;
    const words = new Uint32Array(cluster.lastReply!.body.slice().buffer);
    const found = words.filter((_, at) => at % (accountSize / 4) === 0);
    return clients.filter((client) => found.includes(accountId(client))).length;
  }

  /** Ends all faults, and says what clients have seen and now see, in the model's words. */
  verdict(): string {
    if (this.sawStale || this.rounds.sawStale) return "stale";
    const { cluster } = this;
    const wanted = this.answered();
    this.network.heal();
    // The steps take time that the model does not have. A view that has begun is heard of before the votes against it.
    cluster.primary?.replica.answers.sendView(-1, null);
    for (const { io, index } of cluster.nodes) {
      io.stalled.clear();
      this.lateStates.open(index);
    }
    for (let second = 0; second < 15; second += 1) {
      wait(cluster, 0.5);
      const ended = cluster.nodes.find(({ ended }) => ended !== null)?.ended;
      if (ended) return isContradiction(ended) ? "lost" : `stopped: ${ended}`;
      const found = this.lookUp(cluster.primary ?? this.node(0), wanted, 0.5);
      if (found !== null) return found < wanted.length ? "lost" : "sound";
    }
    return "stuck";
  }
}

/** A replica stops if the cluster's log lacks an op that it has executed, or knows to be committed. */
const isContradiction = (text: string): boolean =>
  text.endsWith(divergedText("")) || text === refusalText(Refusal.contradicted);

const accountId = ({ id }: WatchedClient): number => 1000 + id;

const ofView =
  (view: number) =>
  (packet: Packet): boolean =>
    packet.view === view;

const asksForCheckpoint = ({ words }: Packet): boolean => words[getViewHeader.word.opening] === 1;
