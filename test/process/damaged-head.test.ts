/** A single server whose newest op is damaged in both copies. What it says depends on how it was stopped. */
import { closeSync, openSync, writeSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { headerSize } from "../../src/core/limits.ts";
import { DataFileLayout, developmentPreset } from "../../src/wal/data-file.ts";
import type { JournalSummary } from "../../src/wal/inspect.ts";
import { makeAccount } from "../reference/make.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, freshDataFile, pacioli, ServerProcess } from "../support/processes/server.ts";

afterAll(cleanUp);

const layout = new DataFileLayout({
  ...developmentPreset,
  cluster: new Uint32Array(4),
  replica: 0,
  replicaCount: 1,
});

async function writeThenDamage(end: "kill" | "stop"): Promise<{ path: string; op: number }> {
  const path = freshDataFile();
  const server = await ServerProcess.start(path);
  const client = createClient({ cluster_id: 0n, replica_addresses: [`${server.port}`] });
  await client.createAccounts([makeAccount(1n)]);
  client.destroy();
  await server[end]();
  const { stdout } = await pacioliHere(["inspect", "wal", "--json", path]);
  const op = (JSON.parse(stdout) as JournalSummary).opHead;
  const slot = layout.slotOf(op);
  const file = openSync(path, "r+");
  for (const at of [layout.prepareAt(slot), layout.headerRingAt + slot * headerSize]) {
    writeSync(file, Buffer.alloc(headerSize, 0xa5), 0, headerSize, at);
  }
  closeSync(file);
  return { path, op };
}

test("after a clean stop, the server refuses to start without the op", async () => {
  const { path, op } = await writeThenDamage("stop");
  const { status, stderr } = pacioli(["start", "--addresses=0", "--development", path], 120_000);
  expect(stderr).toContain(`Op ${op} is lost`);
  expect(status).toBe(1);
});

test("after a crash, the server warns that it may have lost the op", async () => {
  const { path, op } = await writeThenDamage("kill");
  const server = await ServerProcess.start(path);
  await server.stop();
  expect(server.log).toMatch(new RegExp(`warn .*op ${op} may have been acknowledged and lost`));
});
