/**
 * Keeps a working connection to one replica that this one dials.
 *
 * Silence alone does not tell a dead connection from a busy peer. So a silent connection stays open while a second
 * one, the _probe_, is dialled. If the peer answers there and still not on the first, the probe takes over. A busy peer
 * answers on neither, and later on both.
 *
 *     none ──dialled──▶ in use ──silent──▶ in use, with a probe ──only the probe is answered──▶ the probe is in use
 *                          ▲                        │
 *                          └── the first is heard ──┘
 *
 * A process that the replica is at odds with may have dialled in while the right one was away. Its connection counts as a
 * silent one, or it would keep that place for as long as it runs.
 *
 * Invariants:
 * - A probe carries nothing but introductions, so it displaces nothing at the other end.
 * - A link has at most `dialledPerLink` connections that are not free.
 */
import { assert } from "../core/assert.ts";
import type { Prng } from "../core/prng.ts";
import type { PeerAddress } from "../dial/peer-address.ts";
import type { SocketHandle, SocketIo } from "../io/io.ts";
import { Introduction } from "../wire/introduction.ts";
import { CloseCause } from "./causes.ts";
import type { Connection } from "./connection.ts";
import { type DialFailures, ReplicaDialer } from "./replica-dialer.ts";

export const dialledPerLink = 2;
/** A probe without an answer is closed after this long. Ticks of 10 ms. */
export const probeTicksMax = 200;
/** After the probe's answer, a peer that was only busy has this long to be heard on the first connection. Ticks. */
export const graceTicks = 25;

/** The bus, as its links see it. */
export interface LinkOwner {
  readonly sockets: SocketIo;
  readonly ticks: number;
  /** The connection that is in use, whichever side has dialled it. */
  connectionTo(replica: number): Connection | null;
  /** Whether the replica rejects the process on that connection, or is rejected by it. */
  isStranger(replica: number): boolean;
  /** Opens a connection and sends this `Introduction`. The connection may be closing already. */
  openDialled(socket: SocketHandle, replica: number, host: string, kind: number): Connection;
  /** Messages for its replica take this connection from now on. */
  use(connection: Connection): void;
  onDialFailed(replica: number, failures: DialFailures): void;
}

export class ReplicaLink {
  private readonly dialer: ReplicaDialer;
  private probe: Connection | null = null;
  /** When the probe was opened, or answered. */
  private probeTick = 0;
  private dialled = 0;

  constructor(
    private readonly owner: LinkOwner,
    private readonly replica: number,
    readonly address: PeerAddress,
    random: Prng,
  ) {
    this.dialer = new ReplicaDialer(
      owner.sockets,
      random,
      address,
      (socket, host) => this.onDialled(socket, host),
      (failures) => owner.onDialFailed(replica, failures),
    );
  }

  tick(): void {
    const { owner, probe } = this;
    const current = owner.connectionTo(this.replica);
    const isIntruder = current?.dialled === false && owner.isStranger(this.replica);
    if (current !== null && !current.isSilent && !isIntruder) {
      this.dialer.rest();
      probe?.close(CloseCause.requested);
    } else if (probe === null) {
      if (this.dialled < dialledPerLink) this.dialer.tick(owner.ticks);
    } else if (current === null || (probe.answered && owner.ticks - this.probeTick >= graceTicks)) {
      this.probe = null;
      current?.close(isIntruder ? CloseCause.replaced : CloseCause.unheard);
      owner.use(probe);
    } else if (owner.ticks - this.probeTick >= probeTicksMax) {
      probe.close(CloseCause.requested);
    }
  }

  /** The right replica has spoken on a connection of this link for the first time. */
  onAnswered(connection: Connection): void {
    this.address.trust(connection.host);
    this.dialer.onAnswered();
    if (connection === this.probe) this.probeTick = this.owner.ticks;
  }

  onClosing(connection: Connection): void {
    if (connection === this.probe) this.probe = null;
  }

  onFree(): void {
    this.dialled -= 1;
  }

  stop(): void {
    this.dialer.rest();
  }

  private onDialled(socket: SocketHandle, host: string): void {
    const { owner, replica } = this;
    assert(this.probe === null, "a link does not dial beside its probe");
    this.dialled += 1;
    this.address.suspect(host); // Until it answers.
    const isProbe = owner.connectionTo(replica) !== null;
    const kind = isProbe ? Introduction.probe : Introduction.opening;
    const connection = owner.openDialled(socket, replica, host, kind);
    if (!connection.isOpen) return;
    if (isProbe) {
      this.probe = connection;
      this.probeTick = owner.ticks;
    } else {
      owner.use(connection);
    }
  }
}
