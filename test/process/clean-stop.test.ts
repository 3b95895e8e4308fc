/** A single server that is stopped after a heavy load: everything that reads its file or its log afterwards. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, expect, test } from "vitest";
import { reachesEnd, readCatalog } from "../../src/backup/catalog.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Follower, now, statusOf } from "../backup/backups.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { lastRelease, releasedLevel, releasedMain } from "../releases/released.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  mainScript,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";

afterAll(cleanUp);

const batch = 8189;
/** Just enough for a final checkpoint, and fewer ops than the interval of a development file. */
const batches = 16;

async function load(client: ExtendedClient): Promise<void> {
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const transfers = Array.from({ length: batch }, () => makeTransfer(0n, 1n, 2n, 1n));
  let id = 0n;
  for (let count = 0; count < batches; count += 1) {
    for (const transfer of transfers) Object.assign(transfer, { id: ++id });
    await client.createTransfers(transfers);
  }
}

async function debited(client: ExtendedClient): Promise<number> {
  return Number((await client.lookupAccounts([1n]))[0]!.debits_posted);
}

test("a backup, inspect, the last release and a session continue after the final checkpoint", async () => {
  const path = freshDataFile({ args: [`--level-max=${releasedLevel[lastRelease]}`] });
  const server = await ServerProcess.start(path);
  const { port } = server;
  const client = createClient({ cluster_id: 0n, replica_addresses: [`${port}`] });
  const folder = join(temporaryFolder(), "backup");
  const follower = new Follower(folder, [`--addresses=${port}`, "--interval=50ms"]);
  await follower.untilRestorable(now());
  // With the raise and the session, these fill the first interval. The load then ends before op 40, and pulses follow.
  for (let id = 100n; id < 117n; id += 1n) await client.createAccounts([makeAccount(id)]);
  await load(client);
  expect(await server.stop()).toEqual({ code: 0, signal: null });
  expect(server.log).toMatch(/writing a checkpoint at op 40\b/);
  await follower.until(async () => reachesEnd(await readCatalog(folder), 40));
  await follower.stop();
  expect(await statusOf(folder, "verify")).toMatchObject({ status: 0 });
  expect((await pacioliHere(["inspect", "integrity", path])).status).toBe(0);
  expect((await pacioliHere(["inspect", "wal", path])).stdout).toMatch(/^40 .* pulse /m);

  const released = await ServerProcess.start(path, { port, main: releasedMain(lastRelease) });
  await client.createTransfers([makeTransfer(10n ** 9n, 1n, 2n, 1n)]);
  expect(await debited(client)).toBe(batches * batch + 1);
  client.destroy();
  await released.stop();
  expect(released.log).not.toMatch(/replaying/);
});

test("--backup-spool bridges a restart for a backup that is away during the stop", async () => {
  const path = freshDataFile();
  const args = ["--backup-spool=32MiB"];
  const server = await ServerProcess.start(path, { args });
  const { port } = server;
  const client = createClient({ cluster_id: 0n, replica_addresses: [`${port}`] });
  const backup = ["backup", `--addresses=${port}`, join(temporaryFolder(), "backup")];
  expect((await pacioliHere(backup)).status).toBe(0);
  await load(client);
  await server.stop();

  const next = await ServerProcess.start(path, { port, args });
  // More ops than the journal of a development file has slots.
  for (let op = 0; op < 70; op += 1) await debited(client);
  client.destroy();
  const { status, stdout } = await pacioliHere(backup);
  await next.stop();
  expect(status).toBe(0);
  expect(stdout.match(/^restorable .*/gm)).toEqual([expect.stringContaining("the beginning")]);
});

/**
 * The command, in a process that signals itself when its final checkpoint has begun. A signal from the test could come
 * too late. The process first blocks for longer than the time in which two signals count as one.
 */
function signalledAgain(signal: NodeJS.Signals): string {
  const script = join(temporaryFolder(), "main.mjs");
  writeFileSync(
    script,
    `const write = process.stderr.write.bind(process.stderr);
    process.stderr.write = (text, ...rest) => {
      if (String(text).includes("writing a checkpoint")) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 550);
        setImmediate(() => process.kill(process.pid, "${signal}"));
      }
      return write(text, ...rest);
    };
    await import(${JSON.stringify(pathToFileURL(mainScript).href)});`,
  );
  return script;
}

test("a second signal ends the final checkpoint, and the next start replays everything", async () => {
  const path = freshDataFile();
  let server = await ServerProcess.start(path, { main: signalledAgain("SIGTERM") });
  const { port } = server;
  const client = createClient({ cluster_id: 0n, replica_addresses: [`${port}`] });
  await load(client);
  for (const [signal, main] of [
    ["SIGTERM", signalledAgain("SIGINT")],
    ["SIGINT", mainScript],
  ] as const) {
    process.kill(server.processId, signal);
    expect(await server.untilEnded(), server.log).toEqual({ code: null, signal });
    server = await ServerProcess.start(path, { port, main });
    expect(server.log).toMatch(/replaying ops 1 to/);
  }
  expect(await debited(client)).toBe(batches * batch);
  client.destroy();
  await server.stop();
  expect((await pacioliHere(["inspect", "integrity", path])).status).toBe(0);
});

test("closing an embedded ledger writes it too", async () => {
  const path = freshDataFile();
  const ledger = await openLedger(path);
  await load(ledger);
  await ledger.close();
  const server = await ServerProcess.start(path);
  const client = createClient({ cluster_id: 0n, replica_addresses: [`${server.port}`] });
  expect(await debited(client)).toBe(batches * batch);
  client.destroy();
  await server.stop();
  expect(server.log).not.toMatch(/replaying|writing a checkpoint/);
});
