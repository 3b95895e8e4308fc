// @module-tag quick
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { nextOutput } from "../../test/support/children.ts";
import { needs } from "../../test/support/systems.ts";

beforeEach(() => {
  vi.resetModules();
  vi.useFakeTimers();
});

afterEach(() => {
  vi.doUnmock("./parent.ts");
  vi.doUnmock("node:tty");
  vi.unstubAllEnvs();
  vi.useRealTimers();
});

/** What a server is told whose parent was `parent` when it started. */
async function told(parent: number, startedByNpm: boolean): Promise<string[]> {
  vi.stubEnv("npm_lifecycle_event", startedByNpm ? "start" : undefined);
  vi.doMock("./parent.ts", () => ({ parentAtStart: parent }));
  const { watchForStop } = await import("./stop-signals.ts");
  const texts: string[] = [];
  const end = watchForStop({ stop: (text) => texts.push(text), abort: () => texts.push("abort") });
  vi.advanceTimersByTime(5000);
  end();
  return texts;
}

/** No system gives out this process id. */
const gone = 2 ** 31 - 4;

test("a server whose npm ended before it looked stops as well, once", async () => {
  expect(await told(gone, true)).toEqual(["stopping, since npm has exited"]);
});

test("a server whose npm is there goes on", async () => {
  expect(await told(process.ppid, true)).toEqual([]);
});

test("a server that npm did not start outlives what started it", async () => {
  expect(await told(gone, false)).toEqual([]);
});

test.each(["SIGTERM", "SIGINT", "SIGHUP"] as const)(
  "%s stops cleanly, and a second one ends at once",
  async (signal) => {
    const { watchForStop } = await import("./stop-signals.ts");
    const said: string[] = [];
    vi.advanceTimersByTime(1000);
    const end = watchForStop({
      stop: (text) => said.push(text),
      abort: (by) => said.push(`end by ${by}`),
    });
    const stopping = signal === "SIGHUP" ? "stopping on SIGHUP" : "stopping";
    process.emit(signal, signal);
    expect(said).toEqual([stopping]);
    process.emit(signal, signal); // Npm passes on what the terminal has sent already.
    expect(said).toEqual([stopping]);
    vi.advanceTimersByTime(1000);
    process.emit(signal, signal);
    expect(said).toEqual([stopping, `end by ${signal}`]);
    end();
    expect(process.listenerCount(signal)).toBe(0);
  },
);

test.each([
  { terminals: [0], afterMs: 0, action: "reload" },
  { terminals: [0, 1, 2], afterMs: 1000, action: "reload" },
  { terminals: [0, 1, 2], afterMs: 500, action: "stop" },
])(
  "SIGHUP $afterMs ms after the terminal on $terminals closed: $action",
  needs("signals"),
  async ({ terminals, afterMs, action }) => {
    const open = new Set(terminals);
    vi.doMock("node:tty", () => ({ isatty: (fd: number) => open.has(fd) }));
    const { watchForStop } = await import("./stop-signals.ts");
    const said: string[] = [];
    const say = (text: string) => () => void said.push(text);
    const end = watchForStop({ stop: say("stop"), abort: say("abort"), reload: say("reload") });
    vi.advanceTimersByTime(5000);
    process.emit("SIGHUP", "SIGHUP");
    open.clear();
    vi.advanceTimersByTime(afterMs);
    process.emit("SIGHUP", "SIGHUP");
    end();
    expect(said).toEqual(["reload", action]);
  },
);

test("a second signal ends a process whose disk hangs", needs("signals"), async () => {
  vi.useRealTimers();
  const folder = mkdtempSync(join(tmpdir(), "pacioli-"));
  // Nobody ever writes into this pipe, so the thread that opens it waits for ever.
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const program = `
    import { open } from "node:fs";
    import { endBy, watchForStop } from ${JSON.stringify(pathToFileURL(resolve("dist/service/stop-signals.js")).href)};
    open(${JSON.stringify(pipe)}, "r", () => {});
    watchForStop({ stop: () => setTimeout(() => console.log("stopping"), 600), abort: endBy });
    setTimeout(() => console.log("running"), 100);
    setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program]);
  try {
    for (const expected of ["running", "stopping"]) {
      expect((await nextOutput(child)).trim()).toBe(expected);
      child.kill("SIGTERM");
    }
    expect(await once(child, "exit")).toEqual([null, "SIGTERM"]);
  } finally {
    child.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  }
});
