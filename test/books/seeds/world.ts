/**
 * Three real replicas and real clients with the library of books, in seeded and simulated time. All promises settle
 * between two events, so one seed runs one way.
 *
 * Books take their clock and timers from `nodePlatform` and `Date.now`, which the world replaces until `end`.
 */
import { setImmediate as turn } from "node:timers/promises";
import type { BusIo } from "../../../src/bus/message-bus.ts";
import { Connection } from "../../../src/client/connection.ts";
import type { MakeLinks } from "../../../src/client/link.ts";
import { type ClientPlatform, nodePlatform } from "../../../src/client/platform.ts";
import { Queue } from "../../../src/client/queue.ts";
import { senderOver, withSender } from "../../../src/client/raw-requests.ts";
import { levelServed } from "../../../src/core/format-level.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { ErrorCodes } from "../../../src/core/request-error.ts";
import { ownRelease } from "../../../src/protocol/release.ts";
import { adoptCopy } from "../../../src/server/adopt-copy.ts";
import { Cluster, type Node } from "../../consensus/cluster.ts";
import { Volume } from "../../consensus/volume.ts";
import { loadRelease } from "../../releases/in-process.ts";
import type { ReleaseName } from "../../releases/modules.ts";
import { tinyFormat } from "../../replica/harness.ts";
import { SimulatedPlatform } from "../../simulator/clients/client-platform.ts";
import { Callbacks, EventQueue } from "../../simulator/event-queue.ts";
import { stream } from "../../simulator/streams.ts";
import type { MemoryFileIo } from "../../wal/memory-file-io.ts";
import { firstPort, type Host, Network } from "./network.ts";

const sessionsMax = 4;
const tickUs = 10_000;
/** Simulated time after which a seed counts as stuck. Microseconds. */
const runUsMax = 120_000_000;

export interface ClientOptions {
  readonly timeoutMs?: number;
  readonly readsFromFollowers?: boolean;
}

export class World {
  readonly cluster: Cluster;
  readonly network: Network;
  disksAreFull = false;
  /** Runs after each event and its promises. */
  afterEvent: () => void = () => {};
  readonly queues: Queue[] = [];
  private readonly events = new EventQueue();
  private readonly callbacks = new Callbacks(this.events);
  private readonly realPlatform = { ...nodePlatform };
  private readonly realNow = Date.now;
  private readonly nonces: Prng;

  /**
   * @param release - Of the servers. Default: this one.
   * @param isHeld - The servers stay at the lowest level that serves, until they restart without their `levels`.
   */
  constructor(
    private readonly seed: number,
    readonly release?: ReleaseName,
    isHeld = false,
  ) {
    this.cluster = new Cluster(3, {
      grouping: true,
      format: { clientsMax: sessionsMax, slotCount: 64, checkpointInterval: 22 },
      setUp: (node) => {
        if (release !== undefined) node.release = loadRelease(release);
        if (isHeld) node.levels = { max: levelServed.number };
        new Volume(node);
      },
      stopped: true,
    });
    for (const node of this.cluster.nodes) this.start(node);
    this.network = new Network(this.cluster, this.events, this.callbacks, this.random("network"));
    this.nonces = this.random("nonces");
    const { nowMs, setTimer, clearTimer, afterReading } = this.platformOf(null, "books");
    Object.assign(nodePlatform, { nowMs, setTimer, clearTimer, afterReading });
    Date.now = () => this.cluster.time.monotonicMs();
    this.tick();
  }

  random(name: string): Prng {
    return stream(BigInt(this.seed), name);
  }

  get nowUs(): number {
    return this.events.nowUs;
  }

