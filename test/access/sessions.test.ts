/** Identities, their sessions, and reloads, against a real server. */
import { writeFileSync } from "node:fs";
import type { ConnectionOptions } from "node:tls";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { at, command, makeHello, makePing } from "../interop/messages.ts";
import { RawConnection } from "../interop/raw-client.ts";
import { accountCodec, idCodec } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { Operation } from "../reference/operations.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { digestOf, reload, SecurityFolder, untilLogged, Visitor } from "./secured.ts";

const token = "a-token-for-this-test";
const identities = [
  { name: "alice", certificates: ["alice"], write: "all" },
  { name: "bob", certificates: ["bob", "spiffe://example.org/bob"], write: "all", sessions: 3 },
  { name: "carol", tokens: [digestOf(token)], read: "all" },
  { name: "local", plain: true, read: "all" },
];

let files: SecurityFolder;
let args: string[];
let path: string;
let server: ServerProcess;
let alice: ConnectionOptions;
let bob: ConnectionOptions;
let lastId = 0n;

const write = (visitor: Visitor) => {
  lastId += 1n;
  return visitor.ask(Operation.createAccounts, accountCodec.encode(makeAccount(lastId)));
};
const read = (visitor: Visitor) => visitor.ask(Operation.lookupAccounts, idCodec.encode(1n));
const served = { kind: "reply" };

beforeAll(async () => {
  files = await SecurityFolder.make();
  args = [...files.withAccess(identities), "--access-log", "--plain=127.0.0.1:0"];
  path = freshDataFile();
  server = await ServerProcess.start(path, { args });
  alice = await files.client("alice");
  bob = await files.client("bob");
});
afterEach(({ task }) => server.assertAliveAfter(task));
afterAll(cleanUp);

test("another identity with the same client id reaches neither its replies nor its session", async () => {
  const victim = await Visitor.enter(server.port, alice);
  const request = victim.buildBatches(Operation.lookupAccounts, [idCodec.encode(1n)]);
  expect(await victim.answerTo(request)).toMatchObject(served);
  const thief = await Visitor.open(server.port, bob, { client: victim.client });
  thief.connection.send(makePing(victim.client, 0n));
  await thief.connection.receive((message) => message[at.command] === command.pongClient);
  expect(await thief.answerTo(request)).toEqual({ kind: "eviction", reason: 1 });
  const next = victim.buildBatches(Operation.lookupAccounts, [idCodec.encode(2n)]);
  expect(await thief.answerTo(next)).toEqual({ kind: "eviction", reason: 1 });
  await thief.register();
  expect(await write(victim)).toMatchObject(served);
  expect(thief.session).not.toBe(victim.session);
});

test("more registrations than the table holds displace only the identity's own sessions", async () => {
  const idle = await Visitor.enter(server.port, alice);
  const flood: Visitor[] = [];
  for (let count = 0; count < 70; count += 1) {
    flood.push(await Visitor.enter(server.port, bob));
    flood.at(-5)?.close();
  }
  expect(await write(idle)).toMatchObject(served);
  expect(await read(flood.at(-4)!)).toEqual({ kind: "eviction", reason: 1 });
  for (const visitor of flood.slice(-3)) expect(await read(visitor)).toMatchObject(served);
});

test("a session continues after a crash, under a new certificate of its identity", async () => {
  const first = await Visitor.enter(server.port, bob);
  const request = first.buildBatches(Operation.createAccounts, [
    accountCodec.encode(makeAccount(9000n)),
  ]);
  const answer = await first.answerTo(request);
  await server.kill();
  server = await ServerProcess.start(path, { args });
  const renewed = await files.authority.issue({ name: "x", uris: ["spiffe://example.org/bob"] });
  first.connection = await RawConnection.open(server.port, { ca: files.authority.ca, ...renewed });
  // The stored reply: `created`, not `exists`.
  expect(await first.answerTo(request)).toEqual(answer);
  expect(await write(first)).toMatchObject(served);
});

test("a token replaces the identity of the certificate, and is not logged", async () => {
  const carol = await Visitor.enter(server.port, alice, { hello: makeHello(token) });
  expect(await read(carol)).toMatchObject(served);
  expect(await write(carol)).toMatchObject({ kind: "rejection", code: 2 });
  await untilLogged(server, new RegExp(`127.0.0.1:\\d+ has session ${carol.session} as 'carol'`));
  await untilLogged(server, /access: 127.0.0.1:\d+ rejected: identity 'carol' may not create/);
  expect(server.log).not.toContain(token);
});

