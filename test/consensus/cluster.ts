/**
 * Several whole replicas in one thread, over files in memory and a network of single links that a test
 * cuts. Nothing is lost or late unless the test says so: it is for one situation at a time, where the
 * simulator goes through many.
 */

import { type Connection, Peer } from "../../src/bus/connection.ts";
import type { Message } from "../../src/bus/message-pool.ts";
import type { Sender } from "../../src/bus/sender.ts";
import type { LevelOptions } from "../../src/consensus/levels/level-options.ts";
import { openReplica, type ReplicaParts } from "../../src/consensus/open-replica.ts";
import { type Replica, Status } from "../../src/consensus/replica.ts";
import { assert } from "../../src/core/assert.ts";
import { headerSize } from "../../src/core/limits.ts";
import type { LogCode } from "../../src/core/log.ts";
import { composeReplica } from "../../src/server/compose.ts";
import { Driver } from "../../src/server/driver.ts";
import type { RunOptions } from "../../src/storage/runs/options.ts";
import { DataFileLayout, type FormatOptions } from "../../src/wal/data-file.ts";
import { Superblock } from "../../src/wal/superblock.ts";
import { checkFrame, HeaderRule, headerRule } from "../../src/wire/frame-check.ts";
import { Command, evictionHeader, frame, replyHeader } from "../../src/wire/header.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import type { Release } from "../releases/in-process.ts";
import {
  memoryFileSize,
  type Reply,
  TestTime,
  tinyFormat,
  tinyMemory,
} from "../replica/harness.ts";
import { TestClient } from "../replica/test-client.ts";
import { garblingMemory } from "../support/garbling-memory.ts";
import { failOnFatal, formatInto, openSuperblock } from "../wal/harness.ts";
import { MemoryFileIo, regionBuffer } from "../wal/memory-file-io.ts";
import type { Volume } from "./volume.ts";

const tickNs = 10_000_000n;
export const fromClient = { peer: Peer.client, replica: -1 } as Connection;
/** For a message that any trusted peer may have relayed. */
export const fromReplica = { peer: Peer.replica, replica: -1 } as Connection;
export const fromMember = (replica: number) => ({ peer: Peer.replica, replica }) as Connection;

export const thisRelease: Release = {
  Superblock,
  composeReplica,
  openReplica,
  checkFrame,
  headerRule,
};

/** Formatting takes longer than most tests, so each kind of file is formatted once. */
const blankFiles = new Map<string, MemoryFileIo>();

export function blankFile(
  format: FormatOptions,
  recovering: boolean,
  fileId: number,
): MemoryFileIo {
  const key = JSON.stringify([format, recovering, fileId]);
  let io = blankFiles.get(key);
  if (io === undefined) {
    io = new MemoryFileIo(memoryFileSize, 0, undefined, { ordered: true });
    formatInto(io, format, recovering, fileId);
    io.compact();
    blankFiles.set(key, io);
  }
  return io;
}

/** Its file, and the process that runs on it. */
export class Node {
  io!: MemoryFileIo;
  parts: ReplicaParts | null = null;
  /** Of the latest start. */
  driver!: Driver;
  opened = false;
  readonly notes: string[] = [];
  /** The notes that are warnings or errors. */
  readonly problems: { code: LogCode; text: string }[] = [];
  /** For its next start. */
  release = thisRelease;
  levels: LevelOptions | undefined;
  /** Null: the file has its full size from the beginning. */
  disk: Volume | null = null;
  /** What it logs as the primary for the sessions of every owner. */
  sessionsMax: number | undefined;
  /** The ids of the clients that are connected to it. Null: its bus knows no connections. */
  connected: Set<number> | null = null;
  /** It may stop by itself; then this is why it has. */
  mayEnd = false;
  ended: string | null = null;
  /** Of the process that runs: what an earlier one still wants to say is nothing. */
  private starts = 0;
  private files = 0;
  /** Its next start is the reopening after a state sync. */
  private hasMoved = false;

