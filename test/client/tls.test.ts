/** TLS connections to scripted replicas: what is verified, what is sent, and how a refusal reaches the calls. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type TlsOptions as ServerOptions, TLSSocket } from "node:tls";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { TlsOptions } from "../../src/client/tls-options.ts";
import type { RequestError } from "../../src/core/request-error.ts";
import { AccessCommand, helloTakesRejections } from "../../src/wire/access-messages.ts";
import { Command } from "../../src/wire/header.ts";
import { makeAuthority, type Wanted } from "../support/certificates.ts";
import {
  connect,
  endAll,
  inTime,
  pass,
  requests,
  start,
  stopTime,
  transfer,
  until,
} from "./harness.ts";
import { testCredentials } from "./over-tls.ts";

const { authority, server, client: tls } = await testCredentials();
const { ca } = tls;
const other = await makeAuthority("Another CA");
const foreign = await other.replica(0);
const issue = (wanted: Partial<Wanted>) =>
  authority.issue({ name: "replica", ips: ["127.0.0.1"], ...wanted });

beforeEach(stopTime);
afterEach(async () => {
  await endAll();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

function errorOf(call: Promise<unknown>): Promise<RequestError> {
  return inTime(call).then(
    () => expect.unreachable("the call succeeded"),
    (error) => error,
  );
}

/** A TCP server that treats every connection like this. */
async function listen(serve: (socket: Socket) => void): Promise<{ port: number }> {
  const listener = createServer((socket) => serve(socket.on("error", () => {})));
  await once(listener.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void listener.close());
  return listener.address() as AddressInfo;
}

test("every connection has a full TLS 1.3 handshake, and begins with hello", async () => {
  const noDelay = vi.spyOn(TLSSocket.prototype, "setNoDelay");
  const keepAlive = vi.spyOn(TLSSocket.prototype, "setKeepAlive");
  const replica = await start(0, server);
  const seen: unknown[] = [];
  replica.onHello = ({ flags, token, socket }) => {
    seen.push([flags, token, socket.getProtocol(), socket.isSessionReused()]);
    return null;
  };
  replica.onRequest = (request) => (seen.length === 1 ? request.hangUp() : request.reply());
  await inTime(connect([replica], { tls, token: "odd" }).createTransfers([transfer(1n)]));
  expect(seen).toEqual(Array(2).fill([helloTakesRejections, "odd", "TLSv1.3", false]));
  expect(replica.commands.slice(0, 2)).toEqual([AccessCommand.hello, Command.pingClient]);
  expect(noDelay.mock.calls).toEqual([[true], [true]]);
  expect(keepAlive.mock.calls).toEqual(Array(2).fill([true, 5000]));
});

test.each<readonly [string, string | undefined, Partial<Wanted>, string | false]>([
  ["127.0.0.1", undefined, {}, false],
  ["localhost", undefined, { ips: [], dns: ["localhost"] }, "localhost"],
  ["127.0.0.1", "ledger.example", { ips: [], dns: ["ledger.example"] }, "ledger.example"],
  ["localhost", "192.0.2.1", { ips: ["192.0.2.1"] }, false],
])("to %s as %s, only a host name is sent", async (host, servername, names, sent) => {
  const replica = await start(0, await issue(names));
  const client = connect([{ port: `${host}:${replica.port}` }], { tls: { ca, servername } });
  await client.lookupAccounts([1n]);
  expect(replica.hellos[0]!.socket).toHaveProperty("servername", sent);
});

test("a chain through an intermediate authority is verified", async () => {
  const replica = await start(0, await (await authority.intermediate("Branch")).replica(0));
  expect(await connect([replica], { tls: { ca } }).lookupAccounts([1n])).toEqual([]);
});

