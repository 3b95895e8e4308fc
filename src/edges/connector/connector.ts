/**
 * The listeners of `pacioli connect`: one local port per replica, and a tunnel for each connection to it. The program
 * behind a tunnel only sees its connection close, so this log is the one place that says why.
 */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import type { Log, LogCode } from "../../core/log.ts";
import { UserError } from "../../core/user-error.ts";
import { systemNames } from "../../dial/names.ts";
import { PeerAddress } from "../../dial/peer-address.ts";
import { silenceMs } from "../../dial/silence.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { RepeatFilter } from "./repeat-filter.ts";
import { type Identity, Tunnel, type TunnelOwner } from "./tunnel.ts";

export interface Route {
  /** A loopback address. */
  readonly listen: SocketAddress;
  readonly replica: SocketAddress;
}

export interface ConnectorOptions {
  /** Local connections, on all ports together. */
  readonly connectionsMax: number;
  readonly handshakeTimeoutMs: number;
  readonly log: Log;
}

export class Connector {
  private readonly servers: Server[] = [];
  private readonly tunnels = new Set<Tunnel>();
  private readonly repeats = new RepeatFilter();

  /** @param identity - For connections from now on. Open ones keep theirs. */
  constructor(
    public identity: Identity,
    private readonly options: ConnectorOptions,
  ) {}

  /** Resolves with the port. @throws {UserError} */
  async listen({ listen, replica }: Route): Promise<number> {
    const owner = this.ownerOf(replica);
    const server = createServer({ noDelay: true }, (socket) => this.accept(socket, owner));
    try {
      await once(server.listen(listen), "listening");
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      throw new UserError(
        `cannot listen on ${formatAddress(listen.host, listen.port)} (${code}); give --listen a free port.`,
      );
    }
    server.on("error", ({ code }: NodeJS.ErrnoException) => {
      this.log(`accept failed (${code})`, "accept_failed");
    });
    this.servers.push(server);
    return (server.address() as AddressInfo).port;
  }

  /** Closes the listeners and all connections. Clients send their unanswered requests again when they reconnect. */
  close(): void {
    for (const server of this.servers.splice(0)) server.close();
    for (const tunnel of this.tunnels) tunnel.destroy();
  }

  private accept(socket: Socket, owner: TunnelOwner): void {
    const { connectionsMax } = this.options;
    if (this.tunnels.size < connectionsMax) {
      this.tunnels.add(new Tunnel(socket, owner));
      return;
    }
    socket.destroy();
    this.log(
      `refused a connection, since ${connectionsMax} are open (--connections-max)`,
      "connections_full",
    );
  }

  private ownerOf(replica: SocketAddress): TunnelOwner {
    const address = formatAddress(replica.host, replica.port);
    let works = false;
    return {
      replica: new PeerAddress(replica, systemNames),
      patience: { limitMs: silenceMs },
      handshakeTimeoutMs: this.options.handshakeTimeoutMs,
      identity: () => this.identity,
      answered: () => {
        if (!works) this.log(`${address} answers`);
        works = true;
      },
      replicaFailed: (clause) => {
        works = false;
        this.log(`${address} ${clause}`, "connector_upstream");
      },
      programFailed: (clause) => {
        this.log(
          `a local program ${clause}; it must connect without TLS or a token`,
          "connector_local",
        );
      },
      gone: (tunnel) => void this.tunnels.delete(tunnel),
    };
  }

  /** A line with a code is a warning. */
  private log(text: string, code?: LogCode): void {
    const line = this.repeats.filter(text, performance.now());
    if (line === null) return;
    if (code === undefined) this.options.log("info", line);
    else this.options.log("warn", line, code);
  }
}
