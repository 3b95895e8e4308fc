/**
 * The recordings, replayed through the unmodified official client against this server: each on a
 * freshly formatted data file. `npm test` replays some on each backend and others on a cluster (cluster.test.ts); that
 * the ledger answers as recorded is seen without a server for all of them (test/ledger/recordings.test.ts).
 */
import { createClient } from "tigerbeetle-node";
import { afterAll, describe, expect, test } from "vitest";
import { type Replayed, replayReally, sleeps } from "../conformance/real-replay.ts";
import { recordingNames } from "../conformance/recording.ts";
import type { ReplayClient } from "../conformance/replay.ts";
import { cleanUp, removeDataFile, startFresh } from "../process/server.ts";
import { watchedClient } from "../process/server-watch.ts";
import { divided, sweep } from "../support/sweeps.ts";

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

const backends = [
  { backend: "uring", share: 0 },
  { backend: "portable", share: 1 },
] as const;

describe.each(backends)("the $backend backend", sweep, ({ backend, share }) => {
  // Those that sleep leave the machine free for each other.
  describe.concurrent("sleeping", () => {
    test.each(divided(4, recordingNames.filter(sleeps), share))(
      "answers recording %s",
      async (name) => {
        expect(await replayReally(name, () => open(backend))).toBe(150);
      },
    );
  });

  const awake = divided(
    12,
    recordingNames.filter((name) => !sleeps(name)),
    share,
  );
  test.each(awake)("answers recording %s", async (name) => {
    expect(await replayReally(name, () => open(backend))).toBe(150);
  });
});
