/** Three real replicas with their own certificates and access files, and a CA of their own for each other. */
import type { ConnectionOptions } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { peerServerName } from "../../src/wire/credentials.ts";
import { Command } from "../../src/wire/header.ts";
import { internal } from "../bus/bus-harness.ts";
import { at, command, field, makePing, withField } from "../interop/messages.ts";
import { isReply, RawConnection } from "../interop/raw-client.ts";
import { accountCodec, decodeArray, encodeArray, idCodec } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { Operation, splitReply } from "../reference/operations.ts";
import { type Authority, makeAuthority, writeCredentials } from "../support/certificates.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";
import { reload, SecurityFolder, untilLogged, Visitor } from "./secured.ts";

let cluster: ClusterProcesses;
let clientCa: Authority;
let peerCa: Authority;
const folders: SecurityFolder[] = [];
const servers: ServerProcess[] = [];
let app: ConnectionOptions;

const access = (write: number[]) => [{ name: "app", certificates: ["app"], write }];

beforeAll(async () => {
  cluster = await ClusterProcesses.format(3);
  clientCa = await makeAuthority("Clients");
  peerCa = await makeAuthority("Replicas");
  for (const replica of [0, 1, 2]) {
    const files = await SecurityFolder.make([], clientCa);
    const own = { ca: peerCa.ca, ...(await peerCa.replica(replica)) };
    const { ca, cert, key } = writeCredentials(files.folder, "peer", own);
    const peerArgs = [`--peer-tls-ca=${ca}`, `--peer-tls-cert=${cert}`, `--peer-tls-key=${key}`];
    const args = [...files.withAccess(access([1, 2])), ...peerArgs];
    folders.push(files);
    servers.push(
      ServerProcess.spawn(cluster.files[replica]!, { addresses: cluster.addresses, args }),
    );
  }
  await Promise.all(servers.map((server) => server.untilListening()));
  app = await folders[0]!.client("app");
});
afterAll(cleanUp);

/** The replica that is the primary, as this one knows. */
async function primaryBy(visitor: Visitor): Promise<number> {
  visitor.connection.send(makePing(visitor.client, 0n));
  const pong = await visitor.connection.receive((m) => m[at.command] === command.pongClient);
  return Number(field(pong!, at.view, 4) % 3n);
}

test("a forwarded request is checked where it arrives, and its reply where it leaves", async () => {
  const visitor = await Visitor.enter(cluster.ports[0]!, app);
  const created = encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n, { ledger: 2 })]);
  await visitor.roundTripRetrying(visitor.buildBatches(Operation.createAccounts, [created]));
  const { client } = visitor;
  await repeatIfDisturbed(async () => {
    const primary = await primaryBy(visitor);
    const follower = (primary + 1) % 3;
    for (const [replica, files] of folders.entries()) {
      files.withAccess(access(replica === follower ? [1, 2] : [1]));
      await reload(servers[replica]!);
    }
    const atPrimary = await Visitor.open(cluster.ports[primary]!, app, { client });
    await primaryBy(atPrimary);
    visitor.connection = await RawConnection.open(cluster.ports[follower]!, app);
    await primaryBy(visitor);

    const foreign = accountCodec.encode(makeAccount(3n, { ledger: 3 }));
    const refused = await visitor.ask(Operation.createAccounts, foreign);
    expect(refused).toEqual({ kind: "eviction", reason: 5 });

    const body = encodeArray(idCodec, [1n, 2n, 3n]);
    const request = visitor.buildBatches(Operation.lookupAccounts, [body]);
    const found = (reply: Uint8Array) =>
      decodeArray(accountCodec, splitReply(Operation.lookupAccounts, reply.subarray(256))![0]!);
    const throughFollower = await visitor.roundTripRetrying(request);
    expect(found(throughFollower).map(({ id }) => id)).toEqual([1n, 2n]);
    const leader = throughFollower[at.replica];
    if (leader !== primary) throw new Disturbed(`replica ${leader} has become the primary`);
    // The primary's connection never carried the request.
    const throughPrimary = await atPrimary.await(request);
    expect(isReply(throughPrimary)).toBe(true);
    expect(found(throughPrimary).map(({ id }) => id)).toEqual([1n]);
  });
});

/** A valid ping of this cluster from a replica. */
const pingFrom = (replica: number) =>
  withField(internal(Command.ping, replica).bytes, at.cluster, 16, 0n);

async function isDisconnected(tls: ConnectionOptions, message: Uint8Array): Promise<void> {
  const connection = await RawConnection.open(cluster.ports[2]!, tls);
  connection.send(message);
  expect(await connection.receive()).toBeNull();
  expect(connection.isClosed).toBe(true);
}

const asPeer = { servername: peerServerName, checkServerIdentity: () => undefined };

test("the key of one replica cannot speak for another", async () => {
  await isDisconnected({ ...asPeer, ca: peerCa.ca, ...(await peerCa.replica(0)) }, pingFrom(1));
  await untilLogged(servers[2]!, /its certificate lacks the DNS name pacioli-replica-1,/);
});

test("the clients' CA cannot make a replica, whatever name it signs", async () => {
  const forged = await clientCa.issue({ name: "app", dns: ["pacioli-replica-1"] });
  await isDisconnected({ ...asPeer, ca: peerCa.ca, ...forged }, pingFrom(1));
  await untilLogged(servers[2]!, /TLS connection from 127.0.0.1:\d+ failed/);
  await isDisconnected({ ca: clientCa.ca, ...forged }, pingFrom(1));
  await untilLogged(servers[2]!, /it sent a replica's message on a client's connection/);
});

test("the replicas' CA cannot make a client", async () => {
  await isDisconnected(
    { ca: clientCa.ca, ...(await peerCa.issue({ name: "app" })) },
    makePing(5n, 0n),
  );
});

test("removing the replicas' CA disconnects the replicas that it vouched for", async () => {
  writeCredentials(folders[2]!.folder, "peer", { ca: (await makeAuthority("Next")).ca });
  await reload(servers[2]!);
  await untilLogged(servers[2]!, /disconnected: a CA was removed/);
  await untilLogged(servers[0]!, /TLS connection to .* failed: it does not trust the CA/);
});

test("a reload refuses a certificate that names another replica", async () => {
  writeCredentials(folders[1]!.folder, "peer", await peerCa.replica(2));
  expect(await reload(servers[1]!)).toContain(
    "nothing was reloaded: this is replica 1, but its certificate lacks the DNS name pacioli-replica-1",
  );
  for (const server of servers) await server.stop();
});
