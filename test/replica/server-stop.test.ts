/**
 * A server stopped at any moment, or failing at any write, ends: it says so once, starts nothing
 * afterwards, and its tick is not armed again once the end has begun.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { Peer } from "../../src/bus/connection.ts";
import { returnTicks } from "../../src/consensus/clients/presence.ts";
import type { Completion, FileHandle, Io, IoBuffer } from "../../src/io/io.ts";
import { formatFile } from "../../src/server/format-file.ts";
import { Server } from "../../src/server/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { tinyFormat } from "./harness.ts";
import { TestClient } from "./test-client.ts";

/** What a backend that is being watched tells. */
interface Watch {
  /** File operations and timeouts started so far. */
  started: number;
  /** Called before each. */
  onStart: (kind: "file" | "timeout", completion: Completion) => void;
  /** Write, counted from 1, that fails; and counted from when the server listens. */
  failingWrite: number;
  failingWriteServing: number;
  writes: number;
  /** Replaces the length of log from which a stop writes a final checkpoint. Bytes. */
  replayBytesMin: number | undefined;
}

const watch: Watch = vi.hoisted(() => ({
  started: 0,
  onStart: () => {},
  failingWrite: 0,
  failingWriteServing: 0,
  writes: 0,
  replayBytesMin: undefined,
}));

vi.mock("../../src/consensus/final-checkpoint.ts", async (importOriginal) => {
  const real = await importOriginal<typeof import("../../src/consensus/final-checkpoint.ts")>();
  const finalCheckpointOp: typeof real.finalCheckpointOp = (parts) =>
    real.finalCheckpointOp(parts, watch.replayBytesMin);
  return { ...real, finalCheckpointOp };
});

vi.mock("../../src/io/open-io.ts", async (importOriginal) => {
  const { openIo } = await importOriginal<typeof import("../../src/io/open-io.ts")>();
  return {
    openIo: (options: Parameters<typeof openIo>[0]) => {
      const { io, note } = openIo(options);
      watchIo(io);
      return { io, note };
    },
  };
});

function watchIo({ files, timers }: Io): void {
  const { read, write, sync } = files;
  const { timeout } = timers;
  const start = (kind: "file" | "timeout", completion: Completion): void => {
    watch.started += 1;
    watch.onStart(kind, completion);
  };
  files.read = (completion, ...rest) => {
    start("file", completion);
    read.call(files, completion, ...rest);
  };
  files.write = (completion: Completion, file: FileHandle, ...rest: WriteRest) => {
    start("file", completion);
    watch.writes += 1;
    // A descriptor that is none: the write fails, as a disk's might.
    const handle = watch.writes === watch.failingWrite ? -1 : file;
    write.call(files, completion, handle, ...rest);
  };
  files.sync = (completion, file) => {
    start("file", completion);
    sync.call(files, completion, file);
  };
  timers.timeout = (completion, milliseconds) => {
    start("timeout", completion);
    timeout.call(timers, completion, milliseconds);
  };
}

type WriteRest = [IoBuffer, number, number, number, boolean];

const directory = mkdtempSync(join(tmpdir(), "pacioli-stop-"));
const path = join(directory, "0.pacioli");

beforeAll(async () => {
  const cluster = BigInt(tinyFormat.cluster[0]!);
  await formatFile({
    path,
    cluster,
    replica: 0,
    replicaCount: 1,
    development: true,
    clientsMax: 2,
  });
});

afterAll(() => rmSync(directory, { recursive: true }));

let nextClient = 0;

interface Life {
  listened: boolean;
  readonly errors: (string | null)[];
  /** Ticks armed when the end had begun. */
  late: number;
}

/** As from a socket; the reply goes nowhere. */
function deliver(server: Server, request: Uint8Array): void {
  const parts = server["parts"];
  if (parts === null) return;
  // Nothing repeats this request, so a full session table must not wait for its old clients.
  parts.replica.presence["ticks"] = returnTicks;
  const message = parts.pool.get(request.length)!;
  message.bytes.set(request);
  parts.replica.onMessage(message, { peer: Peer.client, replica: -1, identity: null });
  parts.pool.unref(message);
}

/**
 * Starts a server, which gets a request when it listens; `onStart` may stop it. Ends some turns
 * after it said that it had.
 */
