/** `pacioli connect` between raw local clients and a TLS server that stands in for a replica. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import {
  type AddressInfo,
  createServer as createPlainServer,
  type Server,
  type Socket,
} from "node:net";
import { join } from "node:path";
import { createServer, type TLSSocket } from "node:tls";
import { afterAll, afterEach, describe, expect, test, vi } from "vitest";
import { allocateMemory } from "../../src/client/fields.ts";
import { tlsClientOf } from "../../src/client/tls-socket.ts";
import { Connector, type ConnectorOptions } from "../../src/edges/connector/connector.ts";
import { writeHello } from "../../src/wire/access-messages.ts";
import { writeEviction } from "../../src/wire/build.ts";
import type { Credentials } from "../../src/wire/credentials.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { statusCommand } from "../../src/wire/status-message.ts";
import {
  headerSize,
  makePing,
  makeRequest,
  messageSizeMax,
  release,
  withField,
} from "../interop/messages.ts";
import { RawConnection } from "../interop/raw-client.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { ConnectorProcess } from "../support/processes/connector.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

const authority = await makeAuthority();
const stranger = await makeAuthority("Another CA");
const { ca } = authority;
const replica = { ca, ...(await authority.replica(0)) };
const client = { ca, ...(await authority.issue({ name: "client" })) };

const endings: (() => void)[] = [];
afterEach(() => {
  for (const end of endings.splice(0)) end();
});
afterAll(cleanUp);

const ping = makePing(1n, 0n);
const request = (bodySize: number, cluster = 0n): Uint8Array => {
  const body = new Uint8Array(bodySize).fill(7);
  return makeRequest({ cluster, client: 1n, session: 1n, request: 1, operation: 140, body });
};

function hello(cluster: number, token: string): Uint8Array {
  const memory = allocateMemory(2048);
  return memory.bytes.subarray(0, writeHello(memory, Uint32Array.of(cluster, 0, 0, 0), 0, token));
}

async function listening(server: Server): Promise<number> {
  server.on("connection", (socket: Socket) => {
    socket.on("error", () => {});
    endings.push(() => socket.destroy());
  });
  endings.push(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

/** By default it sends back what it receives. */
function standIn(
  onSocket: (socket: TLSSocket) => void = (socket) => socket.pipe(socket),
  credentials: Credentials = replica,
): Promise<number> {
  return listening(
    createServer({ ...credentials, requestCert: true }, (socket) => {
      socket.on("error", () => {});
      onSocket(socket);
    }),
  );
}

/** Keeps each connection's first message and certificate name, and sends back the rest. */
async function greetedStandIn() {
  const greetings: { readonly name: unknown; readonly first: Uint8Array }[] = [];
  const port = await standIn(async (socket) => {
    const take = async (size: number): Promise<Buffer> => {
      let bytes = socket.read(size);
      for (; bytes === null; bytes = socket.read(size)) await once(socket, "readable");
      return bytes;
    };
    const header = await take(headerSize);
    const body = await take(header.readUInt32LE(frame.at.size) - headerSize);
    const first = Uint8Array.from([...header, ...body]);
    greetings.push({ name: socket.getPeerCertificate().subject.CN, first });
    socket.pipe(socket);
  });
  return { port, greetings };
}

interface Wishes extends Partial<ConnectorOptions> {
  readonly tls?: Credentials;
  readonly token?: string;
}

async function connectorTo(replicaPort: number, { tls = client, token, ...options }: Wishes = {}) {
  const lines: string[] = [];
  const connector = new Connector(
    { tls: tlsClientOf(tls), token },
    {
      connectionsMax: 8,
      handshakeTimeoutMs: 600_000,
      log: (_, text) => lines.push(text),
      ...options,
    },
  );
  endings.push(() => connector.close());
  const host = "127.0.0.1";
  const port = await connector.listen({
    listen: { host, port: 0 },
    replica: { host, port: replicaPort },
  });
  return { port, lines };
}

async function send(port: number, ...messages: Uint8Array[]): Promise<RawConnection> {
  const connection = await RawConnection.open(port);
  endings.push(() => connection.destroy());
  for (const message of messages) connection.send(message);
  return connection;
}

