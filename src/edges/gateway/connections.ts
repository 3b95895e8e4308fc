/**
 * Bounds the open connections. One too many closes the oldest that has no admitted request, so connections that need no
 * token cannot keep a caller out.
 */
import type { Socket } from "node:net";

/** With HTTPS, a request has another `Socket` than its connection, but the same ends. */
const endsOf = (socket: Socket): string =>
  `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;

export class Connections {
  /** Oldest first. */
  private readonly sockets = new Set<Socket>();

  constructor(
    private readonly countMax: number,
    private readonly inUse: () => Socket[],
  ) {}

  add(socket: Socket): void {
    const { sockets } = this;
    sockets.add(socket.on("close", () => sockets.delete(socket)));
    if (sockets.size <= this.countMax) return;
    const busy = new Set(this.inUse().map(endsOf));
    const idle = [...sockets].find((each) => !busy.has(endsOf(each))) ?? socket;
    sockets.delete(idle.destroy());
  }

  closeAll(): void {
    for (const socket of this.sockets) socket.destroy();
  }
}
