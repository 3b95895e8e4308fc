/**
 * The connections between real clients and a cluster in memory (test/consensus/cluster.ts), in simulated time. Each keeps
 * the order of its messages, and may lose whole ones, as a replica does under load (docs/protocol/wire.md §4.4).
 */
import { type Connection, Peer } from "../../../src/bus/connection.ts";
import type { Message } from "../../../src/bus/message-pool.ts";
import type { Sender } from "../../../src/bus/sender.ts";
import type { ClientSocket, ClientSocketOwner } from "../../../src/client/platform.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { Command, frame, pingClientHeader } from "../../../src/wire/header.ts";
import type { ClientNetwork, Cluster } from "../../consensus/cluster.ts";
import type { Callbacks, EventQueue } from "../../simulator/event-queue.ts";

export const firstPort = 3000;

/** The machine of one client, and the state of its network. */
export class Host {
  /** No connection can be made. */
  isCutOff = false;
  /** It gets no replies, while its requests arrive. */
  isDeaf = false;
  loss = 0;
  onSent: (message: Uint8Array) => void = () => {};
  onReceived: (message: Uint8Array) => void = () => {};

  /** @param delayUsMax - Of one way. */
  constructor(readonly delayUsMax: number) {}
}

class Socket implements ClientSocket, Sender {
  readonly peer = Peer.client;
  readonly replica = -1;
  readonly identity = null;
  destroyed = false;
  /** The lowest word of the client's id. */
  client = 0;
  /** Of the last message to the replica, and from it. */
  readonly arrivalsUs = [0, 0];

  constructor(
    private readonly network: Network,
    readonly host: Host,
    /** The replica at its other end. */
    readonly server: number,
    readonly owner: ClientSocketOwner,
  ) {}

  write(bytes: Uint8Array): void {
    if (!this.destroyed) this.network.toReplica(this, bytes.slice());
  }

  destroy(error?: Error): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.network.close(this, error);
  }

  ref(): void {}

  unref(): void {}
}

export class Network implements ClientNetwork {
  private readonly sockets = new Set<Socket>();

  constructor(
    private readonly cluster: Cluster,
    private readonly events: EventQueue,
    private readonly callbacks: Callbacks,
    private readonly random: Prng,
  ) {
    cluster.clients = this;
  }

  connect(host: Host, port: number, owner: ClientSocketOwner): ClientSocket {
    const socket = new Socket(this, host, port - firstPort, owner);
    this.sockets.add(socket);
    this.carry(socket, 1, () => {
      if (socket.destroyed) return;
      if (!host.isCutOff && this.cluster.nodes[socket.server]!.opened) owner.connected();
      else socket.destroy(Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
    });
    return socket;
  }

  close(socket: Socket, error: Error | undefined): void {
    this.sockets.delete(socket);
    this.callbacks.after(0, () => {
      if (error !== undefined) socket.owner.failed(error);
      socket.owner.closed();
    });
  }

  cut(matches: (socket: { host: Host; server: number }) => boolean): void {
    for (const socket of this.sockets) if (matches(socket)) socket.destroy();
  }

  private carry(socket: Socket, way: 0 | 1, arrive: () => void): void {
    const { nowUs } = this.events;
    const atUs = Math.max(
      socket.arrivalsUs[way]!,
      nowUs + this.random.below(socket.host.delayUsMax),
    );
    socket.arrivalsUs[way] = atUs;
    this.callbacks.after(atUs - nowUs, arrive);
  }

  toReplica(socket: Socket, bytes: Uint8Array): void {
    socket.host.onSent(bytes);
    if (bytes[frame.at.command] === Command.pingClient)
      socket.client = new Uint32Array(bytes.buffer)[pingClientHeader.word.client]!;
    if (this.random.chance(socket.host.loss)) return;
    const node = this.cluster.nodes[socket.server]!;
    const { parts } = node;
    // What has left the client may arrive after its connection has ended, but not at a later process.
    this.carry(socket, 0, () => {
      if (node.parts === parts) node.receive(bytes, socket as unknown as Connection);
    });
  }

  sendToClient(from: number, client: number, message: Message): boolean {
    const socket = [...this.sockets].find((one) => one.server === from && one.client === client);
    return socket !== undefined && this.sendOn(socket, message);
  }

  sendOn(sender: Sender, message: Message): boolean {
    if (!(sender instanceof Socket)) return false;
    const { host } = sender;
    const bytes = message.bytes.slice(0, message.words[frame.word.size]);
    if (host.isDeaf && bytes[frame.at.command] === Command.reply) return true;
    if (this.random.chance(host.loss)) return true;
    this.carry(sender, 1, () => {
      if (sender.destroyed) return;
      host.onReceived(bytes);
      sender.owner.received(bytes);
    });
    return true;
  }
}
