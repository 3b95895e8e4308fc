/** A real server whose certificates run out, and whose files change without a signal. */
import { afterAll, expect, type TestContext, test } from "vitest";
import { type ClientInitArgs, createClient } from "../../src/client/index.ts";
import { ask, untilReady, untilScraped } from "../monitoring/scrape.ts";
import { makeAccount } from "../reference/make.ts";
import { created } from "../reference/records.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";
import { digestOf, reload, SecurityFolder, untilLogged } from "./secured.ts";

afterAll(cleanUp);

const operator = { name: "operator", certificates: ["replica"], admin: "all" };
const fromNow = (seconds: number): Date =>
  new Date((Math.ceil(Date.now() / 1000) + seconds) * 1000);

async function served({ onTestFinished }: TestContext, identity: object) {
  const files = await SecurityFolder.make();
  const [metrics, plain] = (await freePorts(2)) as [number, number];
  const args = [...files.withAccess([identity]), `--metrics=${metrics}`, `--plain=${plain}`];
  const path = freshDataFile();
  const start = () => ServerProcess.start(path, { args });
  const server = await start();
  await untilReady(metrics);
  function connect(port: number, options: Partial<ClientInitArgs> = {}) {
    const client = createClient({ cluster_id: 0n, replica_addresses: [`${port}`], ...options });
    onTestFinished(() => client.destroy());
    return client;
  }
  const tls = { ca: files.authority.ca, ...(await files.authority.issue({ name: "replica" })) };
  const counted = (cause: string) =>
    untilScraped(metrics, (samples) => samples[`pacioli_refusals_total{cause="${cause}"}`]! > 0);
  return { files, metrics, plain, server, start, connect, tls, counted };
}

test.concurrent("a server is not ready from the expiry of its certificate until its renewal", async (context) => {
  const { files, metrics, server, connect, tls, counted } = await served(context, operator);
  await repeatIfDisturbed(async (repeats) => {
    const notAfter = fromNow(3 ** repeats);
    const wanted = { name: "brief", ips: ["127.0.0.1"], notAfter };
    writeCredentials(files.folder, "replica", await files.authority.issue(wanted));
    const outcome = await reload(server);
    if (outcome.includes("expired") && Date.now() >= notAfter.getTime())
      throw new Disturbed("the certificate expired before it was loaded");
    expect(outcome).not.toContain("nothing");
  });
  await untilScraped(metrics, (samples) => samples["pacioli_ready"] === 0);
  expect(await ask(metrics, "/readyz")).toEqual({
    status: 503,
    text: expect.stringMatching(/^certificate_invalid: /),
  });
  expect((await ask(metrics, "/livez")).status).toBe(200);
  await expect(connect(server.port, { tls }).lookupAccounts([1n])).rejects.toThrow("expired");
  await counted("handshake");
  writeCredentials(files.folder, "replica", await files.authority.replica(0));
  await untilReady(metrics);
  expect(await connect(server.port, { tls }).lookupAccounts([1n])).toEqual([]);
});

test.concurrent("an intermediate CA that expires first is shown, and an expired one is not loaded", async (context) => {
  const { files, metrics, server, connect, tls } = await served(context, operator);
  async function install(notAfter: Date): Promise<void> {
    const issuer = await files.authority.intermediate("Branch", { notAfter });
    writeCredentials(files.folder, "replica", await issuer.replica(0));
  }
  const end = fromNow(2 * 86_400);
  await install(end);
  await untilLogged(server, /warn .* expires at .*; renew the authority in --tls-cert/);
  const status = ["status", `--addresses=${server.port}`, ...files.tls];
  expect((await pacioliHere(status)).stdout).toContain(
    `earliest certificate expiry ${end.toISOString()}`,
  );
  const { replicas } = JSON.parse((await pacioliHere([...status, "--json"])).stdout);
  expect(replicas).toMatchObject([{ certificateExpiry: end.toISOString() }]);

  await install(fromNow(-60));
  await untilLogged(server, /nothing was reloaded: .* depends on a CA that expired at/);
  expect(
    await untilScraped(metrics, (samples) => samples["pacioli_reload_failed"] === 1),
  ).toMatchObject({
    pacioli_ready: 1,
    'pacioli_certificate_expiry_timestamp_seconds{file="tls-cert",kind="authority"}':
      end.getTime() / 1000,
  });
  expect(await connect(server.port, { tls }).lookupAccounts([1n])).toEqual([]);
});

