/**
 * Tracks messages in byte streams for the timeline. A receiver knows neither the time of sending nor the sender. So
 * each message is recorded by its checksum when it leaves, and looked up when it arrives. Messages that never arrive
 * are not reported.
 */
import { frame } from "../../../src/wire/header.ts";
import type { Simulation } from "../simulation.ts";
import { Fate } from "./data.ts";
import { messageNumber } from "./message-number.ts";
import type { TimelineListener } from "./recorder.ts";

interface Departure {
  readonly from: number;
  /** −1: a client, whose connection alone is known. */
  readonly to: number;
  readonly atUs: number;
}

/** Of one message, which may be sent to several and again. */
const departuresMax = 32;

/** Messages that are remembered at least. */
const rememberedMin = 20_000;

const headerSize = 256;

export class StreamMessages {
  private recent = new Map<number, Departure[]>();
  private older = new Map<number, Departure[]>();

  constructor(
    private readonly simulation: Simulation,
    private readonly listener: TimelineListener,
  ) {}

  listen(): void {
    const { simulation } = this;
    const { replicaTotal } = simulation;
    const onComposed = simulation.onComposed.bind(simulation);
    simulation.onComposed = (place, parts) => {
      const bus = place["messageBus"]!;
      let to = -1;
      const sendToReplica = bus.sendToReplica.bind(bus);
      bus.sendToReplica = (replica, message) => {
        to = replica;
        const sent = sendToReplica(replica, message);
        to = -1;
        return sent;
      };
      const sendOn = bus.sendOn.bind(bus);
      bus.sendOn = (connection, message) => {
        this.left(place.index, to, message.words);
        return sendOn(connection, message);
      };
      onComposed(place, parts);
    };
    const onDelivered = simulation.onDelivered.bind(simulation);
    simulation.onDelivered = (place, message) => {
      this.arrived(place.index, message.bytes, message.words);
      onDelivered(place, message);
    };
    const sendToReplica = simulation.sendToReplica.bind(simulation);
    simulation.sendToReplica = (client, replica, message) => {
      this.left(replicaTotal + client, replica, headerWords(message));
      sendToReplica(client, replica, message);
    };
    const load = simulation["load"];
    const onMessage = load.onMessage.bind(load);
    load.onMessage = (client, replica, message) => {
      this.arrived(replicaTotal + client, message, headerWords(message));
      onMessage(client, replica, message);
    };
  }

  private left(from: number, to: number, words: Uint32Array): void {
    if (this.recent.size >= rememberedMin) {
      this.older = this.recent;
      this.recent = new Map();
    }
    const key = keyOf(words);
    const departures = this.recent.get(key) ?? this.older.get(key) ?? [];
    departures.push({ from, to, atUs: this.simulation.queue.nowUs });
    if (departures.length > departuresMax) departures.shift();
    this.recent.set(key, departures);
  }

  /** The last one that can have arrived by now. */
  private departureOf(words: Uint32Array, to: number): Departure | undefined {
    const { queue, swarm, replicaTotal } = this.simulation;
    const latestUs = queue.nowUs - swarm.network.delayMinUs;
    const receiver = to < replicaTotal ? to : -1;
    const key = keyOf(words);
    const departures = this.recent.get(key) ?? this.older.get(key);
    return departures?.findLast((each) => each.to === receiver && each.atUs <= latestUs);
  }

  private arrived(to: number, bytes: Uint8Array, words: Uint32Array): void {
    const departure = this.departureOf(words, to);
    if (departure === undefined) return;
    const command = bytes[frame.at.command]!;
    this.listener.onMessage({
      at: departure.atUs,
      took: this.simulation.queue.nowUs - departure.atUs,
      from: departure.from,
      to,
      command,
      view: words[frame.word.view]!,
      number: messageNumber(command, words),
      size: words[frame.word.size]!,
      fate: Fate.arrived,
    });
  }
}

/** 53 bits of the checksum. */
function keyOf(words: Uint32Array): number {
  return words[0]! + (words[1]! & 0x1f_ffff) * 2 ** 32;
}

/** Clients' messages need not begin at a word. */
export function headerWords(message: Uint8Array): Uint32Array {
  return new Uint32Array(message.slice(0, headerSize).buffer);
}
