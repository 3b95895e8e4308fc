/** The official client's own test suite, unmodified, against this server on both backends. */
import { afterAll, expect, test } from "vitest";
import { cleanUp, startFresh } from "../process/server.ts";
import { watched } from "../process/server-watch.ts";
import { divided, sweep } from "../support/sweeps.ts";
import { suiteTests, withSuite } from "./official-suite.ts";

afterAll(cleanUp);

// `npm test` runs the same program on io_uring in cluster.test.ts.
test.each(divided(2, ["uring", "portable"] as const, 1))(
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
