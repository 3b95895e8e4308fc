/** A server that only serves reads for lack of room resumes writes by itself, and its clock guard survives that. */
import { execFileSync } from "node:child_process";
import { statSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { ask, scrape } from "../monitoring/scrape.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";

afterAll(async () => {
  vi.unstubAllEnvs();
  await cleanUp();
});

const batchSize = 8189;
const yearMs = 365 * 86_400_000;

test("writes resume when a file size limit is raised, and a clock jump stays ignored", async () => {
  const path = freshDataFile();
  const [port, metrics] = (await freePorts(2)) as [number, number];
  const options = {
    port,
    args: [`--metrics=${metrics}`],
    fileSizeMax: statSync(path).size + 30 * 1024 * 1024,
  };
  const jump = `${path}.jump`;
  vi.stubEnv("NODE_OPTIONS", `--require ${resolve("test/support/processes/later-clock.cjs")}`);
  vi.stubEnv("PACIOLI_NO_ADDON", "1"); // The addon does not ask `Date`.
  vi.stubEnv("JUMP_FILE", jump);
  vi.stubEnv("JUMP_MS", String(yearMs));
  let server = await ServerProcess.start(path, options);
  const client = createClient({ cluster_id: 0n, replica_addresses: [String(port)] });
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);

  let sent = 0;
  let enough = false;
  const load = (async () => {
    while (!enough) {
      const ids = Array.from({ length: batchSize }, (_, index) => BigInt(sent + index + 1));
      await client.createTransfers(ids.map((id) => makeTransfer(id, 1n, 2n, 1n)));
      sent += batchSize;
    }
  })();
  const says = (text: string): Promise<void> =>
    until(
      () => server.log.includes(text),
      () => server.log,
    );
  // Each start that finds no room may still take some changes from the reserve.
  const paused = (): boolean => server.log.includes("still serves reads");
  for (;;) {
    await until(
      () => paused() || server.exit !== null,
      () => server.log,
    );
    if (paused()) break;
    server = await ServerProcess.start(path, options);
  }
  enough = true;

  writeFileSync(jump, "");
  const reader = createClient({ cluster_id: 0n, replica_addresses: [String(port)] });
  await reader.lookupAccounts([1n]);
  reader.destroy();
  // The write that stopped the server has executed since, and its client cannot read without the reply.
  const waiting = client.createAccounts([makeAccount(4n)]);
  await client.lookupAccounts([1n]);
  const late = client.createAccounts([makeAccount(5n)], { timeoutMs: 0 });
  await expect(late).rejects.toMatchObject({ code: "ERR_TIMEOUT", reason: "disk_full" });
  await says("the ledger ignores the jump");
  expect(server.log).not.toContain("available again");
  // A restart would not help.
  expect((await ask(metrics, "/livez")).status).toBe(200);
  expect((await ask(metrics, "/readyz")).text).toMatch(/^disk_full: /);

  execFileSync("prlimit", [`--pid=${server.processId}`, "--fsize=unlimited:"]);
  await says("available again");
  await Promise.all([load, waiting]);
  const [created] = await client.createAccounts([makeAccount(3n)]);
  expect(Number(created!.timestamp / 1_000_000n)).toBeLessThan(Date.now() + yearMs / 2);
  const [payer] = await client.lookupAccounts([1n]);
  expect(payer!.debits_posted).toBe(BigInt(sent));
  expect(await scrape(metrics)).toMatchObject({ pacioli_ready: 1, pacioli_reopenings_total: 1 });
  client.destroy();
  await server.stop();
});
