/** A wait for a server that will never answer fails with the server's log, and an unasked exit is reported. */
import { connect } from "node:net";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { unexpectedDeaths } from "../support/children.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { watched, watchedClient } from "../support/processes/server-watch.ts";

const report = vi.spyOn(console, "error").mockImplementation(() => {});

afterEach(() => void report.mockClear());
afterAll(cleanUp);

const never = () => new Promise<never>(() => {});

test("a call fails when its server crashes", async () => {
  const { server } = await startFresh({ mayEnd: true });
  const call = watchedClient({ never }, [server.port]).never();
  process.kill(server.processId, "SIGKILL");
  await expect(call).rejects.toThrow(/exited .*SIGKILL.*listening on/s);
});

test("a call waits until the limit for a server that the test has killed", async () => {
  const { server } = await startFresh({ mayEnd: true });
  await server.kill();
  await expect(watched(never(), [server.port], 100)).rejects.toThrow(/^no answer.*listening on/s);
});

test("a server is reported if the test sees only a lost connection and cleans up", async () => {
  const { server, path } = await startFresh({ mayEnd: true });
  server.signal("SIGSTOP");
  const socket = connect(server.port, "127.0.0.1", () => process.kill(server.processId, "SIGKILL"));
  await new Promise((resolve) => socket.on("error", resolve).on("close", resolve));
  await cleanUp();
  expect(report).toHaveBeenCalledExactlyOnceWith(
    expect.stringMatching(/ended unasked .*"signal":"SIGKILL".*listening on/s),
  );
  expect(report.mock.lastCall![0]).toContain(path);
});

test("a clean stop that the test has not asked for is reported", async () => {
  const { server } = await startFresh({ mayEnd: true });
  process.kill(server.processId, "SIGHUP");
  await until(
    () => server.crashed,
    () => server.log,
  );
  expect(report).toHaveBeenCalledExactlyOnceWith(
    expect.stringMatching(/ended unasked .*"code":0.*stopping on SIGHUP/s),
  );
});

test("servers that are stopped, killed or cleaned up are not reported", async () => {
  const [stopped, killed] = await Promise.all([startFresh(), startFresh(), startFresh()]);
  await stopped.server.stop();
  await killed.server.kill();
  await cleanUp();
  expect(report).not.toHaveBeenCalled();
});

test("a server that dies fails the running test, whatever that waits for", async () => {
  const { server } = await startFresh();
  const failures = vi.spyOn(unexpectedDeaths, "publish").mockImplementation(() => {});
  process.kill(server.processId, "SIGKILL");
  await until(
    () => server.crashed,
    () => server.log,
  );
  expect(String(failures.mock.lastCall)).toMatch(/ended unasked .*SIGKILL/);
  failures.mockRestore();
});