describe("forwarding", () => {
  test("messages of every size pass unchanged and in order, in both directions", async () => {
    const { port } = await connectorTo(await standIn());
    const messages = [
      ping,
      request(messageSizeMax - headerSize),
      request(1),
      ping,
      request(70_000),
    ];
    const connection = await send(port, ...messages);
    for (const message of messages) expect(await connection.receive()).toEqual(message);
  });

  test("a token goes first, with the client's cluster id and without asking for rejections", async () => {
    const { port: replicaPort, greetings } = await greetedStandIn();
    const { port } = await connectorTo(replicaPort, { token: "secret" });
    const connection = await send(port, request(16, 7n));
    // The stand-in also sends back the ping with which the connector begins.
    expect((await connection.receive())![frame.at.command]).toBe(Command.pingClient);
    expect(await connection.receive()).toEqual(request(16, 7n));
    expect(greetings).toEqual([{ name: "client", first: hello(7, "secret") }]);
  });

  test("an eviction reaches the client although the replica closes at once, and is logged", async () => {
    const { bytes, words } = allocateMemory(headerSize);
    writeEviction(
      bytes,
      words,
      0,
      Uint32Array.of(1, 0, 0, 0),
      0,
      new Uint32Array(4),
      0,
      release,
      0,
      4,
    );
    const { port, lines } = await connectorTo(
      await standIn((socket) => socket.resume().end(bytes)),
    );
    const connection = await send(port, ping);
    expect(await connection.receive()).toEqual(bytes);
    await connection.closed;
    expect(lines).toEqual([
      expect.stringContaining("evicted a client (invalid_request_operation)"),
    ]);
  });

  test("a client that does not read stops the flow in both directions, until it reads again", async () => {
    const { port } = await connectorTo(await standIn());
    const connection = await send(port, ping);
    expect(await connection.receive()).toEqual(ping);
    const { socket } = connection;
    const message = request(messageSizeMax - headerSize);
    // Far more than the system buffers for four sockets.
    const countMax = 200;
    let count = 0;
    socket.pause();
    for (let flows = true; flows && count < countMax; count += 1) {
      flows = await new Promise<boolean>((resolve) => {
        socket.write(message, () => resolve(true));
        setTimeout(resolve, 200, false);
      });
    }
    expect(count).toBeLessThan(countMax);
    socket.resume();
    for (; count > 0; count -= 1) expect(await connection.receive()).toEqual(message);
  });

  test.each<[string, Uint8Array]>([
    ["its own token", hello(0, "another")],
    ["a replica's message", withField(ping, frame.at.command, 1, BigInt(Command.ping))],
    ["another cluster's message", request(0, 9n)],
    ["HTTP", Buffer.from("POST / HTTP/1.1\r\n".padEnd(300))],
  ])("a program that sends %s is closed, and none of it reaches the replica", async (_, bad) => {
    let received = 0;
    let closed: Promise<unknown> = Promise.resolve();
    const replicaPort = await standIn((socket) => {
      closed = new Promise((resolve) => socket.on("close", resolve));
      socket.pipe(socket);
      socket.on("data", (chunk) => {
        received += chunk.length;
      });
    });
    const { port, lines } = await connectorTo(replicaPort, { tls: replica });
    const connection = await send(port, ping);
    expect(await connection.receive()).toEqual(ping);
    connection.send(bad);
    expect(await connection.receive()).toBe(null);
    await closed;
    expect(received).toBe(ping.length);
    expect(lines.at(-1)).toMatch(/^a local program sent /);
  });

  test("connections beyond the limit are refused, until another one ends", async () => {
    const { port, lines } = await connectorTo(await standIn(), { connectionsMax: 1 });
    const first = await send(port, ping);
    expect(await first.receive()).toEqual(ping);
    expect(await (await send(port, ping)).receive()).toBe(null);
    expect(lines.at(-1)).toContain("since 1 are open (--connections-max)");
    first.destroy();
    await until(
      async () => (await (await send(port, ping)).receive()) !== null,
      () => "a free place",
    );
  });
});

describe("each cause of failure is logged once, and the client's connection closes", () => {
  const past = new Date(Date.now() - 60_000);
  const serving = async (issued: Promise<Credentials>) =>
    standIn(undefined, { ca, ...(await issued) });
  test.each<[string, () => Promise<number>, Wishes, RegExp]>([
    ["nothing listens", async () => (await freePorts(1))[0]!, {}, /ECONNREFUSED/],
    ["an unknown CA", () => serving(stranger.replica(0)), {}, /unknown CA/],
    ["another name", () => serving(authority.issue({ name: "x", dns: ["x"] })), {}, /name/],
    [
      "expired",
      () => serving(authority.issue({ name: "x", ips: ["127.0.0.1"], notAfter: past })),
      {},
      /expired/,
    ],
    ["no client certificate", () => standIn(), { tls: { ca } }, /requires a client certificate/],
    ["no handshake", () => listening(createPlainServer()), { handshakeTimeoutMs: 50 }, /did not/],
    [
      "another protocol",
      () => standIn((socket) => socket.write("x".repeat(300))),
      {},
      /not a Pacioli server/,
    ],
  ])("%s", async (_, start, wishes, cause) => {
    const replicaPort = await start();
    const { port, lines } = await connectorTo(replicaPort, wishes);
    for (let attempt = 0; attempt < 3; attempt += 1) {
      expect(await (await send(port, ping)).receive()).toBe(null);
    }
    expect(lines).toEqual([expect.stringMatching(cause)]);
    expect(lines[0]).toContain(`127.0.0.1:${replicaPort} `);
  });
});

