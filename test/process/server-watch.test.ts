/** A wait for a server that will never answer fails with the server's log. */
import { afterAll, expect, test } from "vitest";
import { cleanUp, startFresh } from "./server.ts";
import { watched, watchedClient } from "./server-watch.ts";

afterAll(cleanUp);

const never = () => new Promise<never>(() => {});

test("a call fails when its server crashes", async () => {
  const { server } = await startFresh();
  const call = watchedClient({ never }, [server.port]).never();
  process.kill(server.processId, "SIGKILL");
  await expect(call).rejects.toThrow(/exited .*SIGKILL.*listening on/s);
});

test("a call waits until the limit for a server that the test has killed", async () => {
  const { server } = await startFresh();
  await server.kill();
  await expect(watched(never(), [server.port], 100)).rejects.toThrow(/^no answer.*listening on/s);
});
