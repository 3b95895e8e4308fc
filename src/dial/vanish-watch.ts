/**
 * Tells a vanished reader from a slow one, by what its machine acknowledges.
 *
 * The idle timer of Node.js can do neither, because it sees only the writes that the kernel accepts. Linux accepts the
 * bytes for a vanished reader for a quarter of an hour, and sends no keepalive probes meanwhile. For a slow reader
 * it accepts nothing until a third of its buffer has left. Node.js has no `TCP_USER_TIMEOUT`, so this reads the
 * kernel's table of connections. On a system without that table, the system's own limit on retransmissions applies.
 *
 * Invariants:
 * - A connection is closed only if the kernel has tried it again and again without an answer. A reader that merely
 *   does not read still answers the kernel's probes.
 * - A connection whose bytes are leaving is not idle.
 * - A missing row decides nothing, because the table changes while it is read.
 */
import { readFile } from "node:fs/promises";
import { type Socket, SocketAddress } from "node:net";
import { endianness } from "node:os";

interface Row {
  readonly unacknowledgedBytes: number;
  /** Retransmissions and probes since the peer's last answer. */
  readonly tries: number;
}

interface Link extends Row {
  /** Since the look that found `firstTries`, no try was answered. */
  readonly silentLooks: number;
  readonly firstTries: number;
}

export class VanishWatch {
  private readonly links = new WeakMap<Socket, Link>();
  private isLooking = false;

  /** @param silentLooksMax - A connection is closed after so many looks without an answer. */
  constructor(private readonly silentLooksMax: number) {}

  /** @param sockets - Accepted by one listener. @returns Those whose bytes have all arrived. */
  async look(sockets: readonly Socket[]): Promise<Socket[]> {
    const open = [...new Set(sockets)].filter((each) => !each.destroyed && each.remoteAddress);
    if (open.length === 0 || this.isLooking) return [];
    this.isLooking = true;
    const rows = await readRows(open[0]!);
    this.isLooking = false;
    const settled: Socket[] = [];
    for (const socket of open) {
      const ends = `${socket.localAddress} ${socket.remoteAddress} ${socket.remotePort}`;
      // The table does not name the interface of a link-local address.
      const row = rows.get(ends.replace(/%\S+/g, ""));
      if (row !== undefined) this.judge(socket, row);
      if (row?.unacknowledgedBytes === 0) settled.push(socket);
    }
    return settled;
  }

  /** Its peer has been heard. */
  forget(socket: Socket): void {
    this.links.delete(socket);
  }

  judge(socket: Socket, row: Row): void {
    const last = this.links.get(socket);
    const hasMoved = last !== undefined && row.unacknowledgedBytes < last.unacknowledgedBytes;
    if (hasMoved) socket.setTimeout(socket.timeout ?? 0);
    const isSilent = last !== undefined && !hasMoved && last.tries > 0 && row.tries >= last.tries;
    const silentLooks = isSilent ? last.silentLooks + 1 : 0;
    const firstTries = isSilent ? last.firstTries : row.tries;
    this.links.set(socket, { ...row, silentLooks, firstTries });
    // Probes can be two minutes apart, and the loss of one proves nothing.
    if (silentLooks >= this.silentLooksMax && row.tries > firstTries) socket.destroy();
  }
}

/** The connections of this socket's listener, by their ends. Linux describes the columns in proc_net_tcp.rst. */
async function readRows({ localPort = 0, remoteFamily }: Socket): Promise<Map<string, Row>> {
  const path = remoteFamily === "IPv6" ? "/proc/self/net/tcp6" : "/proc/self/net/tcp";
  const table = await readFile(path, "latin1").catch(() => "");
  const port = localPort.toString(16).toUpperCase().padStart(4, "0");
  const pattern = String.raw`: (\w+):${port} (\w+):(\w+) 01 (\w+):\w+ \S+ (\w+) +\d+ +(\d+) `;
  const rows = new Map<string, Row>();
  for (const match of table.matchAll(new RegExp(pattern, "g"))) {
    const [, local, remote, remotePort, queued, retransmissions, probes] = match;
    rows.set(`${addressOf(local!)} ${addressOf(remote!)} ${Number(`0x${remotePort}`)}`, {
      unacknowledgedBytes: Number(`0x${queued}`),
      tries: Number(`0x${retransmissions}`) + Number(probes),
    });
  }
  return rows;
}

/** From 32-bit words in the machine's byte order to the spelling of Node.js. */
function addressOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  const address = bytes.toString("hex").replace(/.{4}\B/g, "$&:");
  return new SocketAddress({ address, family: "ipv6" }).address;
}