test.each([
  ["alice", `${token}!`, "the token is not in the access file"],
  ["alice", digestOf(token), "the token is not in the access file"],
  ["dave", "", "the certificate 'dave' is not in the access file"],
  ["x'\n\u001b[2J", "", "the certificate 'x\\u0027\\u000a\\u001b[2J' is not in the access file"],
])("%j with the token %j is told why, then disconnected", async (name, given, text) => {
  const visitor = await Visitor.open(server.port, await files.client(name), {
    hello: makeHello(given),
  });
  const answer = await visitor.answerTo(visitor.registerRequest());
  expect(answer).toMatchObject({ kind: "rejection", code: 1, text });
  expect(server.log).not.toContain("\u001b");
});

test("the plain listener has its own identity, and takes no token", async () => {
  const port = Number(/without TLS at 127.0.0.1:(\d+)/.exec(server.log)![1]);
  const local = await Visitor.enter(port, undefined, { hello: null });
  expect(await read(local)).toMatchObject(served);
  expect(await write(local)).toEqual({ kind: "eviction", reason: 4 });
  const careless = await Visitor.open(port, undefined, { hello: makeHello(token) });
  const answer = await careless.answerTo(careless.registerRequest());
  expect(answer).toMatchObject({ kind: "rejection", text: "a token needs TLS" });
});

test("the TLS port does not serve a plain connection", async () => {
  const plain = await RawConnection.open(server.port);
  plain.send(makePing(5n, 0n));
  expect(await plain.receive()).toBeNull();
  expect(plain.isClosed).toBe(true);
});

test("a reload with a mistake in one file changes nothing", async () => {
  const visitor = await Visitor.enter(server.port, alice);
  writeFileSync(files.accessPath, '{"identities": [}');
  expect(await reload(server)).toMatch(
    /error +nothing was reloaded: --access: .* is not valid JSON/,
  );
  const renewed = await files.authority.replica(0);
  writeCredentials(files.folder, "replica", { key: renewed.key });
  files.withAccess([]);
  expect(await reload(server)).toMatch(
    /nothing was reloaded: TLS option --tls-key: .* does not belong/,
  );
  expect(await write(visitor)).toMatchObject(served);
  expect(await write(await Visitor.enter(server.port, alice))).toMatchObject(served);
  // The server also loads changed files by itself, so the empty access file must go before the key fits again.
  files.withAccess(identities);
  writeCredentials(files.folder, "replica", renewed);
  expect(await reload(server)).toMatch(/info +reloaded .*identities in the access file: 4/);
});

test("a reload closes the connections of a removed identity, and changes rights in place", async () => {
  const removed = await Visitor.enter(server.port, bob);
  const narrowed = await Visitor.enter(server.port, alice);
  const untouched = await Visitor.enter(server.port, alice, { hello: makeHello(token) });
  files.withAccess([{ name: "alice", certificates: ["alice"], read: "all" }, identities[2]!]);
  expect(await reload(server)).toMatch(/info +reloaded .*identities in the access file: 2/);
  await removed.connection.closed;
  expect(await write(narrowed)).toMatchObject({ kind: "rejection", code: 2 });
  expect(await read(narrowed)).toMatchObject(served);
  expect(await read(untouched)).toMatchObject(served);
  const again = await Visitor.open(server.port, bob);
  expect(await again.answerTo(again.registerRequest())).toMatchObject({ code: 1 });
});

test("removing a CA closes the connections that it vouched for, and only those", async () => {
  const next = await makeAuthority("Next CA");
  const { ca } = files.authority;
  const old = await Visitor.enter(server.port, alice);
  writeCredentials(files.folder, "replica", { ca: ca + next.ca });
  await reload(server);
  const renewed = await Visitor.enter(server.port, {
    ca,
    ...(await next.issue({ name: "alice" })),
  });
  expect(await read(old)).toMatchObject(served);
  writeCredentials(files.folder, "replica", { ca: next.ca });
  await reload(server);
  await old.connection.closed;
  expect(await read(renewed)).toMatchObject(served);
  const again = await Visitor.open(server.port, alice);
  expect(await again.answerTo(again.registerRequest())).toEqual({ kind: "closed" });
});

test("without a CA, a token alone identifies a client; the server stops cleanly", async () => {
  const own = await SecurityFolder.make();
  const tokenArgs = own.withAccess([identities[2]!]).filter((arg) => !arg.startsWith("--tls-ca"));
  const server = await ServerProcess.start(freshDataFile(), {
    args: tokenArgs,
    backend: "portable",
  });
  const tls = { ca: own.authority.ca };
  const carol = await Visitor.enter(server.port, tls, { hello: makeHello(token) });
  expect(await read(carol)).toMatchObject(served);
  const official = await Visitor.open(server.port, tls, { hello: null });
  expect(await official.answerTo(official.registerRequest())).toEqual({
    kind: "eviction",
    reason: 1,
  });
  await untilLogged(server, /evicted: a token is required/);
  await official.connection.closed;
  expect(server.log).not.toContain("has session");
  await server.stop();
});
