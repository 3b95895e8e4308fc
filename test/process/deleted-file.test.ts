/** A data file that is deleted while its server runs: what is acknowledged after it survives a clean stop. */
import { execFileSync } from "node:child_process";
import { readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { type Client, createClient } from "../../src/client/index.ts";
import { makeAccount } from "../reference/make.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, pacioli, ServerProcess, startFresh } from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";

afterAll(cleanUp);

const clientOf = ({ port }: ServerProcess): Client =>
  createClient({ cluster_id: 0n, replica_addresses: [String(port)] });

test.each(firstInCi(1, ["uring", "portable"]))("a deleted file is saved (%s)", async (backend) => {
  const { server, path } = await startFresh({ backend });
  rmSync(path);
  const client = clientOf(server);
  await client.createAccounts([makeAccount(7n)]);
  client.destroy();
  await server.stop();

  const folder = dirname(path);
  const saved = readdirSync(folder).filter((name) => name.startsWith("0.pacioli.saved-"));
  expect(saved, server.log).toHaveLength(1);
  renameSync(join(folder, saved[0]!), path);
  const again = await ServerProcess.start(path, { backend });
  const reader = clientOf(again);
  expect((await reader.lookupAccounts([7n])).map(({ id }) => id)).toEqual([7n]);
  reader.destroy();
  await again.stop();
});

nightlyTest(
  "a server that cannot save its deleted file keeps trying, whatever signals it gets",
  async () => {
    const { server, path } = await startFresh();
    const fileBytes = statSync(path).size;
    const client = clientOf(server);
    await client.createAccounts([makeAccount(7n)]);
    client.destroy();
    const saved = `${path}.saved-${server.processId}`;
    // The copy fails at the limit. What the replica still writes lies below it.
    const limitFiles = (size: string): unknown =>
      execFileSync("prlimit", [`--pid=${server.processId}`, `--fsize=${size}:`]);
    limitFiles(String(fileBytes - 4096));
    rmSync(path);
    const stopped = server.stop();
    const says = (text: string): boolean => {
      server.assertAlive();
      return server.log.includes(text);
    };
    await until(
      () => says("cannot be written yet"),
      () => server.log,
    );
    // A signal soon after the first one counts as the same.
    await until(
      () => says("ignoring SIGINT") || !process.kill(server.processId, "SIGINT"),
      () => server.log,
    );
    limitFiles("unlimited");
    await stopped;

    const refused = pacioli(["start", "--addresses=0", path]);
    expect(refused.status).toBe(1);
    expect(refused.stderr).toContain(`was saved as '${saved}'`);
    renameSync(saved, path);
    const again = await ServerProcess.start(path);
    const reader = clientOf(again);
    expect((await reader.lookupAccounts([7n])).map(({ id }) => id)).toEqual([7n]);
    reader.destroy();
    await again.stop();
  },
);
