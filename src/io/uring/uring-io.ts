/**
 * The io_uring backend: all file and socket operations of a replica through one ring, which the
 * addon drives with one call per turn. Linux 5.11 and newer; best from 6.1 on.
 *
 * A `FileHandle` is a file descriptor; its owner opened it, and closes it once no operation on it is in flight. See
 * docs/internals/server.md.
 *
 * The ring uses no polling thread (`IORING_SETUP_SQPOLL`). On two cores, that costs 30 to 70 % of the throughput, and
 * under load one system call already carries 5 to 40 operations. It registers no buffers either. They gain less than 5
 * %, raise the memory of a new server from 120 to 490 MiB, and count as locked memory, of which a user often has only 8
 * MiB.
 */
import { assert } from "../../core/assert.ts";
import type { ComputeIo, FileHandle, FileIo, Io, IoStats, OnTurn, TimerIo } from "../io.ts";
import { type Drive, GuestDrive, OwnedDrive } from "./drive.ts";
import { completionsMax, Engine } from "./engine.ts";
import { FileOperations } from "./file-operations.ts";
import { probeUring, uringRefusal } from "./probe.ts";
import { SocketOperations } from "./socket-operations.ts";
import { UringStats } from "./stats.ts";

export interface UringOptions {
  /** "owned" in a dedicated server process; "guest" inside an application. */
  readonly drive: "owned" | "guest";
  /** Size of the kernel's submission ring: a power of two, 1…4096. Default 256. */
  readonly entries?: number;
  /** Maximum operations in flight: a power of two, 8…16,384. Default: 16,384 if owned, otherwise 8,192. */
  readonly operationsMax?: number;
  /**
   * Open files to register with the kernel. Their descriptors must stay open until `stop` has called back or
   * `files.unregister` was called.
   */
  readonly files?: readonly FileHandle[];
  /** Open files whose writes go through the page cache. */
  readonly cachedFiles?: readonly FileHandle[];
  /**
   * Owned drive: while a file write is in flight, poll for completions this long before sleeping, if the machine has
   * spare processors. Microseconds; 0 sleeps at once. Default 200.
   */
  readonly pollUs?: number;
  /** For tests: behave as on a kernel not newer than this. */
  readonly kernel?: keyof typeof kernelLevels;
  /** For tests: false acts as if RWF_DSYNC were unsupported. Default: what the probe found. */
  readonly durableWrite?: boolean;
}

/** How completions are delivered: RingLevel of native/uring/uring_queue.h. */
const kernelLevels = { "6.1": 0, "5.19": 1, "5.11": 2 } as const;

/** A backend, or one clause that says why there is none. */
type UringResult =
  | { readonly io: UringIo; readonly reason: null; readonly shrunk: boolean }
  | { readonly io: null; readonly reason: string };

/** The time of two small durable writes on a fast disk. Waking up costs 15 to 30 µs on a virtual machine. */
const pollUsDefault = 200;

const isPowerOfTwo = (value: number): boolean => value > 0 && (value & (value - 1)) === 0;

/** Opens a ring if the kernel allows it. Does not throw if io_uring is unavailable. */
export function createUringIo(options: UringOptions): UringResult {
  const { drive, entries = 256, kernel = "6.1" } = options;
  // A server that stops has a receive and a close in flight for each connection and each TLS handshake.
  const { operationsMax = drive === "owned" ? 16_384 : 8192 } = options;
  assert(isPowerOfTwo(entries) && entries <= 4096, "entries is a power of two up to 4,096");
  assert(isPowerOfTwo(operationsMax), "operationsMax is a power of two");
  assert(operationsMax >= 8 && operationsMax <= 16_384, "operationsMax is 8…16,384");
  const capabilities = probeUring();
  if (typeof capabilities === "string") return { io: null, reason: capabilities };
  const { addon } = capabilities;
  const pollUs = drive === "owned" ? (options.pollUs ?? pollUsDefault) : 0;
  const level = kernelLevels[kernel];
  const ring = addon.ringOpen(entries, 2 * operationsMax, completionsMax, level, pollUs);
  if (typeof ring === "number") return { io: null, reason: uringRefusal(ring) };
  const stats = new UringStats(`uring (${drive})`);
  const engine = new Engine(addon, ring, stats, operationsMax);
  const durableWrite = options.durableWrite ?? capabilities.durableWrite;
  const io = new UringIo(engine, drive, durableWrite, options.cachedFiles);
  for (const file of options.files ?? []) io.files.register(file);
  return { io, reason: null, shrunk: ring.shrunk };
}

export class UringIo implements Io {
  readonly name = "uring";
  readonly stats: IoStats;
  readonly files: FileOperations;
  readonly sockets: SocketOperations;
  readonly timers: TimerIo;
  readonly compute: ComputeIo;
  private readonly engine: Engine;
  private readonly drive: Drive;
  private started = false;

  constructor(
    engine: Engine,
    drive: "owned" | "guest",
    durableWrite: boolean,
    cachedFiles?: readonly FileHandle[],
    allocate?: FileIo["allocate"],
  ) {
    this.engine = engine;
    this.stats = engine.stats;
    this.files = new FileOperations(engine, durableWrite, cachedFiles, allocate);
    this.sockets = new SocketOperations(engine);
    this.timers = engine;
    this.compute = engine;
    this.drive = drive === "owned" ? new OwnedDrive(engine) : new GuestDrive(engine);
    engine.attach(this.files, this.sockets);
  }

  start(onTurn: OnTurn): void {
    assert(!this.started, "a backend is started once");
    this.started = true;
    this.drive.start(onTurn);
  }

  stop(onStopped: () => void): void {
    if (!this.started) this.start(() => {});
    this.engine.stop(onStopped);
  }
}