async function live(
  backend: "auto" | "portable",
  onStart: (server: Server, started: number) => void,
): Promise<Life> {
  const life: Life = { listened: false, errors: [], late: 0 };
  watch.started = 0;
  watch.writes = 0;
  let ended = false;
  let onThrown: (error: Error) => void = () => {};
  await new Promise<void>((resolve, reject) => {
    // A backend never stops after an exception in one of its turns, and Vitest would keep waiting.
    onThrown = reject;
    process.on("uncaughtExceptionMonitor", onThrown);
    let server: Server | null = null;
    watch.onStart = (_kind, completion) => {
      if (server === null) return;
      if (ended) throw new Error("a stopped server starts an operation");
      if (server["stopping"] && completion === server["tickCompletion"]) life.late += 1;
      onStart(server, watch.started);
    };
    server = new Server(
      {
        path,
        addresses: [{ host: "127.0.0.1", port: 0 }],
        standbys: [],
        backend,
        drive: "guest",
        directIo: false,
        grouping: true,
        development: true,
        cacheGridBytes: undefined,
        cacheAccountsBytes: undefined,
      },
      {
        onLog: () => {},
        onMoved: () => {},
        onListening: () => {
          life.listened = true;
          if (watch.failingWriteServing > 0) {
            watch.failingWrite = watch.writes + watch.failingWriteServing;
          }
          nextClient += 1; // One that is new: a repeated request writes nothing.
          deliver(server!, new TestClient(nextClient).register());
        },
        onStopped: (error) => {
          ended = true;
          life.errors.push(error);
          setTimeout(resolve, 30);
        },
      },
    );
  }).finally(() => process.off("uncaughtExceptionMonitor", onThrown));
  return life;
}

/** As a state sync begins: the replica does nothing more, and its journal ends. Then the server is stopped. */
function leaveAndStop(server: Server, turns: number): void {
  const { replica, journal } = server["parts"]!;
  replica.stop();
  journal.quiesce(() => {});
  const stopAfter = (left: number): void => {
    if (left === 0) server.stop();
    else setTimeout(() => stopAfter(left - 1), 1);
  };
  stopAfter(turns);
}

describe.each(["portable", "auto"] as const)("on the %s backend", (backend) => {
  test("a server that is stopped at any operation ends without an error", sweep, async () => {
    let at = 1;
    for (let listened = 0; listened < sized(3, 8);) {
      at += listened === 0 ? sized(21, 7) : 1;
      const life = await live(backend, (server, started) => {
        if (started >= at) server.stop();
      });
      expect(life.errors).toEqual([null]);
      expect(life.late).toBe(0);
      if (life.listened) listened += 1;
    }
    expect(at).toBeGreaterThan(sized(60, 70));
  });

  test("a server whose write fails ends with an error", async () => {
    const start = async (): Promise<boolean> => {
      const life = await live(backend, () => {});
      expect(life.errors).toHaveLength(1);
      expect(life.errors[0]).toMatch(/^cannot (write|restore) .*error/);
      expect(life.late).toBe(0);
      return life.listened;
    };
    // While it starts: at least the four copies of the superblock are written.
    watch.failingWriteServing = 0;
    for (watch.failingWrite = 1; watch.failingWrite <= 4; watch.failingWrite += 1) {
      expect(await start()).toBe(false);
    }
    // While it serves: a prepare, and its header.
    watch.failingWrite = 0;
    for (watch.failingWriteServing = 1; watch.failingWriteServing <= 2;) {
      expect(await start()).toBe(true);
      watch.failingWriteServing += 1;
    }
    watch.failingWriteServing = 0;
    watch.failingWrite = 0;
  });
});

// Behind the others: it brings their file over a checkpoint, which changes what its next writes are.
test.each(["portable", "auto"] as const)(
  "on the %s backend, a server that is stopped while it moves to another checkpoint ends without an error",
  sweep,
  async (backend) => {
    for (let at = 1; at <= 6; at += sized(3, 1)) {
      // Turns from the beginning of the move to the stop: what was under way has ended then, or has not.
      for (const turns of [0, 1, 20]) {
        let started = 0;
        const life = await live(backend, (server) => {
          if (!server["opened"]) return;
          started += 1;
          if (started === at) setImmediate(() => leaveAndStop(server, turns));
        });
        expect(life.errors).toEqual([null]);
      }
    }
  },
);

test("a stopped server's replica still has the counters of its bus and its primary", async () => {
  let server!: Server;
  await live("portable", (running) => {
    server = running;
    if (server.replica?.primary.counters.requests === 1) setImmediate(() => server.stop());
  });
  const { counters } = server.replica!;
  expect(counters.primary.requests).toBe(1);
  expect(server["network"]["bus"]!.counters).toBe(counters.bus);
});

test(
  "a write that fails during the final checkpoint ends the server with an error",
  sweep,
  async () => {
    watch.replayBytesMin = 1;
    let failures = 0;
    for (let write = 1; ; write += sized(9, 1)) {
      let server!: Server;
      const life = await live("portable", (running) => {
        if (server !== undefined || running.replica?.primary.counters.requests !== 1) return;
        server = running;
        setImmediate(() => {
          watch.failingWrite = watch.writes + write;
          server.stop();
          server.stop();
        });
      });
      const struck = watch.writes >= watch.failingWrite;
      watch.failingWrite = 0;
      expect(life.late).toBe(0);
      expect(life.errors).toEqual([struck ? expect.stringMatching(/^cannot write|failed/) : null]);
      if (struck) failures += 1;
      else if (server.replica!.superblock.checkpointOp === server.replica!.op) break;
      else throw new Error("the stop wrote no checkpoint");
    }
    watch.replayBytesMin = undefined;
    expect(failures).toBeGreaterThan(0);
  },
);