  after(delayUs: number, callback: () => void): void {
    this.callbacks.after(delayUs, callback);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(Math.round(1000 * ms), resolve));
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.sleep(10);
  }

  private tick(): void {
    this.cluster.tick();
    this.after(tickUs, () => this.tick());
  }

  /** Lets time pass until the script has ended. */
  async run(script: Promise<void>): Promise<void> {
    let isRunning = true;
    const stop = (): void => {
      isRunning = false;
    };
    void script.then(stop, stop);
    while (isRunning) {
      if (this.nowUs > runUsMax) throw new Error(`a call or a fault never ends: ${this.state}`);
      this.events.runNext();
      await turn();
      this.afterEvent();
    }
    await script;
  }

  private get state(): string {
    const replicas = this.cluster.nodes.map(({ notes }) => notes.at(-1));
    const busy = this.queues.filter((queue) => queue["open"] > 0);
    return [
      ...replicas,
      ...busy.map(({ session }) => `a client waits in view ${session["peers"].view}`),
    ].join("; ");
  }

  async end(): Promise<void> {
    for (const queue of this.queues) queue.close(ErrorCodes.ERR_CLIENT_CLOSED);
    await turn();
    Object.assign(nodePlatform, this.realPlatform);
    Date.now = this.realNow;
  }

  private platformOf(host: Host | null, name: string): ClientPlatform {
    const time = new SimulatedPlatform(this, {} as BusIo, this.random(name), () => {});
    return {
      nowMs: () => time.nowMs(),
      setTimer: (callback, waitMs) => time.setTimer(callback, waitMs),
      clearTimer: (timer) => time.clearTimer(timer),
      afterReading: (callback) => time.afterReading(callback),
      fillRandom: (words) => time.fillRandom(words),
      random: () => time.random(),
      names: time.names,
      connect: (_address, port, _withinMs, owner) => this.network.connect(host!, port, owner),
    };
  }

  /** What `openBooks` takes as a client with `reconnect`. */
  connect(host: Host, options: ClientOptions = {}): { client: object; queue: Queue } {
    const platform = this.platformOf(host, `client ${this.queues.length}`);
    const makeLinks: MakeLinks = (owner, id) =>
      this.cluster.nodes.map(({ index }) => {
        const address = { host: "127.0.0.1", port: firstPort + index };
        return new Connection(index, address, id, owner, undefined, platform);
      });
    const queueOptions = {
      connectTimeoutMs: options.timeoutMs ?? Number.POSITIVE_INFINITY,
      onRequest: undefined,
      followerReads: options.readsFromFollowers ? { standbys: 0 } : undefined,
      reconnect: true,
    };
    const queue = new Queue(makeLinks, tinyFormat.cluster, queueOptions, platform);
    this.queues.push(queue);
    const send = senderOver(queue, options.timeoutMs ?? Number.POSITIVE_INFINITY);
    return { client: withSender(send, {}), queue };
  }

  /** Filling a disk would take megabytes of writes, so the replica is only told that it is full. */
  start(node: Node): void {
    node.start();
    const room = node.driver["room"];
    if (room === null) return;
    Object.defineProperty(room, "isFull", { get: () => this.disksAreFull, set: () => {} });
  }

  stop(node: Node): void {
    node.stop();
    node.opened = false;
    this.network.cut(({ server }) => server === node.index);
  }

  /** A copy of the primary's file. */
  async backUp(): Promise<MemoryFileIo> {
    await this.until(() => this.cluster.primary !== null);
    return this.cluster.primary!.io.afterKill(1);
  }

  /** @param endsSessions - As a restore from a backup does. */
  restore(backup: MemoryFileIo, endsSessions: boolean, change?: (io: MemoryFileIo) => void): void {
    const nonce = Uint32Array.of(this.nonces.u32());
    for (const node of this.cluster.nodes) {
      this.stop(node);
      const io = backup.afterKill(1);
      const fileId = Uint32Array.of(this.nonces.u32(), 0);
      const place = { io, file: 0, release: ownRelease, replica: node.index };
      adoptCopy({ ...place, fileId, endsSessions, nonce }, (error) => {
        if (error !== null) throw new Error(error);
      });
      io.run();
      change?.(io);
      node.io = io;
    }
    for (const node of this.cluster.nodes) this.start(node);
  }
}
