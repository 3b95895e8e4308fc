/**
 * The network of a replay. It holds back every message that the model knows, so that a step can deliver it at any later
 * time. The rest passes: pings, format levels, and the repair of the ops that set the cluster up.
 */
import { Command, frame, prepareHeader } from "../../src/wire/header.ts";
import { getHeadersHeader, getPrepareHeader } from "../../src/wire/replica-headers.ts";
import { type Cluster, fromReplica } from "../consensus/cluster.ts";

export interface Packet {
  readonly from: number;
  readonly to: number;
  readonly command: number;
  readonly view: number;
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

/** The fields that a wanted packet has, and a further condition. */
export type Pattern = Partial<Pick<Packet, "from" | "to" | "command" | "view">> & {
  readonly where?: (packet: Packet) => boolean;
};

function matches(packet: Packet, { from, to, command, view, where }: Pattern): boolean {
  return (
    packet.command === (command ?? packet.command) &&
    packet.from === (from ?? packet.from) &&
    packet.to === (to ?? packet.to) &&
    packet.view === (view ?? packet.view) &&
    (where?.(packet) ?? true)
  );
}

export class Network {
  /** All that was sent since `hold`, oldest first. */
  readonly sent: Packet[] = [];
  /** The last op of the set-up. The model's op 1 is the next. */
  base = Number.POSITIVE_INFINITY;
  /** The peers that a replacement's pings reach. */
  readonly told = new Set<number>();
  /** By link "from to". */
  private readonly lastPings = new Map<string, Packet>();
  /** What passes besides; null while everything does. */
  private open: readonly Pattern[] | null = null;

  constructor(private readonly cluster: Cluster) {
    cluster.loses = (from, to, bytes) => {
      const words = new Uint32Array(bytes.buffer);
      const [command, view] = [bytes[frame.at.command]!, words[frame.word.view]!];
      const packet = { from, to, command, view, bytes, words };
      const passes = this.open?.some((each) => matches(packet, each)) ?? true;
      this.sent.push(packet);
      if (!passes && !this.isBackground(packet)) return true;
      if (command === Command.ping) this.lastPings.set(`${from} ${to}`, packet);
      return false;
    };
  }

  private isBackground({ from, to, command, words }: Packet): boolean {
    const isVoteless = (index: number) => this.cluster.nodes[index]!.parts!.superblock.recovering;
    switch (command) {
      case Command.ping:
        return !isVoteless(from) || this.told.has(to);
      case Command.pong:
        return !isVoteless(to);
      case Command.prepare:
        return words[prepareHeader.word.op]! <= this.base;
      case Command.getPrepare:
        return words[getPrepareHeader.word.op]! <= this.base;
      case Command.getHeaders:
        return words[getHeadersHeader.word.opMax]! <= this.base;
      default:
        return [Command.headers, Command.levels, Command.fitness].some((one) => one === command);
    }
  }

  /** From now on, only the background passes. */
  hold(base: number): void {
    this.base = base;
    this.sent.length = 0;
    this.open = [];
  }

  /** From now on, everything passes. What was held back stays lost. */
  heal(): void {
    this.open = null;
  }

  /** Lets these messages pass during `body`. */
  passing(patterns: readonly Pattern[], body: () => void): void {
    this.open = patterns;
    body();
    this.open = [];
  }

  all(pattern: Pattern): Packet[] {
    return this.sent.filter((packet) => matches(packet, pattern));
  }

  /** Does nothing without a packet: correct replicas may not have sent what broken ones did. */
  deliver(packet: Packet | undefined, to = packet?.to): void {
    if (packet !== undefined) this.cluster.nodes[to!]!.receive(packet.bytes, fromReplica);
  }

  /** Repeats the last pings that reached a replica, which then trusts their senders' messages, even a lost file's. */
  repeatPings(to: number): void {
    for (const packet of [...this.lastPings.values()]) if (packet.to === to) this.deliver(packet);
  }
}
