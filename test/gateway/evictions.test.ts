/** What becomes of a gateway's writes when its session ends. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { createGatewayRegistry } from "../../src/edges/gateway/metrics.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { ada, chart, line } from "../books/shop.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { startGateway } from "./http.ts";

afterAll(cleanUp);

const book = "/v1/books/main";
const entry = { lines: [line("bank", ada, 1)] };
const lock = { through: "2024-01-01" };

test("after an eviction, writes are repeated, and a replay does not claim that the key was used", async () => {
  const server = await ServerProcess.start(freshDataFile({ args: ["--clients-max=1"] }));
  const { api, gateway } = await startGateway(server.port);
  async function evict(): Promise<void> {
    const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
    await client.lookupAccounts([1n]);
    client.destroy();
  }
  await api.put(`${book}/chart`, chart);
  await api.put(`${book}/entries/first`, entry);
  await evict();
  expect((await api.put(`${book}/lock`, lock)).status).toBe(204);
  await api.put(`${book}/entries/second`, entry);
  await evict();
  const create = () => api.with({ "if-none-match": "*" }).put(`${book}/entries/first`, entry);
  expect((await create()).outcome).toBe("503 outcome_unknown");
  expect((await create()).status).toBe(412);
  expect(gateway.restores).toBe(0);
});

test("after a restore, no write is repeated, and the gateway says why", async () => {
  const [path, backup] = [freshDataFile(), join(temporaryFolder(), "backup")];
  const file = join(temporaryFolder(), "restored.pacioli");
  const ledger = await openLedger(path);
  const here = await startGateway(0, { ledger });
  await here.api.put(`${book}/chart`, chart);
  await ledger.backup(backup);
  await ledger.close();
  expect(await pacioliHere(["restore", `--from=${backup}`, file])).toMatchObject({ status: 0 });

  const first = await ServerProcess.start(path);
  const [posting, locking] = [await startGateway(first.port), await startGateway(first.port)];
  for (const { api } of [posting, locking]) await api.put(`${book}/entries/lost`, entry);
  await first.stop();
  await ServerProcess.start(file, { port: first.port });
  const post = () => posting.api.put(`${book}/entries/sent`, entry);
  const failed = await post();
  expect(failed.outcome).toBe("503 outcome_unknown");
  expect(failed.body.detail).toMatch(/restored .* check your earlier writes/);
  expect((await locking.api.put(`${book}/lock`, lock)).outcome).toBe("503 outcome_unknown");
  expect((await locking.api.get(`${book}/chart`)).body.lockedThrough).toBeUndefined();
  expect((await post()).status).toBe(201);
  for (const { gateway, logged } of [posting, locking]) {
    expect(logged.filter((text) => text.startsWith("the ledger was restored"))).toHaveLength(1);
    expect(await createGatewayRegistry(gateway).metrics()).toContain("gateway_restores_total 1");
  }
});
