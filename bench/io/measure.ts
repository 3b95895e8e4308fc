/**
 * Measures every case on one backend, and prints the figures as JSON. It is a process of its own, so that the code is
 * optimised for that backend alone. Arguments: the backend, and a file that has been written in full.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { Prng } from "../../src/core/prng.ts";
import { closeDataFile, openDataFile } from "../../src/io/files.ts";
import { Completion, type IoStats } from "../../src/io/io.ts";
import { openIo } from "../../src/io/open-io.ts";
import { Latencies } from "../../src/tools/benchmark/latencies.ts";
import {
  applies,
  type BackendName,
  backends,
  type Case,
  cases,
  type Figures,
  replyBytes,
} from "./cases.ts";

/** Makes a function that starts an operation. `onDone` is called when that has ended. */
type Lane = (onDone: () => void) => () => void;

const backend = process.argv[2] as BackendName;
const file = openDataFile(process.argv[3]!, { directIo: true });
const { fd } = file;
const { io } = openIo({ ...backends[backend], files: [fd], readFds: new Map([[fd, file.readFd]]) });
const random = new Prng(42);

function expecting(bytes: number, onDone: () => void): Completion {
  return new Completion(({ result }) => {
    if (result !== bytes) throw new Error(`an operation on ${bytes} bytes ended with ${result}`);
    onDone();
  });
}

/** Writes are sequential, as in the journal and in a new run of blocks. Reads are random. */
function fileLanes({ kind, sizeBytes, depth }: Case): Lane[] {
  const places = Math.floor(file.sizeBytes / sizeBytes);
  let written = 0;
  return Array.from({ length: depth }, () => {
    const buffer = io.files.allocate(sizeBytes);
    for (let word = 0; word < buffer.words.length; word += 1) buffer.words[word] = random.u32();
    return (onDone) => {
      const done = expecting(sizeBytes, onDone);
      if (kind === "read") {
        return () =>
          io.files.read(done, fd, buffer, 0, sizeBytes, random.below(places) * sizeBytes);
      }
      return () => {
        written += 1;
        const fileAt = (written % places) * sizeBytes;
        io.files.write(done, fd, buffer, 0, sizeBytes, fileAt, kind === "durable write");
      };
    };
  });
}

async function socketLane(port: number, sizeBytes: number): Promise<Lane> {
  const socket = await new Promise<number>((resolve) =>
    io.sockets.connect(new Completion(({ result }) => resolve(result)), "127.0.0.1", port),
  );
  if (socket < 0) throw new Error(`connect failed with ${socket}`);
  const request = io.files.allocate(sizeBytes);
  const reply = io.files.allocate(replyBytes);
  return (onDone) => {
    let missing = 0;
    const onPart = (): void => {
      missing -= 1;
      if (missing === 0) onDone();
    };
    const [sent, received] = [expecting(sizeBytes, onPart), expecting(replyBytes, onPart)];
    return () => {
      missing = 2;
      io.sockets.send(sent, socket, request, 0, sizeBytes);
      io.sockets.receive(received, socket, reply, 0, replyBytes, true);
    };
  };
}

function operations(stats: IoStats): number {
  return stats.reads + stats.writes + stats.syncs + stats.sends + stats.receives;
}

/** Keeps every lane busy until `count` operations have ended. */
async function drive(lanes: readonly Lane[], count: number): Promise<Figures> {
  const latencies = new Latencies();
  const before = { operations: operations(io.stats), calls: io.stats.systemCalls };
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  let left = count;
  const run = (lane: Lane, onEnd: () => void): void => {
    let startedMs = 0;
    const next = (): void => {
      if (left === 0) {
        onEnd();
        return;
      }
      left -= 1;
      startedMs = performance.now();
      start();
    };
    const start = lane(() => {
      latencies.add(performance.now() - startedMs);
      next();
    });
    next();
  };
  await Promise.all(lanes.map((lane) => new Promise<void>((resolve) => run(lane, resolve))));
  const elapsedS = (performance.now() - startMs) / 1000;
  const cpu = process.cpuUsage(cpuBefore);
  const [p50Ms, p99Ms] = latencies.percentiles([0.5, 0.99]) as [number, number];
  return {
    perSecond: count / elapsedS,
    operationsPerCall:
      (operations(io.stats) - before.operations) / (io.stats.systemCalls - before.calls),
    p50Us: p50Ms * 1000,
    p99Us: p99Ms * 1000,
    cpuUs: (cpu.user + cpu.system) / count,
  };
}

async function warmUpAndDrive(lanes: readonly Lane[], { count }: Case): Promise<Figures> {
  await drive(lanes, Math.ceil(count / 4));
  return drive(lanes, count);
}

async function measure(item: Case): Promise<Figures> {
  if (item.kind !== "exchange") return warmUpAndDrive(fileLanes(item), item);
  const other = fork(new URL("answer.js", import.meta.url), [backend, String(item.sizeBytes)]);
  const onEarlyExit = (): never => process.exit(1);
  other.on("exit", onEarlyExit);
  const [port] = (await once(other, "message")) as [number];
  const lanes: Lane[] = [];
  while (lanes.length < item.depth) lanes.push(await socketLane(port, item.sizeBytes));
  const figures = await warmUpAndDrive(lanes, item);
  other.off("exit", onEarlyExit).disconnect();
  await once(other, "exit");
  return figures;
}

io.start(() => {});
const all: (Figures | null)[] = [];
for (const item of cases) all.push(applies(item, backend) ? await measure(item) : null);
await new Promise<void>((resolve) => io.stop(resolve));
closeDataFile(file);
console.log(JSON.stringify(all));
