/**
 * Delivers every message between replicas and clients. It records each one, shows messages between replicas to the
 * listeners, and validates a message for a client before the load sees it.
 */
import type { BusIo } from "../../src/bus/message-bus.ts";
import type { Message } from "../../src/bus/message-pool.ts";
import {
  checkBody,
  checkFrame,
  FrameVerdict,
  HeaderRule,
  headerRule,
} from "../../src/wire/frame-check.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { ClientStreams } from "./client-stream.ts";
import type { Listeners } from "./listeners.ts";
import type { Packet, Receiver } from "./network.ts";
import type { Place } from "./place.ts";
import type { Simulation } from "./simulation.ts";
import type { Sockets } from "./sockets.ts";
import { Kind } from "./trace.ts";

/** The sender of what came by a byte stream: its connection alone knows. */
const unknownSender = 255;

/** Replicas never relay these, so the header's replica is the sender. */
const namesItsSender: ReadonlySet<number> = new Set([
  Command.ping,
  Command.pong,
  Command.prepareOk,
  Command.commit,
  Command.exitView,
  Command.joinView,
  Command.view,
  Command.getView,
  Command.getHeaders,
  Command.headers,
  Command.getPrepare,
  Command.levels,
  Command.fitness,
  Command.readIndex,
]);

export class Deliveries {
  /** Messages that arrived, by command. */
  readonly counts = new Float64Array(256);
  /** Of the clients, over byte streams. */
  private readonly streams: ClientStreams[] = [];

  constructor(
    private readonly simulation: Simulation,
    private readonly listeners: Listeners,
  ) {}

  // ── Clients ──────────────────────────────────────────────────────────────────────────────────

  /** The end of a client on a network of packets. */
  receiver(client: number): Receiver {
    return { receive: (packet) => this.receiveAtClient(client, packet) };
  }

  connectClients(sockets: Sockets): void {
    const { clientCount, replicaTotal, cluster } = this.simulation;
    for (let client = 0; client < clientCount; client += 1) {
      const end = replicaTotal + client;
      const owner = {
        onFrame: (replica: number, bytes: Uint8Array, words: Uint32Array, size: number) =>
          this.onFrameAtClient(client, replica, bytes, words, size),
        onBroken: (replica: number) => this.simulation.load.onDisconnect(client, replica),
      };
      this.streams.push(new ClientStreams(end, sockets, replicaTotal, cluster, owner));
    }
  }

  /** Where clients have byte streams. */
  clientSockets(client: number): BusIo | null {
    return this.streams[client]?.io ?? null;
  }

  send(client: number, replica: number, message: Uint8Array): void {
    const { network, replicaTotal, trace, acquaintances } = this.simulation;
    if (trace.logging) acquaintances.met(`c${client}`, message);
    const stream = this.streams[client];
    if (stream !== undefined) stream.send(replica, message);
    else network.send(replicaTotal + client, replica, message, null, message.length);
  }

  private receiveAtClient(client: number, packet: Packet): number {
    const { simulation } = this;
    const { load } = simulation;
    const { bytes, words, size } = packet;
    const sound =
      checkFrame(bytes, words, 0, simulation.cluster) === FrameVerdict.ok &&
      words[frame.word.size] === size &&
      checkBody(bytes, 0, size);
    if (packet.corrupted) {
      if (sound) simulation.fail("a damaged message passed the checks");
      simulation.places[packet.from]!.breakConnection(packet.to);
      load.onDisconnect(client, packet.from);
      return 0;
    }
    if (!sound || headerRule(bytes, words, 0) !== HeaderRule.ok) {
      simulation.fail(
        `${this.endName(packet.from)} sent a client what breaks the rules of headers`,
      );
    }
    load.onMessage(client, packet.from, bytes.subarray(0, size));
    return 0;
  }

  /** The same over byte streams. @returns false when the connection is to be closed. */
  private onFrameAtClient(
    client: number,
    replica: number,
    bytes: Uint8Array,
    words: Uint32Array,
    size: number,
  ): boolean {
    const { simulation } = this;
    if (size === 0) {
      if (simulation.swarm.network.corruption > 0) return false;
      simulation.fail(`${this.endName(replica)} sent a client a message that is not sound`);
    }
    if (headerRule(bytes, words, 0) !== HeaderRule.ok) {
      simulation.fail(`${this.endName(replica)} sent a client what breaks the rules of headers`);
    }
    this.record(replica, simulation.replicaTotal + client, bytes, words, size);
    simulation.load.onMessage(client, replica, bytes.subarray(0, size));
    return true;
  }

  // ── Replicas ─────────────────────────────────────────────────────────────────────────────────

  /** A packet has arrived anywhere. */
  onArrival(packet: Packet): void {
    const { replicaTotal } = this.simulation;
    const { from, to, bytes, words, size } = packet;
    if (from < replicaTotal && to < replicaTotal && !packet.corrupted) {
      this.listeners.told(bytes, words);
      this.simulation.faults.echoes.onArrival(packet);
    }
    this.record(from, to, bytes, words, size, packet.corrupted);
  }

  /** The real message bus of a replica has delivered this. */
  onDelivered(place: Place, message: Message): void {
    const { bytes, words, size } = message;
    this.listeners.told(bytes, words);
    this.record(unknownSender, place.index, bytes, words, size);
  }

  private record(
    from: number,
    to: number,
    bytes: Uint8Array,
    words: Uint32Array,
    size: number,
    corrupted = false,
  ): void {
    const { trace } = this.simulation;
    trace.record(Kind.deliver, from * 256 + to, size, words[0]!);
    this.counts[bytes[frame.at.command]!]! += 1;
    if (trace.logging) this.log({ from, to, bytes, size, corrupted });
  }

  log(packet: Pick<Packet, "from" | "to" | "bytes" | "size" | "corrupted">): void {
    const { trace, acquaintances, places } = this.simulation;
    const { from, to, bytes, size, corrupted } = packet;
    const what = corrupted ? "a damaged message" : acquaintances.message(bytes.subarray(0, size));
    const signed = from === unknownSender && namesItsSender.has(bytes[frame.at.command]!);
    const end = signed ? bytes[frame.at.replica]! : from;
    const sender = end === unknownSender ? "" : ` from ${this.endName(end)}`;
    // No process is running to receive it.
    const event = places[to]?.parts === null ? "misses" : "receive";
    trace.logFirst(this.endName(to), event, `${what}${sender}`);
  }

  private endName(end: number): string {
    const { places, replicaTotal } = this.simulation;
    return places[end]?.name ?? `c${end - replicaTotal}`;
  }
}