test.each<readonly [string, ServerOptions | null, TlsOptions]>([
  ["has a certificate from an unknown CA", foreign, tls],
  ["has a certificate from an unknown CA", await (await makeAuthority()).replica(0), tls],
  ["has a certificate from an unknown CA", server, {}],
  ["has an expired certificate", await issue({ notAfter: new Date("2021-01-01") }), tls],
  ["not yet valid", await issue({ notBefore: new Date("2200-01-01") }), tls],
  ["not meant for servers", await issue({ usage: "client" }), tls],
  ["wrong name: it lists DNS:a, not 127.0.0.1;", await issue({ ips: [], dns: ["a"] }), tls],
  ["it lists IP Address:127.0.0.1, not b;", await issue({}), { ...tls, servername: "b" }],
  ["127.0.0.1, not 192.0.2.1;", await issue({}), { ...tls, servername: "192.0.2.1" }],
  [
    "no subject alternative name, not a;",
    await issue({ name: "a", ips: [] }),
    { ...tls, servername: "a" },
  ],
  ["not db.a.test;", await issue({ dns: ["d*.a.test"] }), { ...tls, servername: "db.a.test" }],
  ["does not support TLS 1.3", { ...server, maxVersion: "TLSv1.2" }, tls],
  ["requires a client certificate", server, { ca }],
  ["perhaps it refuses this client's certificate", server, { ca, ...foreign }],
])("ERR_TLS, and the server receives nothing: %s", async (cause, options, own) => {
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const replica = await start(0, options);
  const client = connect([replica], { tls: own, token: "secret" });
  expect(await errorOf(client.createTransfers([transfer(1n)]))).toMatchObject({
    code: "ERR_TLS",
    outcome: "none",
    message: expect.stringContaining(cause),
  });
  expect(replica.commands).toEqual([]);
});

test.each<readonly [string, (socket: Socket) => void]>([
  ["perhaps it does not use TLS", (socket) => socket.once("data", () => socket.destroy())],
  ["does not use TLS; check", (socket) => socket.resume().end("HTTP/1.1 400 Bad Request\r\n\r\n")],
])("a server without TLS: %s", async (cause, serve) => {
  const error = await errorOf(connect([await listen(serve)], { tls }).lookupAccounts([1n]));
  expect(error).toMatchObject({ code: "ERR_TLS", message: expect.stringContaining(cause) });
});

test("a client without TLS learns from an alert that the server requires it", async () => {
  const address = await listen((socket) => socket.resume().end(Buffer.of(21, 3, 3, 0, 2, 2, 70)));
  const error = await errorOf(connect([address], { tls: undefined }).lookupAccounts([1n]));
  expect(error.code).toBe("ERR_TLS");
  expect(error.message).toContain("requires TLS, but this client has no TLS settings");
});

test("a handshake that drips on is ended by the connect timeout, and is no refusal", async () => {
  const sockets: Socket[] = [];
  const address = await listen((socket) => {
    sockets.push(socket.resume());
    socket.write(Buffer.of(22, 3, 3, 0x10, 0));
  });
  const failed = connect([address], { tls, connectTimeoutMs: 8000 })
    .lookupAccounts([1n])
    .catch((error) => error);
  for (let seconds = 0; seconds < 7; seconds += 1) {
    await pass(1000);
    sockets.at(-1)?.write("x");
  }
  expect(await inTime(failed)).toMatchObject({
    code: "ERR_UNREACHABLE",
    message: expect.stringContaining("did not finish the TLS handshake"),
  });
});

test("calls wait while a proxy closes connections for a server that has worked", async () => {
  const replica = await start(0, server);
  const client = connect([replica], { tls });
  await client.lookupAccounts([1n]);
  const hangUp = (socket: Socket): void => void socket.destroy();
  replica.server.on("connection", hangUp);
  replica.onRequest = (request) => (replica.connections === 1 ? request.hangUp() : request.reply());
  const call = client.createTransfers([transfer(1n)]);
  await pass(60_000, () => replica.connections > 8);
  replica.server.off("connection", hangUp);
  expect(await inTime(call)).toHaveLength(1);
});

test("calls wait while a server that is still opening closes its idle connections", async () => {
  vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const replica = await start(0, server);
  replica.pongs = false;
  replica.onHello = ({ socket }) => {
    setTimeout(() => socket.destroy(), 5000);
    return null;
  };
  const call = connect([replica], { tls, connectTimeoutMs: 120_000 }).lookupAccounts([1n]);
  await pass(60_000, () => replica.connections > 5);
  replica.pongs = true;
  expect(await inTime(call)).toEqual([]);
});

