/** The official client's own test suite, unmodified, against a cluster and a single server on each backend. */
import { afterAll, expect, test } from "vitest";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";
import { everyNth, nightlyTest, sweep } from "../support/sweeps.ts";
import { suiteTests, withSuite } from "./official-suite.ts";
import { stopIntact } from "./stop-intact.ts";

afterAll(cleanUp);

test("the official client's tests pass against three replicas", async () => {
  const { code, output, passed } = await withSuite(async (runSuite) => {
    const cluster = await ClusterProcesses.start(3);
    const result = await watched(runSuite(cluster.addresses), cluster.ports);
    const output = `${result.output}\n${cluster.logs}`;
    await stopIntact(cluster);
    return { ...result, output };
  });
  expect(code, output).toBe(0);
  expect(passed, output).toBe(suiteTests.length);
});

// The cluster above runs on io_uring.
nightlyTest.each(everyNth(2, ["uring", "portable"] as const, 1))(
  "the official client's tests pass against the %s backend",
  sweep,
  async (backend) => {
    const { code, output, passed } = await withSuite(async (runSuite) => {
      const { server } = await startFresh({ backend, development: true });
      const result = await watched(runSuite(String(server.port)), [server.port]);
      await server.stop();
      return { ...result, output: `${result.output}\nserver:\n${server.log}` };
    });
    expect(code, output).toBe(0);
    expect(suiteTests.length).toBeGreaterThan(20);
    expect(passed, output).toBe(suiteTests.length);
  },
);