  constructor(
    private readonly cluster: Cluster,
    readonly index: number,
    readonly format: FormatOptions,
  ) {
    this.levels = cluster.options.levels;
    this.makeFile(false);
  }

  /** A blank file. @param recovering - To replace a lost one. */
  makeFile(recovering: boolean): void {
    this.files += 1;
    this.io = blankFile(this.format, recovering, this.files).clone(this.index);
  }

  get replica(): Replica {
    assert(this.parts !== null, "the replica runs");
    return this.parts.replica;
  }

  get up(): boolean {
    return this.parts !== null;
  }

  start(): void {
    const superblock = openSuperblock(this.io, failOnFatal, this.release.Superblock, this.hasMoved);
    this.hasMoved = false;
    this.starts += 1;
    const { starts, sessionsMax, disk, connected } = this;
    const { gridAt } = new DataFileLayout(superblock.formatOptions);
    const onFatal = (text: string) => {
      if (this.mayEnd) {
        this.ended = text;
        this.replica.stop();
        return;
      }
      throw new Error(`replica ${this.index}: ${text}`);
    };
    const space = disk && {
      path: "file",
      growth: disk.open(),
      onRoom: () => this.restart(),
      onFatal,
    };
    const parts = this.release.composeReplica({
      io: this.io,
      file: 0,
      fileSize: space?.growth.usableBytes ?? memoryFileSize,
      time: this.cluster.time,
      superblock,
      createBus: () => ({
        sendToReplica: (to, message) => this.cluster.send(this.index, to, message),
        sendToClient: (words, at, message) =>
          this.cluster.clients?.sendToClient(this.index, words[at]!, message) ??
          this.cluster.onReply(message),
        sendOn: (sender, message) => this.cluster.clients?.sendOn(sender, message) ?? false,
        relieve: () => {},
        ...(connected && {
          isClientConnected: (words: Uint32Array, at: number) => connected.has(words[at]!),
        }),
      }),
      memory: tinyMemory,
      runs: this.cluster.options.runs,
      levels: this.levels,
      standbyCount: this.cluster.options.standbyCount ?? 0,
      grouping: this.cluster.options.grouping ?? false,
      sessionsMax: sessionsMax === undefined ? undefined : () => sessionsMax,
      longPrepareSize: this.cluster.options.longPrepareSize ?? 2 ** 20,
      replayBytesMax: this.cluster.options.replayBytesMax,
      allocateWords: (count) => regionBuffer(count * 4).words,
      sparseMemory: garblingMemory((count) => regionBuffer(count * 4).words),
      extend: space && ((gridBytes, onDone) => driver.extend(gridBytes, onDone)),
      gridBlocksMax: Math.floor((memoryFileSize - gridAt) / this.format.blockSize),
      log: (text) => this.notes.push(text),
      warn: (text, code) => {
        this.notes.push(text);
        this.problems.push({ code, text });
      },
      onMoved: () => {
        if (starts !== this.starts) return;
        this.hasMoved = true;
        this.restart();
      },
      onFatal,
    });
    const driver: Driver = new Driver({
      parts,
      time: this.cluster.time,
      space,
      // A test that sets the time means a jump of the clock.
      makesUpTicks: false,
      tickNetwork: () => {},
      isStopping: () => starts !== this.starts || parts.replica.status === Status.stopped,
      log: (_level, text) => this.notes.push(text),
    });
    this.parts = parts;
    this.driver = driver;
    this.opened = false;
    this.release.openReplica(parts, (error) => {
      if (starts !== this.starts) return;
      if (error !== null) onFatal(error);
      else driver.opened();
      this.opened = true;
    });
  }

  tick(): void {
    this.disk?.step();
    this.driver.tick();
  }

  turn(): void {
    this.driver.flush();
  }

  /** The process is killed, with nothing on its way to the disk. */
  stop(): void {
    this.io.run();
    this.parts?.replica.stop();
    this.parts = null;
    this.starts += 1;
  }

  /** The power fails. */
  crash(seed: number): void {
    this.io = this.io.afterCrash(seed);
    this.stop();
  }

