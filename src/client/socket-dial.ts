/**
 * A `Dial` over the sockets of a client's platform. To its owner it is one socket, which connects to whichever address
 * of a name answers first.
 */
import { Dial, type DialChoices } from "../dial/dial.ts";
import type { PeerAddress } from "../dial/peer-address.ts";
import type {
  ClientPlatform,
  ClientSocket,
  ClientSocketOwner,
  SocketError,
  Timer,
} from "./platform.ts";

const tickMs = 50;

/** Errors that say least about the peer, the most telling one first. A machine without IPv6 gives the last ones. */
const networkCodes = [
  "ECONNREFUSED",
  undefined, // A timeout.
  "EHOSTUNREACH",
  "ENETUNREACH",
  "EADDRNOTAVAIL",
  "EAFNOSUPPORT",
];

export class SocketDial<Socket extends ClientSocket> implements ClientSocket {
  /** Null until one has connected. */
  socket: Socket | null = null;
  /** The address of that socket, or of the error that ended the dial. "" if there is none. */
  host = "";
  private readonly dial: Dial<SocketError | null>;
  private readonly sockets = new Set<Socket>();
  private timer: Timer | null = null;
  private isHeld = true;
  private isOver = false;

  /** @param open - Begins to connect to one IP address, with a timeout. */
  constructor(
    private readonly address: PeerAddress,
    private readonly platform: ClientPlatform,
    private readonly open: (host: string, owner: ClientSocketOwner) => Socket,
    private readonly owner: ClientSocketOwner,
    choices: DialChoices = {},
  ) {
    this.dial = new Dial(address, {
      connect: (host) => this.connect(host),
      ...choices,
      onFailed: (failures) => this.onFailed(failures),
    });
    this.dial.start();
    if (!address.name.isNumeric) this.keepTicking();
  }

  get isConfirmed(): boolean {
    return this.dial.isConfirmed;
  }

  get destroyed(): boolean {
    return this.socket?.destroyed ?? this.isOver;
  }

  write(bytes: Uint8Array): void {
    this.socket?.write(bytes);
  }

  destroy(): void {
    this.socket?.destroy();
    if (this.isOver) return;
    this.end();
    this.platform.afterReading(() => this.owner.closed());
  }

  ref(): void {
    this.isHeld = true;
    for (const socket of this.sockets) socket.ref();
  }

  unref(): void {
    this.isHeld = false;
    for (const socket of this.sockets) socket.unref();
  }

  /** A dial always waits for a lookup or a socket, so its timer need not keep the process alive. */
  private keepTicking(): void {
    this.timer = this.platform.setTimer(() => {
      this.keepTicking();
      this.dial.tick(tickMs);
    }, tickMs);
    this.timer.unref();
  }

  private end(): void {
    this.isOver = true;
    this.dial.cancel();
    if (this.timer !== null) this.platform.clearTimer(this.timer);
  }

  private connect(host: string): () => void {
    const { dial, owner } = this;
    let failure: SocketError | null = null;
    const socket = this.open(host, {
      connected: () => {
        if (!dial.connected(host)) return;
        this.end();
        this.socket = socket;
        this.host = host;
        this.address.suspect(host); // Until it answers.
        owner.connected();
      },
      received: (chunk) => {
        if (socket === this.socket) owner.received(chunk);
      },
      failed: (error) => {
        if (socket === this.socket) owner.failed(error);
        else failure ??= error;
      },
      closed: () => {
        this.sockets.delete(socket);
        if (socket === this.socket) owner.closed();
        else dial.failed(host, failure);
      },
    });
    this.sockets.add(socket);
    if (!this.isHeld) socket.unref();
    return () => socket.destroy();
  }

  private onFailed(failures: ReadonlyMap<string, SocketError | null>): void {
    this.end();
    const { name, unresolved } = this.address;
    const rank = (error: SocketError | null): number => networkCodes.indexOf(error?.code);
    const [first] = [...failures].sort(([, a], [, b]) => rank(a) - rank(b));
    const taken = `another replica has its address${this.address.note()}`;
    const [host, error] = first ?? ["", new Error(name.failure === "" ? taken : unresolved)];
    this.host = host;
    if (error !== null) this.owner.failed(error);
    this.owner.closed();
  }
}
