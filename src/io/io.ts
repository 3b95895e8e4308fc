/**
 * The I/O seam. Everything above it (journal, grid, message bus, replica) does file and socket I/O through `Io` and
 * reads time through `Time`; backends are `uring` (Linux), `portable` (node:fs and node:net) and the simulator's. One
 * conformance suite checks that they behave alike.
 *
 * Every backend follows these rules:
 * - A call starts one operation and returns; its `Completion` is called back later, from the
 *   backend's loop turn, never from inside the call that started it.
 * - The backend owns the buffer range and the completion until the callback runs.
 * - Nothing is freed or reused before its completion was reaped, also on cancel and on close.
 * - Short reads and writes of files are resumed by the backend: a file operation completes with
 *   the whole length or with an error. Reading past the end of a file is an error (`-EIO`).
 * - Errors are negative errno values in `result`, as in the kernel's completions.
 * - A handle that is not open ends the operation with −EBADF. A range outside of its buffer, an empty range, and a busy
 *   completion are bugs in the caller, and fail an assertion.
 * - At most one receive and one send are in flight per socket, and at most 64 accepts per listener.
 * - A file whose sync failed is not trusted again: the kernel may have dropped what it could not
 *   write. Its writes and syncs end with that error for as long as the backend lives.
 */

import type { BuildTask } from "../native/kernels/sorted-runs/build-task.ts";

/** One operation in flight. Its owner creates it once and reuses it. */
export class Completion {
  /** Bytes transferred, a handle, or 0; a negative errno on failure. Valid inside `onDone`. */
  result = 0;
  /** True from the start of the operation until just before `onDone`. Set by the backend. */
  busy = false;
  /** Reserved for the backend's bookkeeping. */
  slot = -1;
  /** Reserved for consensus/fitness/timed-io.ts. */
  ageMs = -1;

  /**
   * @param onDone - Called when the operation has ended. May start the next one with the same
   *   completion.
   * @param tag - Lets the owner tell its operations apart.
   */
  constructor(
    readonly onDone: (completion: Completion) => void,
    public tag = 0,
  ) {}
}

/** Page-aligned memory that files may read into and write from with Direct I/O. */
export interface IoBuffer {
  readonly sizeBytes: number;
  readonly bytes: Uint8Array;
  /** The same memory as 32-bit words. */
  readonly words: Uint32Array;
  /** For the backend. */
  readonly id: number;
}

/**
 * A file opened for I/O: a file descriptor (the simulator has its own numbers). Its owner opened it (io/files.ts),
 * and closes it once no operation on it is in flight.
 */
export type FileHandle = number;
/** A socket or listener. The backend's own numbers, 0 and above. */
export type SocketHandle = number;

/** The data-file side of a backend: all that journal, superblock and grid may use. */
export interface FileIo {
  /**
   * Page-aligned zeroed memory, a multiple of 4 bytes. For start-up: never on the hot path.
   * @param busy - All of it is written out again and again. Huge pages then save the kernel from pinning each 4 KiB.
   */
  allocate(sizeBytes: number, busy?: boolean): IoBuffer;
  /**
   * Offsets and length are multiples of the sector size; with Direct I/O the kernel refuses others
   * (−EINVAL).
   */
  read(
    completion: Completion,
    file: FileHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
  ): void;
  /**
   * @param durable - Complete only when the data has reached stable storage, as after fdatasync
   *   (RWF_DSYNC). Otherwise a later `sync` makes it so.
   */
  write(
    completion: Completion,
    file: FileHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
    durable: boolean,
  ): void;
  /** Makes all writes that completed before it durable (fdatasync). */
  sync(completion: Completion, file: FileHandle): void;
}