test("refusals fail no call while one replica works, or has yet to answer", async () => {
  const replicas = [await start(0, foreign), await start(0, server), await start(0, server)];
  replicas[1]!.onHello = () => "unknown token";
  replicas[2]!.pongs = false;
  const call = connect(replicas, { tls }).createTransfers([transfer(1n)]);
  await pass(60_000, () => replicas[0]!.connections > 3 && replicas[1]!.hellos.length > 3);
  replicas[2]!.pongs = true;
  expect(await inTime(call)).toHaveLength(1);
});

test("one replica refuses and one is down: calls fail with both causes, and work later", async () => {
  const [refusing, down] = [await start(0, server), await start(0, server)];
  await down.close();
  refusing.onHello = () => "unknown\u001b[2J\r\n\u202etoken.";
  const client = connect([refusing, down], { tls });
  const calls = [client.createTransfers([transfer(1n)]), client.lookupAccounts([1n])];
  for (const error of await Promise.all(calls.map(errorOf))) {
    expect(error).toMatchObject({ code: "ERR_UNAUTHENTICATED", outcome: "none" });
    expect(error.message).toMatch(/refused this client: unknown \[2J token; .*ECONNREFUSED/);
  }
  refusing.onHello = () => null;
  await inTime(client.createTransfers([transfer(2n)]));
  expect(requests(refusing).map(({ bytes }) => bytes[256])).toEqual([2]);
});

test.each(["at hello", "after an answer"])("refusals %s are retried with backoff", async (when) => {
  const replica = await start(0, server);
  replica.registers = false;
  if (when === "at hello") replica.onHello = () => "no";
  const failed = connect([replica], { tls })
    .lookupAccounts([1n])
    .catch((error) => error);
  let registers = 0;
  await pass(10_000, () => {
    if (replica.received.length > registers) replica.refuseAll("no");
    registers = replica.received.length;
    return false;
  });
  expect(await inTime(failed)).toMatchObject({ code: "ERR_UNAUTHENTICATED" });
  // The waits are 25, 50, 100, 200, 400 and then 500 ms, or up to twice that.
  expect(replica.connections).toBeGreaterThan(3);
  expect(replica.connections).toBeLessThan(26);
});

test("a request in flight at a refusal keeps its number, and later calls are not sent", async () => {
  const replica = await start(0, server);
  const client = connect([replica], { tls });
  replica.onRequest = () => {};
  const sent = client.createTransfers([transfer(1n)]);
  await until(() => requests(replica).length === 1);
  const waiting = client.createTransfers([transfer(2n)]);
  replica.onHello = () => "its identity was removed";
  replica.refuseAll("its identity was removed");
  expect(await Promise.all([sent, waiting].map(errorOf))).toMatchObject([
    { code: "ERR_UNAUTHENTICATED", outcome: "unknown" },
    { code: "ERR_UNAUTHENTICATED", outcome: "none" },
  ]);
  const later = await errorOf(client.createTransfers([transfer(3n)]));
  expect(later).toMatchObject({ code: "ERR_UNAUTHENTICATED", outcome: "none" });

  replica.onHello = () => null;
  replica.onRequest = (request) => request.reply();
  await inTime(client.createTransfers([transfer(4n)]));
  const distinct = new Map(requests(replica).map((one) => [one.bytes.join(), one]));
  expect([...distinct.values()].map(({ request, bytes }) => [request, bytes[256]])).toEqual([
    [1, 1],
    [2, 4],
  ]);
});

test("a request is not sent over a connection that may yet be refused", async () => {
  const replica = await start(0, server);
  const client = connect([replica], { tls });
  await client.createTransfers([transfer(1n)]);
  replica.onHello = () => "its identity was removed";
  replica.refuseAll("its identity was removed");
  await pass(60_000, () => replica.hellos.length > 1);
  const error = await errorOf(client.createTransfers([transfer(2n)]));
  expect(error).toMatchObject({ code: "ERR_UNAUTHENTICATED", outcome: "none" });
  replica.onHello = () => null;
  await inTime(client.createTransfers([transfer(3n)]));
  expect(requests(replica).at(-1)).toMatchObject({ request: 2 });
  expect(requests(replica).map(({ bytes }) => bytes[256])).not.toContain(2);
});
