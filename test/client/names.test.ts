// @module-tag quick
/** A client that knows its replicas by name, while name servers are slow, fail, or lead to others. */
import dns from "node:dns";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { systemNames } from "../../src/dial/names.ts";
import { askCluster } from "../../src/tools/status/cluster-status.ts";
import { judge } from "../../src/tools/status/judge.ts";
import { makeAuthority } from "../support/certificates.ts";
import { connect, endAll, inTime, pass, start, stopTime, transfer } from "./harness.ts";

const servers = { hosts: [] as string[], delayMs: 0 };
const unanswered = new Set<() => void>();
/** A process remembers names, so each test has its own. */
let name = "";
let tests = 0;

beforeEach(() => {
  stopTime();
  name = `ledger-${++tests}.test`;
  Object.assign(servers, { hosts: ["127.0.0.1"], delayMs: 0 });
  const real = dns.lookup;
  vi.spyOn(dns, "lookup").mockImplementation(((
    host: string,
    options: never,
    onDone: (...args: unknown[]) => void,
  ) => {
    if (!host.includes(".test")) return real(host, options, onDone);
    const found = servers.hosts.map((address) => ({ address }));
    const error = found.length === 0 ? { code: "EAI_AGAIN" } : null;
    const answer = (): unknown => unanswered.delete(answer) && onDone(error, found);
    unanswered.add(answer);
    setTimeout(answer, servers.delayMs);
  }) as never);
});
afterEach(async () => {
  await endAll();
  // A lookup that never ended would keep the idle links of later tests waiting.
  for (const answer of unanswered) answer();
  vi.restoreAllMocks();
});

const clientOf = ({ port }: { port: number }, options = {}) =>
  connect([{ port: `${name}:${port}` }], { tls: undefined, ...options });

test("a lookup may take longer than a connection may", async () => {
  servers.delayMs = 12_000;
  const client = clientOf(await start(0, null));
  expect(await inTime(client.createTransfers([transfer(1n)]))).toHaveLength(1);
});

test("status waits for a slow lookup, and shows first the address that has answered", async () => {
  Object.assign(servers, { hosts: ["::1", "127.0.0.1"], delayMs: 5000 });
  const { port } = Object.assign(await start(0, null), { level: 9 });
  const { replicas } = judge(await inTime(askCluster([{ host: name, port }], 0n)));
  expect(replicas).toMatchObject([{ resolved: ["127.0.0.1", "::1"], answer: { replica: 0 } }]);
});

test("a call and status both name a failed lookup", async () => {
  servers.hosts = [];
  const reason = "its name does not resolve (EAI_AGAIN)";
  const call = clientOf({ port: 1 }, { connectTimeoutMs: 1000 }).lookupAccounts([1n]);
  await expect(inTime(call)).rejects.toThrow(reason);
  const { replicas } = judge(await inTime(askCluster([{ host: name, port: 1 }], 0n)));
  expect(replicas).toMatchObject([{ resolved: [], health: "unreachable", reason }]);
});

test("the last address serves a session while lookups fail, but no new one without TLS", async () => {
  const replica = await start(0, null);
  const client = clientOf(replica);
  await inTime(client.createTransfers([transfer(1n)]));
  servers.hosts = [];
  replica.received.at(-1)!.hangUp();
  expect(await inTime(client.createTransfers([transfer(2n)]))).toHaveLength(1);
  const call = clientOf(replica, { connectTimeoutMs: 3000 }).createTransfers([transfer(3n)]);
  await expect(inTime(call)).rejects.toThrow("its name does not resolve");
});

test("a new session without TLS waits for a slow lookup, because the name may lead elsewhere by now", async () => {
  const replica = await start(0, null);
  await inTime(clientOf(replica).lookupAccounts([1n]));
  Object.assign(servers, { hosts: ["::1"], delayMs: 5000 });
  const call = clientOf(replica, { connectTimeoutMs: 8000 }).lookupAccounts([1n]);
  await expect(inTime(call)).rejects.toMatchObject({ code: "ERR_UNREACHABLE" });
  expect(replica.connections).toBe(1);
});

test("the slow lookups of an idle client leave gaps in which its process can end", async () => {
  Object.assign(servers, { hosts: [], delayMs: 5000 });
  connect([{ port: `a.${name}` }]);
  await pass(2500);
  connect([{ port: `b.${name}` }]);
  await pass(4000);
  expect(unanswered.size).toBe(1);
});

test("a certificate must prove the name, which may have a final dot, and not its address", async () => {
  const { ca, issue } = await makeAuthority();
  const right = await start(0, await issue({ name: "right", dns: [name] }));
  const wrong = await start(0, await issue({ name: "wrong", ips: ["127.0.0.1"] }));
  name += ".";
  expect(await inTime(clientOf(right, { tls: { ca } }).lookupAccounts([1n]))).toEqual([]);
  expect(`${right.hellos[0]!.socket.servername}.`).toBe(name);
  const call = () =>
    inTime(clientOf(wrong, { tls: { ca }, connectTimeoutMs: 3000 }).lookupAccounts([1n]));
  await expect(call()).rejects.toMatchObject({ code: "ERR_TLS" });
  // At an address that no lookup confirms, the same server is only a stranger.
  servers.hosts = [];
  await expect(call()).rejects.toMatchObject({ code: "ERR_UNREACHABLE" });
  servers.delayMs = 20_000;
  const hasty = clientOf(right, { tls: { ca }, connectTimeoutMs: 9000 });
  expect(await inTime(hasty.lookupAccounts([1n]))).toEqual([]);
});

test("a link stays away from the replica of another link, for as long as both names have its address", async () => {
  const replica = await start(0, null);
  const addresses = [name, `outdated.${name}`].map((host) => ({ port: `${host}:${replica.port}` }));
  const client = connect(addresses, { tls: undefined });
  await inTime(client.lookupAccounts([1n]));
  // A real replica closes one of two connections of a client.
  [...replica["sockets"]].at(-1)!.destroy();
  await pass(3000);
  expect(replica.connections).toBe(2);
  systemNames.of(name).hosts = ["::1"];
  await pass(3000);
  expect(replica.connections).toBe(3);
});
