/** A server of 0.4.0 ignores requests in a window, so it cannot evict their client after a restore. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, pacioli, ServerProcess, startFresh } from "../support/processes/server.ts";
import { releasedMain } from "./released.ts";

afterAll(cleanUp);

test("a client with a window reconnects when its ledger is restored under 0.4.0", async () => {
  const main = releasedMain("6217dd75");
  const { server, path } = await startFresh({ main, release: { name: "6217dd75", main } });
  const { port } = server;
  await untilLevel([port], 6);
  await server.stop();
  const restored = `${path}.restored`;
  expect(pacioli(["restore", `--from=${path}`, restored], undefined, main).status).toBe(0);

  const raised = await ServerProcess.start(path, { port, args: ["--level-max=7"] });
  await untilLevel([port], 7);
  const client = createClient({ cluster_id: 0n, replica_addresses: [port], reconnect: true });
  onTestFinished(() => client.destroy());
  await client.lookupAccounts([1n]);
  await raised.stop();

  await ServerProcess.start(restored, { port, main });
  expect(await client.lookupAccounts([1n])).toEqual([]);
});