  restart(): void {
    this.stop();
    this.start();
  }

  receive(bytes: Uint8Array, connection: Connection): void {
    if (this.parts === null) return;
    const { pool } = this.parts;
    const message = pool.get(bytes.length);
    if (message === null) return;
    message.bytes.set(bytes);
    const isFromPeer = connection.peer === Peer.replica;
    if (isFromPeer) {
      assert(headerRule(message.bytes, message.words, 0) === HeaderRule.ok, "header rules hold");
    }
    // The last release may have stricter rules, and its bus drops what breaks them.
    const dropped =
      isFromPeer && this.release.headerRule(message.bytes, message.words, 0) !== HeaderRule.ok;
    const sender = connection === fromReplica ? this.trustedPeer() : connection;
    if (!dropped && this.driver.takes(message)) this.replica.onMessage(message, sender);
    pool.unref(message);
  }

  private trustedPeer(): Connection {
    const isTrusted = ({ index }: Node) =>
      index !== this.index && !this.replica.watch.isForeign(index);
    return fromMember(this.cluster.nodes.find(isTrusted)?.index ?? -1);
  }
}

export interface ClusterOptions {
  /** In place of some of `tinyFormat`. */
  readonly format?: Partial<FormatOptions>;
  /** Default: none is long. */
  readonly longPrepareSize?: number;
  /** Default: a server's, which these small requests never reach. */
  readonly replayBytesMax?: number;
  /** Default: a server's, whose first merge takes far more rows than a test writes. */
  readonly runs?: Partial<RunOptions>;
  readonly grouping?: boolean;
  readonly standbyCount?: number;
  /** What every node starts with. Default: the cluster rises to the latest level. */
  readonly levels?: LevelOptions;
  /** Changes a node before its first start. */
  readonly setUp?: (node: Node) => void;
  /** No node runs until the test starts it. */
  readonly stopped?: boolean;
}

/** Connections of real clients, which a test has in place of the cluster's own client. */
export interface ClientNetwork {
  /** @param client - The lowest word of its id. */
  sendToClient(from: number, client: number, message: Message): boolean;
  sendOn(sender: Sender, message: Message): boolean;
}

export class Cluster {
  clients: ClientNetwork | null = null;
  readonly nodes: readonly Node[];
  readonly time = new TestTime();
  readonly client = new TestClient(1);
  /** Clients whose requests the test delivers itself. */
  readonly others: TestClient[] = [];
  lastReply: Reply | null = null;
  /** Links "from to" over which nothing comes. */
  readonly cut = new Set<string>();
  /** Commands of messages that get lost, all of them. */
  readonly lost = new Set<number>();
  /** Sees every other message between replicas; true loses it. */
  loses: (from: number, to: number, bytes: Uint8Array) => boolean = () => false;
  /** What clients were told whose requests another replica had passed on. */
  readonly evictions: { client: number; view: number; reason: number }[] = [];
  private readonly packets: { from: number; to: number; bytes: Uint8Array }[] = [];
  /** Given to the primary until it is answered. */
  private request: Uint8Array | null = null;

  constructor(
    replicaCount: number,
    readonly options: ClusterOptions = {},
  ) {
    const format = { ...tinyFormat, ...options.format, replicaCount };
    this.nodes = Array.from(
      { length: replicaCount + (options.standbyCount ?? 0) },
      (_, replica) => new Node(this, replica, { ...format, replica }),
    );
    for (const node of this.nodes) options.setUp?.(node);
    if (options.stopped !== true) for (const node of this.nodes) node.start();
  }

  send(from: number, to: number, message: Message): boolean {
    const node = this.nodes[to];
    if (node === undefined || !node.up || this.cut.has(`${from} ${to}`)) return false;
    const size = message.words[frame.word.size]!;
    if (this.lost.has(message.bytes[frame.at.command]!)) return true;
    const bytes = message.bytes.slice(0, size);
    if (!this.loses(from, to, bytes)) this.packets.push({ from, to, bytes });
    return true;
  }

