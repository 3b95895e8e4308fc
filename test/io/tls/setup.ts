/** TLS sockets over real backends for tests, and the certificates that most tests share. */
import { once } from "node:events";
import * as net from "node:net";
import * as tls from "node:tls";
import { expect } from "vitest";
import type { Io, SocketHandle, SocketIo } from "../../../src/io/io.ts";
import { openIo } from "../../../src/io/open-io.ts";
import type { TlsEngine } from "../../../src/io/tls/engine.ts";
import { nativeEngine } from "../../../src/io/tls/native-engine.ts";
import { nodeEngine } from "../../../src/io/tls/node-engine.ts";
import { secureSockets, type TlsTuning } from "../../../src/io/tls/open-tls.ts";
import type {
  HandshakeFailure,
  SecureServerOptions,
  SecureSockets,
} from "../../../src/io/tls/secure-sockets.ts";
import { loadAddon } from "../../../src/native/addon.ts";
import { makeAuthority } from "../../support/certificates.ts";
import { Drive } from "../drive.ts";

export const host = "127.0.0.1";

export const clientsCa = await makeAuthority("Clients");
export const replicasCa = await makeAuthority("Replicas");
/** For clients, the server's certificate comes from their CA too. */
export const credentials = {
  clients: { ca: clientsCa.ca, ...(await clientsCa.replica(0)) },
  replicas: { ca: replicasCa.ca, ...(await replicasCa.replica(0)) },
};
export const alice = { ca: clientsCa.ca, ...(await clientsCa.issue({ name: "alice" })) };

export interface Stack {
  readonly name: string;
  readonly backend: "auto" | "portable";
  readonly engine: TlsEngine;
  /** The engine sends an alert for a bad certificate, and can update keys. */
  readonly native: boolean;
}

const portable: Stack = {
  name: "node:tls",
  backend: "portable",
  engine: nodeEngine(),
  native: false,
};

function nativeStack(): Stack {
  const engine = nativeEngine();
  if (engine === null) throw new Error("the addon is loaded, but does not find OpenSSL 3");
  return { name: "addon", backend: "auto", engine, native: true };
}

/** What a machine with the addon runs, and what one without it runs. */
export const stacks = loadAddon() === null ? [portable] : [nativeStack(), portable];

/** A backend whose sockets are replaced. */
export function ioWith(backend: Stack["backend"], wrap: (io: Io) => SocketIo): Io {
  const { io } = openIo({ backend, drive: "owned" });
  const { name, files, timers, compute, stats } = io;
  const [start, stop] = [io.start.bind(io), io.stop.bind(io)];
  return { name, files, timers, compute, stats, start, stop, sockets: wrap(io) };
}

/** A listening server, and the clients that a test makes for it. */
export class Server {
  readonly drive: Drive;
  readonly sockets: SecureSockets;
  readonly listener: SocketHandle;
  readonly port: number;
  readonly failures: HandshakeFailure[] = [];
  /** The sockets below TLS. */
  inner!: SocketIo;
  private readonly peers: net.Socket[] = [];
  private waiting: Promise<number> | null = null;

  constructor(stack: Stack, options: Partial<SecureServerOptions>, tuning: TlsTuning) {
    const onFailure = (failure: HandshakeFailure) => void this.failures.push(failure);
    const all = { credentials, plain: null, onFailure, ...options };
    this.drive = new Drive(() =>
      ioWith(stack.backend, (io) => {
        this.inner = io.sockets;
        return secureSockets(io, all, { engine: stack.engine, ...tuning });
      }),
    );
    this.sockets = this.drive.io.sockets as SecureSockets;
    this.drive.start();
    ({ listener: this.listener, port: this.port } = this.sockets.listen(host, 0));
  }

  /** Keeps an accept in flight, which a later `accept` takes over. */
  open(): void {
    this.waiting ??= this.drive.accept(this.listener);
  }

  async accept(): Promise<SocketHandle> {
    this.open();
    const socket = await this.waiting!;
    this.waiting = null;
    expect(socket).toBeGreaterThanOrEqual(0);
    return socket;
  }

  tcp(port = this.port): net.Socket {
    this.open();
    return this.keep(net.connect({ host, port, noDelay: true }));
  }

  tls(options: tls.ConnectionOptions = alice): tls.TLSSocket {
    this.open();
    return this.keep(tls.connect({ host, port: this.port, ...options }));
  }

  /** Waits until there are this many failures. */
  async reasons(count: number): Promise<string[]> {
    while (this.failures.length < count) await this.drive.timeout(2);
    return this.failures.map(({ reason }) => reason);
  }

  /** The next accepted socket belongs to a new client, and carries data both ways. */
  async expectServes(options: tls.ConnectionOptions = alice): Promise<SocketHandle> {
    const client = this.tls(options);
    const socket = await this.accept();
    await this.expectEcho(client, socket);
    return socket;
  }

  async expectEcho(client: net.Socket, socket: SocketHandle): Promise<void> {
    const buffer = this.drive.io.files.allocate(4096);
    const text = `from ${Math.random()}`;
    const echoed = once(client, "data");
    client.write(text);
    expect(await this.drive.receive(socket, buffer, 0, text.length, true)).toBe(text.length);
    expect(await this.drive.send(socket, buffer, 0, text.length)).toBe(text.length);
    expect(String((await echoed)[0])).toBe(text);
  }

  async end(): Promise<void> {
    for (const peer of this.peers) peer.destroy();
    await this.drive.end();
  }

  private keep<T extends net.Socket>(peer: T): T {
    this.peers.push(peer.on("error", () => {}));
    return peer;
  }
}

export async function withServer(
  stack: Stack,
  body: (server: Server) => Promise<void>,
  options: Partial<SecureServerOptions> = {},
  tuning: TlsTuning = {},
): Promise<void> {
  const server = new Server(stack, options, tuning);
  try {
    await body(server);
  } finally {
    await server.end();
  }
}

/** What arrived until the socket closed, and the code and text of its first error. */
export function ending(socket: net.Socket): Promise<{ bytes: Buffer; code: string | null }> {
  const chunks: Buffer[] = [];
  let code: string | null = null;
  socket.on("data", (chunk: Buffer) => chunks.push(chunk));
  socket.on("error", (error: NodeJS.ErrnoException) => {
    code ??= `${error.code} ${error.message}`;
    socket.destroy();
  });
  return new Promise((resolve) => {
    socket.once("close", () => resolve({ bytes: Buffer.concat(chunks), code }));
  });
}
