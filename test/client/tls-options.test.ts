/** The options `tls` and `token`: mistakes throw at once, and functions can only fail an attempt. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ClientInitArgs } from "../../src/client/client.ts";
import { Security } from "../../src/client/security.ts";
import { connect, endAll, inTime, start, stopTime } from "./harness.ts";
import { testCredentials } from "./over-tls.ts";

const { authority, server, client: tls } = await testCredentials();
const { ca, cert, key } = tls;
const expired = await authority.issue({ name: "old", notAfter: new Date("2021-01-01") });

beforeEach(stopTime);
afterEach(async () => {
  await endAll();
  vi.restoreAllMocks();
});

test.each<readonly [string, object]>([
  ["tls must be an object such as { ca, cert, key }, got true", { tls: true }],
  ["tls must be an object such as { ca, cert, key }, got bytes", { tls: Buffer.from(ca) }],
  ["tls must be an object such as { ca, cert, key }, got a promise", { tls: Promise.resolve(tls) }],
  ["tls: there is no option 'serverName'; did you mean servername?", { tls: { serverName: "a" } }],
  ["tls: there is no option 'rejectUnauthorized'", { tls: { rejectUnauthorized: false } }],
  ["tls.ca looks like a path", { tls: { ca: "certificates/ca.pem" } }],
  ["tls.ca looks like a path", { tls: { ca: [ca, "C:\\ca.pem"] } }],
  ["tls.ca is empty", { tls: { ca: "" } }],
  ["tls.ca is empty", { tls: { ca: [] } }],
  ["tls.ca must be PEM text in a string or Buffer, got null", { tls: { ca: null } }],
  ["tls.ca is larger than 1 MiB", { tls: { ca: new Uint8Array(2 ** 20 + 1) } }],
  ["tls.ca holds no certificate", { tls: { ca: key } }],
  ["tls.key is missing", { tls: { cert } }],
  ["tls.key does not belong to the certificate", { tls: { cert, key: server.key } }],
  ["tls.cert expired at 2021-01-01", { tls: expired }],
  ["tls.servername must be a host name", { tls: { servername: "ledger:3001" } }],
  ["tls.servername must be a host name", { tls: { servername: "" } }],
  ["token needs the option tls", { tls: undefined, token: "secret" }],
  ["token needs the option tls", { tls: undefined, token: () => "secret" }],
  ["token is invalid: it is empty", { tls, token: "" }],
  ["token is invalid: it ends with a line break", { tls, token: "secret\n" }],
  ["token is invalid: it is longer than 1024", { tls, token: "secret".repeat(200) }],
  ["token must be a string, got bytes", { tls, token: Buffer.from("secret") }],
])("%s", (message, options) => {
  const create = (): unknown => connect([{ port: 1 }], options);
  expect(create).toThrow(TypeError);
  expect(create).toThrow(message);
  expect(create).not.toThrow(/secret|PRIVATE KEY-----\n/);
});

test.each([
  "TLS",
  "tsl",
  "ssl",
  "sslmode",
  "secure",
  "tlsOptions",
  "useSSL",
  "ca",
  "ca_file",
  "cert",
  "certificate",
  "caCertificate",
  "clientCert",
  "rootCAs",
  "ca_bundle",
  "pfx",
  "rejectUnauthorized",
  "encrypt",
])("The option %s in place of tls is refused.", (name) => {
  vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const create = (): unknown => connect([{ port: 1 }], { tls: undefined, [name]: tls });
  expect(create).toThrow(TypeError);
  expect(create).toThrow(`there is no option '${name}'; write tls: {`);
});

test("An application's own options are ignored, and so is ssl beside tls.", async () => {
  const own = { region: "north", cache: true, ttl: 5, certainty: 1, classList: [], tls: undefined };
  expect(await connect([await start(0, null)], own).lookupAccounts([1n])).toEqual([]);
  const both = { tls, ssl: true };
  expect(await connect([await start(0, server)], both).lookupAccounts([1n])).toEqual([]);
});

test("PEM may be bytes, and authorities a list", async () => {
  const bytes = {
    ca: [expired.cert.trim(), Buffer.from(ca)],
    cert: new TextEncoder().encode(cert),
    key: Buffer.from(key),
  };
  expect(await connect([await start(0, server)], { tls: bytes }).lookupAccounts([1n])).toEqual([]);
});

test("functions are called for each connection, so a replaced identity fails no call", async () => {
  const replica = await start(0, server);
  const renewed = { ca, ...(await authority.issue({ name: "renewed" })) };
  let current = { tls, token: "first" };
  const names: unknown[] = [];
  replica.onHello = ({ socket, token }) => {
    names.push([socket.getPeerCertificate().subject.CN, token]);
    return null;
  };
  const client = connect([replica], { tls: () => current.tls, token: () => current.token });
  await client.lookupAccounts([1n]);
  current = { tls: renewed, token: "second" };
  replica.refuseAll("its identity was removed");
  expect(await inTime(client.lookupAccounts([1n]))).toEqual([]);
  expect(names).toEqual([
    ["payments", "first"],
    ["renewed", "second"],
  ]);
});

test("files that a function reads in the middle of their renewal fail no call", async () => {
  const replica = await start(0, server);
  const states = [tls, { ...tls, cert: cert.slice(0, 300) }, { ...tls, key: server.key }];
  const client = connect([replica], { tls: () => states.shift() ?? tls });
  await client.lookupAccounts([1n]);
  replica.refuseAll("a CA was removed");
  expect(await inTime(client.lookupAccounts([1n]))).toEqual([]);
  expect(replica.connections).toBe(2);
});

test("a function that stays broken fails calls after 15 s", () => {
  const states = [tls];
  const security = new Security(() => states.shift() ?? sealed(), undefined);
  expect(
    [0, 60_000, 74_999, 75_000].map((nowMs) => security.attempt(nowMs, "ledger")),
  ).toMatchObject([{ token: "" }, { code: null }, { code: null }, { code: "ERR_TLS" }]);
});

function sealed(): never {
  throw new Error("the vault\nis sealed");
}

test.each<readonly ["tls" | "token", string, () => unknown]>([
  ["tls", "the tls function threw: the vault is sealed", sealed],
  ["tls", "tls must be an object such as { ca, cert, key }, got undefined", () => undefined],
  ["tls", "tls must be an object such as { ca, cert, key }, got a promise", async () => sealed()],
  ["tls", "tls.key does not belong", () => ({ ...tls, key: server.key })],
  ["token", "the token function threw: the vault is sealed", sealed],
  ["token", "token must be a string, got undefined", () => undefined],
  ["token", "token must be a string, got a promise", async () => sealed()],
])("a function for %s fails only its attempt: %s", async (name, message, broken) => {
  const replica = await start(0, server);
  const good = { tls, token: "secret" };
  let source = broken;
  const client = connect([replica], { ...good, [name]: () => source() } as Partial<ClientInitArgs>);
  await expect(inTime(client.lookupAccounts([1n]))).rejects.toMatchObject({
    code: name === "tls" ? "ERR_TLS" : "ERR_UNAUTHENTICATED",
    outcome: "none",
    message: expect.stringContaining(`:${replica.port} was not tried, because ${message}`),
  });
  expect(replica.connections).toBe(0);
  source = () => good[name];
  expect(await inTime(client.lookupAccounts([1n]))).toEqual([]);
});

test("a certificate that expires while the client runs is named", async () => {
  const replica = await start(0, server);
  const client = connect([replica], { tls });
  await client.lookupAccounts([1n]);
  vi.spyOn(Date, "now").mockReturnValue(Date.now() + 1000 * 24 * 3600 * 1000);
  await replica.close();
  await expect(inTime(client.lookupAccounts([1n]))).rejects.toThrow("tls.cert expired at");
});
