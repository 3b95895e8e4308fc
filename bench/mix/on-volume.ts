/**
 * Preloaded into a replica of any build with the portable backend: its file behaves like a `Volume`. **Nothing is
 * durable**, because flushes are left out, so that the real disk adds no time.
 *
 * A connection to the port in VOLUME_PORT sends new limits as JSON, and gets the `VolumeCounts`.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { createServer } from "node:net";
import { isMainThread } from "node:worker_threads";
import { Volume } from "./volume.ts";

type Call = (...args: unknown[]) => void;

const volume = new Volume();

/** The scrubber reads by the clock, whatever the calls are. */
function isForCall(): boolean {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 30;
  const { stack } = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return !/at \w*Scrub/.test(stack!);
}

function timed(kind: "read" | "write"): Call {
  const real = fs[kind] as Call;
  const call: Call = (...args) => {
    const [fd, , , bytes, position] = args;
    // Only the data file is used at given positions.
    if (typeof position !== "number" || Number(fd) <= 2) return real(...args);
    const done = args.pop() as Call;
    const endMs = volume.endMs(kind, Number(bytes), performance.now());
    const isCounted = kind === "read" && volume.limits.readMs !== undefined && isForCall();
    const onEnd = isCounted ? volume.countRead(Number(bytes)) : undefined;
    const end: Call = (...result) => {
      onEnd?.();
      done(...result);
    };
    real(...args, (...result: unknown[]) => {
      const leftMs = Math.round(endMs - performance.now());
      if (leftMs > 0) setTimeout(end, leftMs, ...result);
      else end(...result);
    });
  };
  // `promisify` finds the names of the results among these.
  return Object.defineProperties(call, Object.getOwnPropertyDescriptors(real));
}

if (isMainThread) {
  const fdatasync = (_fd: number, done: Call) => setImmediate(done, null);
  Object.assign(fs, { read: timed("read"), write: timed("write"), fdatasync });
  syncBuiltinESMExports();
  createServer((socket) =>
    socket.once("data", (text) => {
      volume.limits = JSON.parse(`${text}`);
      socket.end(JSON.stringify(volume));
    }),
  )
    .listen(Number(process.env["VOLUME_PORT"]), "127.0.0.1")
    .unref();
}
