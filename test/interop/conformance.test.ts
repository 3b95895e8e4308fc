/**
 * The recordings, replayed through the unmodified official client against this server: each on a
 * freshly formatted data file. The sample replays some on each backend and others on a cluster (cluster.test.ts); that
 * the ledger answers as recorded is seen without a server for all of them (test/ledger/recordings.test.ts).
 */
import { createClient } from "tigerbeetle-node";
import { afterAll, describe, expect, test } from "vitest";
import { type Replayed, recordingsFor, replayReally } from "../conformance/real-replay.ts";
import type { ReplayClient } from "../conformance/replay.ts";
import { cleanUp, removeDataFile, startFresh } from "../support/processes/server.ts";
import { watchedClient } from "../support/processes/server-watch.ts";
import { firstInCi, sweep } from "../support/sweeps.ts";

afterAll(cleanUp);

async function open(backend: "uring" | "portable"): Promise<Replayed> {
  const { server, path } = await startFresh({ backend, development: true });
  const client = createClient({ cluster_id: 0n, replica_addresses: [String(server.port)] });
  const end = async (): Promise<void> => {
    client.destroy();
    await server.stop();
    removeDataFile(path);
  };
  return { client: watchedClient(client, [server.port]) as unknown as ReplayClient, end };
}

describe.each(["uring", "portable"] as const)("the %s backend", sweep, (backend) => {
  // Those that sleep leave the machine free for each other.
  describe.concurrent("sleeping", () => {
    test.each(firstInCi(1, recordingsFor(backend, "sleeping")))(
      "answers recording %s",
      async (name) => {
        expect(await replayReally(name, () => open(backend))).toBe(150);
      },
    );
  });

  test.each(firstInCi(1, recordingsFor(backend, "awake")))("answers recording %s", async (name) => {
    expect(await replayReally(name, () => open(backend))).toBe(150);
  });
});