/** The network side of a backend. */
export interface SocketIo {
  /**
   * Starts listening; synchronous, for start-up. Port 0 picks a free one.
   * @param host - A numeric IPv4 or IPv6 address: names are looked up by the caller.
   * @throws {Error} with an errno `code` such as EADDRINUSE.
   */
  listen(host: string, port: number): { readonly listener: SocketHandle; readonly port: number };
  /** Completes with the handle of an accepted connection (TCP_NODELAY and keepalive set). */
  accept(completion: Completion, listener: SocketHandle): void;
  /**
   * Completes with the handle of a connected socket, or with −EINVAL if `host` is not numeric. An unreachable peer may
   * take minutes to fail, depending on the backend. A caller that needs an answer sooner cancels.
   */
  connect(completion: Completion, host: string, port: number): void;
  /**
   * Cancels the `connect` that uses this completion. It ends soon, with −ECANCELED or with the result that it had
   * already reached, which may be a connected socket. Does nothing if the `connect` has ended.
   */
  cancelConnect(completion: Completion): void;
  /**
   * Completes with 1…length bytes, or 0 at end of stream; with `whole`, completes only when
   * `length` bytes have arrived (or with fewer when the stream ended: 0…length−1).
   */
  receive(
    completion: Completion,
    socket: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    whole: boolean,
  ): void;
  /** Completes with `length` once all bytes are handed to the kernel, or with an error. */
  send(
    completion: Completion,
    socket: SocketHandle,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
  ): void;
  /**
   * Closes the socket or listener. Its operations in flight complete first, with −ECANCELED or with their result. Then
   * this operation completes, and only then may the handle be reused.
   */
  closeSocket(completion: Completion, socket: SocketHandle): void;
  /** The other end as HOST:PORT, for the log; "" if it is gone. The simulator has no addresses. */
  peerAddress?(socket: SocketHandle): string;
}

export interface TimerIo {
  /** Completes with 0 after `milliseconds` (0 is the next turn). */
  timeout(completion: Completion, milliseconds: number): void;
}

export interface ComputeIo {
  /**
   * Runs `task` in a worker thread if there is one, otherwise synchronously. Completes with 0. Until then, the backend
   * owns the task and the memory that it refers to.
   */
  compute(completion: Completion, task: BuildTask): void;
}

/** The files that a backend has registered with the kernel. Everything also works without registration. */
export interface IoRegistered {
  files: number;
  /** Why a file could not be registered, or null. */
  filesRefusal: string | null;
}

/** Counters since the start. Only successful operations count. Users tune by them, so every backend keeps them. */
export interface IoStats {
  readonly backend: string;
  reads: number;
  readBytes: number;
  writes: number;
  writeBytes: number;
  syncs: number;
  receives: number;
  receiveBytes: number;
  sends: number;
  sendBytes: number;
  accepts: number;
  connects: number;
  /** System calls made by the backend itself. */
  systemCalls: number;
  /** Operations in flight now, and the maximum so far. */
  inFlight: number;
  inFlightMax: number;
  /** Durations of file writes: count per power of two of microseconds (index 0: below 1 µs). */
  readonly writeLatencyLog2Us: Float64Array;
  /** Absent if the backend does not support registration. */
  readonly registered?: IoRegistered;
}

/** Returns true if there is work to do as soon as the I/O that this turn started has been submitted. */
export type OnTurn = () => boolean | undefined;

/** A backend: four parts that share one loop. Give a component only the part that it uses. */
export interface Io {
  readonly name: "uring" | "portable" | "simulated";
  readonly files: FileIo;
  readonly sockets: SocketIo;
  readonly timers: TimerIo;
  readonly compute: ComputeIo;
  readonly stats: IoStats;
  /**
   * Drives completions until `stop`. `onTurn` runs once per loop turn, after that turn's completions, so that callers
   * can flush what they gathered. If it returns true, the backend submits the new operations and starts the next turn
   * without waiting. This lets callers work while I/O is in flight.
   *
   * The owned drive waits inside the ring; the guest drive leaves waiting to the application's loop.
   */
  start(onTurn: OnTurn): void;
  /**
   * Cancels and reaps the operations in flight, closes the backend's sockets, then calls back. The backend is unusable
   * afterwards. Operations in flight end with −ECANCELED or with their result; operations started in the meantime end
   * with −ECANCELED.
   */
  stop(onStopped: () => void): void;
}

/** Clocks, injected so that the simulator can own them. */
export interface Time {
  /** Nanoseconds since an arbitrary start, as (low, high) words in target[at], target[at + 1]. */
  monotonicNs(target: Uint32Array, at: number): void;
  /** Nanoseconds since the Unix epoch, as (low, high) words. May jump. */
  wallNs(target: Uint32Array, at: number): void;
  /** Milliseconds since an arbitrary start; never goes back. */
  monotonicMs(): number;
  /** Milliseconds of processor time that this process has used. Without it, a replica never counts as starved. */
  computedMs?(): number;
}

/** errno values that callers tell apart (Linux numbers, used by every backend). */
export const Errno = {
  io: -5,
  badHandle: -9,
  again: -11,
  invalid: -22,
  fileTooBig: -27,
  noSpace: -28,
  readOnly: -30,
  pipe: -32,
  /** A TLS handshake failed, or the peer broke a rule of TLS. */
  protocol: -71,
  quotaExceeded: -122,
  canceled: -125,
  connectionReset: -104,
  timedOut: -110,
  connectionRefused: -111,
  addressInUse: -98,
} as const;
