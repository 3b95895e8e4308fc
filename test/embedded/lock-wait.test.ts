/** A long wait for a lock is not silent, and does not block the thread. */
import { closeSync, openSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, afterEach, expect, onTestFinished, test, vi } from "vitest";
import { openLedger } from "../../src/embedded/index.ts";
import { lockByKernel } from "../../src/io/locks/kernel-lock.ts";
import { LockPatience, LockWait } from "../../src/io/locks/lock-patience.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";

afterEach(() => vi.restoreAllMocks());
afterAll(cleanUp);

test("the wait for another machine's lock emits a warning", async () => {
  const path = freshDataFile();
  writeFileSync(
    `${path}.lock`,
    "pacioli-lock 1\npid 17\nstarted -\nboot other\ncontainer -\nmachine other\ndisk shared\n" +
      "kernel -\ndescriptor 20\ndevice 1\nid abcdef\nrenewed 0000000000\n",
  );
  const text = `${path}: process 17 has left a lock`;
  const warn = vi.spyOn(process, "emitWarning").mockImplementation((warning) => {
    if (String(warning).startsWith(text)) rmSync(`${path}.lock`);
  });
  await (await openLedger(path)).close();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining(text), "PacioliWarning");
});

const draining = /waiting up to 20 s for its last writes/;

/** A killed server has left its lock file, and this process holds the kernel's lock, as that server's ring would. */
async function lockedAfterKill() {
  const path = freshDataFile();
  await (await ServerProcess.start(path)).kill();
  const fd = openSync(path, "r+");
  const locks = lockByKernel(path, fd, () => Infinity);
  if ("error" in locks) throw new Error(locks.error);
  onTestFinished(() => closeSync(fd));
  return { path, release: locks.release };
}

test(
  "the wait for a killed server's writes warns once, and lets timers run",
  needs("addon"),
  async () => {
    const { path, release } = await lockedAfterKill();
    const warnings: string[] = [];
    vi.spyOn(process, "emitWarning").mockImplementation((warning) => {
      if (!draining.test(String(warning))) return;
      warnings.push(String(warning));
      setTimeout(release, 1500);
    });
    await (await openLedger(path)).close();
    expect(warnings).toHaveLength(1);
  },
);

test(
  "a server that waits for a killed server's writes can be stopped",
  needs("addon"),
  async () => {
    const { path, release } = await lockedAfterKill();
    const server = ServerProcess.spawn(path);
    await until(
      () => draining.test(server.log),
      () => server.log,
    );
    expect(await server.stop()).toMatchObject({ code: 0 });
    release();
  },
);

test("the pauses for a killed server's writes end at their limit", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const patience = new LockPatience();
  for (let seconds = 0; seconds < 3; seconds += 1) {
    expect(() => patience.pause(3000)).toThrow(LockWait);
    await Promise.all([patience.watch(() => false), vi.advanceTimersByTimeAsync(1000)]);
  }
  expect(() => patience.pause(3000)).not.toThrow();
});