  /** Both ways. */
  cutBetween(one: number, other: number): void {
    this.cut.add(`${one} ${other}`).add(`${other} ${one}`);
  }

  onReply(message: Message): boolean {
    const { words, bytes } = message;
    if (bytes[frame.at.command] === Command.eviction) {
      this.evictions.push({
        client: words[evictionHeader.word.client]!,
        view: words[frame.word.view]!,
        reason: bytes[evictionHeader.at.reason]!,
      });
      return true;
    }
    const client =
      this.others.find(({ id }) => id === words[replyHeader.word.client]) ?? this.client;
    if (words[replyHeader.word.request] !== client.inFlightNumber) return true;
    if (client.inFlight === null) return true;
    const size = words[frame.word.size]!;
    const copy = bytes.slice(0, size);
    this.lastReply = {
      client: words[replyHeader.word.client]!,
      request: words[replyHeader.word.request]!,
      op: words[replyHeader.word.op]!,
      operation: bytes[replyHeader.at.operation]!,
      bytes: copy,
      body: copy.subarray(headerSize),
      again: false,
    };
    client.accept(this.lastReply);
    if (client === this.client) this.request = null;
    return true;
  }

  /** The node that leads, if one does for sure: the others that are up know no newer view. */
  get primary(): Node | null {
    let view = -1;
    let primary: Node | null = null;
    for (const node of this.nodes) {
      if (!node.opened || !node.up || node.replica.view < view) continue;
      if (node.replica.view > view) primary = null;
      view = node.replica.view;
      if (node.replica.isNormalPrimary) primary = node;
    }
    return primary;
  }

  tick(): void {
    this.time.now += tickNs;
    for (const node of this.nodes) if (node.up) node.tick();
    for (let busy = true; busy;) {
      busy = false;
      for (const node of this.nodes) {
        if (node.opened && node.up) node.turn();
        if (node.io.step()) busy = true;
      }
      const packet = this.packets.shift();
      if (packet === undefined) continue;
      busy = true;
      this.nodes[packet.to]!.receive(packet.bytes, fromMember(packet.from));
    }
  }

  /** Until `done`, for at most so many seconds. @returns false when they have passed. */
  until(done: () => boolean, seconds = 30): boolean {
    for (let tick = 0; tick < seconds * 100; tick += 1) {
      if (done()) return true;
      this.tick();
      if (this.request !== null && tick % 50 === 0) {
        this.primary?.receive(this.request, fromClient);
      }
    }
    return done();
  }

  /** A client changes something, and is answered. */
  ask(): void {
    const { client } = this;
    this.answer(
      client.session === 0
        ? client.register()
        : client.request(Operation.createAccounts, account(client.number + 1)),
    );
  }

  /** What it had asked for is asked again, and answered. */
  askAgain(): void {
    assert(this.client.inFlight !== null, "it has asked for something");
    this.answer(this.client.inFlight);
  }

  /** It looks for an account that nobody has, and is answered. */
  lookUp(): void {
    const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
    this.answer(this.client.request(Operation.lookupAccounts, body));
  }

  /** The client sends this until it is answered. */
  answer(request: Uint8Array): void {
    this.request = request;
    assert(
      this.until(() => this.request === null),
      "the client is answered",
    );
  }

  /** As many ops. */
  askTimes(count: number): void {
    for (let asked = 0; asked < count; asked += 1) this.ask();
  }

  /** All of these have executed what the primary has, and take part. */
  level(indexes: readonly number[]): boolean {
    const { primary } = this;
    if (primary === null) return false;
    const { commitMin, view } = primary.replica;
    return indexes.every((index) => {
      const { opened, replica } = this.nodes[index]!;
      const normal = replica.status === Status.normal && replica.view === view;
      return opened && normal && replica.commitMin === commitMin;
    });
  }
}

function account(id: number): Uint8Array {
  const words = new Uint32Array(128 / 4);
  words[0] = id;
  // Ledger and code.
  words[28] = 1;
  words[29] = 1;
  return encodeRequest(Operation.createAccounts, [new Uint8Array(words.buffer)]);
}