test.concurrent("a chain may end in an expired certificate that its clients do not need", async (context) => {
  const { files, metrics, server, connect, tls } = await served(context, operator);
  const former = await makeAuthority("Former");
  const crossSigned = await former.intermediate("Top", { notAfter: fromNow(-60) });
  const issuer = await crossSigned.intermediate("Issuer");
  writeCredentials(files.folder, "replica", await issuer.replica(0));
  expect(await reload(server)).not.toContain("nothing");
  await untilReady(metrics);
  const client = connect(server.port, { tls: { ...tls, ca: issuer.own } });
  expect(await client.lookupAccounts([1n])).toEqual([]);
});

test.concurrent("removing an identity's last token revokes it, and the server starts with that file", async (context) => {
  const payments = { name: "payments", tokens: [digestOf("leaked")], write: [1] };
  const { files, metrics, server, start, connect, tls, counted } = await served(context, payments);
  const client = connect(server.port, { tls, token: "leaked" });
  expect(await client.createAccounts([makeAccount(1n)])).toMatchObject([{ status: created }]);
  files.withAccess([{ ...payments, tokens: [] }]);
  await counted("disconnected");
  await expect(client.createAccounts([makeAccount(2n)])).rejects.toMatchObject({
    code: "ERR_UNAUTHENTICATED",
  });
  await counted("unidentified");
  expect((await ask(metrics, "/readyz")).text).toMatch(/^no_identity: /);
  await server.stop();
  const again = await start();
  await untilLogged(again, /warn +the access file admits nobody/);
  await untilLogged(again, /warn +--plain: no identity in the access file may use/);
});

test.concurrent("on the plain listener, our client outlives a forbidden call and a lost identity", async (context) => {
  const local = { name: "local", plain: true, write: [1] };
  const { files, plain, server, connect, counted } = await served(context, local);
  const client = connect(plain);
  await expect(client.queryAccounts({ code: 1 })).rejects.toMatchObject({ code: "ERR_FORBIDDEN" });
  expect(await client.createAccounts([makeAccount(1n)])).toMatchObject([{ status: created }]);
  await counted("forbidden");
  files.withAccess([operator]);
  await reload(server);
  await expect(client.lookupAccounts([1n])).rejects.toMatchObject({ code: "ERR_UNAUTHENTICATED" });
  files.withAccess([local]);
  await reload(server);
  await until(
    () => client.lookupAccounts([1n]).then(Boolean, () => false),
    () => server.log,
  );
});

test.concurrent("a server refuses a root beside its issuing CA, and drops other CAs with their root", async (context) => {
  const { files, server, start, connect, tls } = await served(context, operator);
  const [ours, theirs] = [
    await files.authority.intermediate("Ours"),
    await files.authority.intermediate("Theirs"),
  ];
  writeCredentials(files.folder, "replica", { ca: ours.own + tls.ca, ...(await ours.replica(0)) });
  const refusal = /--tls-ca holds an issuing CA and its root, .* remove the root/;
  await untilLogged(server, new RegExp(`nothing was reloaded: ${refusal.source}`));
  await expect(start()).rejects.toThrow(refusal);
  writeCredentials(files.folder, "replica", { ca: tls.ca });
  expect(await reload(server)).not.toContain("nothing");
  const own = connect(server.port, { tls: { ca: ours.own, ...(await ours.replica(0)) } });
  const other = connect(server.port, { tls: { ...tls, ...(await theirs.replica(0)) } });
  expect(await other.lookupAccounts([1n])).toEqual([]);
  writeCredentials(files.folder, "replica", { ca: ours.own });
  await reload(server);
  await expect(other.lookupAccounts([1n])).rejects.toMatchObject({ code: "ERR_TLS" });
  expect(await own.lookupAccounts([1n])).toEqual([]);
});
