/** `inspect`, `start` and `restore` judge stored replies of a data file alike, whatever lies in their slots. */
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { replySlotSize } from "../../src/core/limits.ts";
import { DataFileLayout, developmentPreset } from "../../src/wal/data-file.ts";
import { resealHeader } from "../../src/wire/build.ts";
import { replyHeader } from "../../src/wire/header.ts";
import { accountCodec, encodeArray } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { until } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  copyDataFile,
  format,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";

const clientsMax = 2;
const layout = new DataFileLayout({
  ...developmentPreset,
  clientsMax,
  cluster: new Uint32Array(4),
  replica: 0,
  replicaCount: 1,
});

let folder = "";
/** The sessions in slots 0 and 1: one that was quiet after a checkpoint, and one that was not. */
let served = "";
/** The same, and a third client has pushed the quiet one out since. */
let evicted = "";

/** The busy one, and its last request. */
let busy: ClusterSession;
let lastRequest = new Uint8Array(0);
let port = 0;

async function create(session: ClusterSession, ids: readonly number[]): Promise<void> {
  for (const id of ids) {
    const accounts = encodeArray(accountCodec, [makeAccount(BigInt(id))]);
    const body = encodeRequest(Operation.createAccounts, [accounts]);
    lastRequest = new Uint8Array(session.build(Operation.createAccounts, body));
    await session.roundTrip(lastRequest);
  }
}

beforeAll(async () => {
  folder = temporaryFolder();
  served = join(folder, "served");
  evicted = join(folder, "evicted");
  format(served, { args: [`--clients-max=${clientsMax}`] });
  const server = await ServerProcess.start(served);
  port = server.port;
  const quiet = await ClusterSession.register([server.port]);
  await create(quiet, [1]);
  busy = await ClusterSession.register([server.port]);
  await create(
    busy,
    Array.from({ length: 3 * developmentPreset.checkpointInterval }, (_, index) => 2 + index),
  );
  quiet.close();
  await server.stop();
  copyDataFile(served, evicted);
  const again = await ServerProcess.start(evicted);
  const third = await ClusterSession.register([again.port]);
  third.close();
  await again.stop();
});
afterAll(async () => {
  busy.close();
  await cleanUp();
});

function damaged(name: string, from: string, slots: readonly number[], content: Uint8Array) {
  const path = join(folder, name);
  copyDataFile(from, path);
  const file = openSync(path, "r+");
  for (const slot of slots) writeSync(file, content, 0, content.length, layout.replyAt(slot));
  closeSync(file);
  return path;
}

/** The reply that the quiet client may ask for. */
function storedReply(): Uint8Array {
  const content = new Uint8Array(replySlotSize);
  const file = openSync(served, "r");
  readSync(file, content, 0, content.length, layout.replyAt(0));
  closeSync(file);
  expect(content.some((byte) => byte !== 0)).toBe(true);
  return content;
}

/** Whole, and of the same client, but not the one that its session names. */
function otherReply(): Uint8Array {
  const reply = storedReply();
  reply[replyHeader.at.op]! -= 1;
  resealHeader(reply, 0);
  return reply;
}

const nothing = new Uint8Array(replySlotSize);

interface Report {
  readonly intact: boolean;
  readonly startWouldRefuse: string | null;
  readonly damaged: readonly { readonly place: string }[];
}

async function inspect(path: string): Promise<Report & { readonly status: number | null }> {
  const { status, stdout } = await pacioliHere(["inspect", "integrity", "--json", path]);
  return { status, ...(JSON.parse(stdout) as Report) };
}

test.each([
  ["an older reply", otherReply],
  ["no reply", () => nothing],
  ["half a reply", () => storedReply().map((byte, at) => (at < 200 ? byte : 0x55))],
])("%s in the place of one that a client may ask for", async (name, content) => {
  const path = damaged(name, served, [0], content());
  const report = await inspect(path);
  expect(report).toMatchObject({ status: 1, intact: false });
  expect(report.damaged).toMatchObject([{ place: "client reply slot 0" }]);
  expect(report.startWouldRefuse).toContain("pacioli restore");
  expect((await pacioliHere(["inspect", "replies", path])).stdout).toMatch(
    /^client reply slot 0 .* a stored reply is lost$/m,
  );
  const refused = ServerProcess.spawn(path);
  expect((await refused.untilEnded()).code).toBe(1);
  expect(refused.log).toContain(`pacioli: '${path}': ${report.startWouldRefuse}\n`);
});

test("what they advise works, and is enough for both", async () => {
  const path = damaged("lost", served, [0, 1], nothing);
  const restored = join(folder, "restored");
  expect((await pacioliHere(["restore", `--from=${path}`, restored])).stderr).toBe("");
  expect(await inspect(restored)).toMatchObject({ status: 0, startWouldRefuse: null, damaged: [] });
  const server = await ServerProcess.start(restored, { port });
  // What the log makes anew is not missing: a client that repeats its request is answered.
  await until(
    () => busy.hasExecuted(lastRequest, 0, 500),
    () => server.log,
  );
  await server.stop();
});

test("nothing in the slots of clients that were replied again, or pushed out, since", async () => {
  const path = damaged("replaced", evicted, [0, 1], nothing);
  expect(await inspect(path)).toMatchObject({ status: 0, startWouldRefuse: null, damaged: [] });
  await (await ServerProcess.start(path)).stop();
});