describe("the command", () => {
  test("reloads on SIGHUP, keeps its identity if a file is bad, and stops on SIGTERM", async () => {
    const { port: replicaPort, greetings } = await greetedStandIn();
    const folder = temporaryFolder();
    const paths = writeCredentials(folder, "client", client);
    const tokenFile = join(folder, "token");
    writeFileSync(tokenFile, "secret-1\n");
    const connector = await ConnectorProcess.start([replicaPort], paths, [
      `--token-file=${tokenFile}`,
    ]);
    const open = async (name: string, token: string): Promise<RawConnection> => {
      const connection = await send(connector.ports[0]!, ping);
      expect(await connection.receive()).toEqual(ping);
      expect(greetings.pop()).toEqual({ name, first: hello(0, token) });
      return connection;
    };
    const first = await open("client", "secret-1");

    const renewed = await authority.issue({ name: "renewed" });
    writeFileSync(tokenFile, "secret-2\n");
    writeCredentials(folder, "client", { cert: renewed.cert });
    connector.signal("SIGHUP");
    await connector.untilLog(/keeping the previous .* does not belong to the certificate/);
    await open("client", "secret-1");

    writeCredentials(folder, "client", renewed);
    connector.signal("SIGHUP");
    await connector.untilLog(/ reloaded /);
    await open("renewed", "secret-2");
    first.send(ping);
    expect(await first.receive()).toEqual(ping);

    expect(await connector.stop()).toBe(0);
    await first.closed;
    expect(connector.log).not.toContain("secret");
  });

  const trust = `--tls-ca=${writeCredentials(temporaryFolder(), "client", { ca }).ca}`;

  test.each([
    ["--listen=0.0.0.0:3001", "is not a loopback address"],
    ["--listen=[::]:3001", "is not a loopback address"],
    ["--listen=10.0.0.5:3001", "is not a loopback address"],
    ["--listen=127.0.0.1.example:3001", "is not a loopback address"],
    ["--listen=3001,3002", "one port per replica: it has 2, and --addresses has 1"],
  ])("refuses %s", async (listen, message) => {
    // Without TLS options, a wrongly accepted address is still not opened.
    const { status, stderr } = await pacioliHere(["connect", "--addresses=4001", listen]);
    expect([status, stderr]).toEqual([1, expect.stringContaining(message)]);
  });

  test("refuses to forward without TLS", async () => {
    const { status, stderr } = await pacioliHere(["connect", "--addresses=4001", "--listen=0"]);
    expect([status, stderr]).toEqual([1, expect.stringContaining("only over TLS")]);
  });

  test("opens all ports or none", async () => {
    const [free] = await freePorts(1);
    const taken = await listening(createPlainServer());
    const args = ["connect", "--addresses=4001,4002", `--listen=${free},${taken}`, trust];
    const { status, stderr } = await pacioliHere(args);
    expect([status, stderr]).toEqual([1, expect.stringContaining(`:${taken} (EADDRINUSE)`)]);
    await expect(RawConnection.open(free!)).rejects.toThrow("ECONNREFUSED");
  });
});

test("a tunnel lasts while its replica answers the connector's own questions, and then ends", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  endings.push(() => vi.useRealTimers());
  let heard = 0;
  let answers = true;
  const { port, lines } = await connectorTo(
    await standIn((socket) =>
      socket.on("data", (bytes: Buffer) => {
        heard += 1;
        // The ping behind the answer shows the test that both have passed the connector.
        if (answers && bytes[frame.at.command] === statusCommand)
          socket.write(Buffer.concat([bytes, ping]));
      }),
    ),
  );
  const program = await send(port);
  const call = async (): Promise<void> => {
    const before = heard;
    program.send(request(0));
    await until(
      () => heard > before,
      () => "the request",
    );
  };
  for (let round = 0; round < 8; round += 1) {
    await call();
    vi.advanceTimersByTime(2000);
    expect(await program.receive()).toEqual(ping);
  }
  answers = false;
  await call();
  vi.advanceTimersByTime(10_000);
  expect(lines).toEqual([
    expect.stringMatching(/\d answers$/),
    expect.stringContaining("no longer answers"),
  ]);
  expect(await program.receive()).toBeNull();
});
