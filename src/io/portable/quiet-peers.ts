/**
 * Closes the connections of one listener whose peers have vanished with a reply on its way. Keepalive finds only those
 * that owe no acknowledgement, and the addon's sockets have `TCP_USER_TIMEOUT` for the others.
 *
 * Invariant: the kernel's table is read only for a quiet peer whose last bytes are not known to have arrived. A server
 * whose clients are all busy or all idle never reads it.
 */
import type { Socket } from "node:net";
import { VanishWatch } from "../../dial/vanish-watch.ts";

/** A peer is given up after 20 to 25 s: one or two looks to find it quiet, and three more. */
const lookEveryMs = 5000;
const silentLooksMax = 3;

interface Seen {
  bytesRead: number;
  /** The bytes that had been written when the peer last owed nothing. */
  bytesSettled: number;
}

export class QuietPeers {
  private readonly sockets = new Map<Socket, Seen>();
  private readonly watch = new VanishWatch(silentLooksMax);
  private readonly timer = setInterval(() => void this.look(), lookEveryMs).unref();

  add(socket: Socket): void {
    this.sockets.set(socket, { bytesRead: 0, bytesSettled: 0 });
    socket.once("close", () => this.sockets.delete(socket));
  }

  stop(): void {
    clearInterval(this.timer);
  }

  private async look(): Promise<void> {
    const written = new Map<Socket, number>();
    for (const [socket, seen] of this.sockets) {
      if (socket.bytesRead > seen.bytesRead) this.watch.forget(socket);
      else if (socket.bytesWritten > seen.bytesSettled) written.set(socket, socket.bytesWritten);
      seen.bytesRead = socket.bytesRead;
    }
    for (const socket of await this.watch.look([...written.keys()])) {
      const seen = this.sockets.get(socket);
      if (seen !== undefined) seen.bytesSettled = written.get(socket)!;
    }
  }
}
