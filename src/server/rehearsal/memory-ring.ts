/**
 * Stands in for the addon and the kernel below the io_uring backend. Everything above, down to the descriptors of the
 * ring, is then the code and the classes that serve later. Another implementation of `Io` would leave the backend
 * cold, and V8 would throw away each optimized function that had inlined it.
 *
 * Invariants:
 * - It makes no system call, and never waits.
 * - Writes take a varying number of turns, so that they end before and after the peers' answers, as real ones do.
 * - It serves a cluster without faults, in which nothing is closed or canceled.
 */
import { assert } from "../../core/assert.ts";
import { Prng } from "../../core/prng.ts";
import { wordRange } from "../../core/u128.ts";
import type { Io } from "../../io/io.ts";
import { Engine } from "../../io/uring/engine.ts";
import { UringStats } from "../../io/uring/stats.ts";
import { UringIo } from "../../io/uring/uring-io.ts";
import type { NativeRing, RingCalls } from "../../native/addon.ts";
import { nativeLayout as layout } from "../../native/layout.ts";
import { type LentMemory, SparseFile, type StageClock, type Switchboard } from "./make-believe.ts";

/** The handle of a ring's only file. No process has such a descriptor. */
export const stageFile = 2 ** 30 - 1;

const operationsMax = 512;
const slots = 2 * operationsMax;
const descriptorWords = layout.descriptorSize / 4;
const completionWords = layout.completionSize / 4;
const headWord = layout.controlQueueHead / 4;
const tailWord = layout.controlQueueTail / 4;
const writeUsMax = 400;
/** Now and then a write or a send stalls, though too briefly for an election. */
const stallOneIn = 1000;
const stallUsMax = 60_000;
/** In place of a result: the operation cannot end yet. */
const waits = -1;

export class MemoryRing implements RingCalls {
  readonly io: Io;
  /** Runs one turn of the backend. Returns true if it has more to do. */
  turn: () => boolean = () => false;
  private readonly descriptors = new Uint32Array(slots * descriptorWords);
  private readonly queue = new Uint32Array(slots);
  private readonly completions = new Int32Array(slots * completionWords);
  private readonly control = new Uint32Array(layout.controlSize / 4);
  /** The slots in flight, and by slot the time before which none ends. */
  private readonly flying = new Int32Array(slots);
  private flyingCount = 0;
  private readonly dueUs = new Float64Array(slots);
  private readonly file: SparseFile;
  private readonly random: Prng;

  constructor(
    private readonly memory: LentMemory,
    private readonly clock: StageClock,
    private readonly switchboard: Switchboard,
    seed: number,
  ) {
    this.file = new SparseFile(memory);
    this.random = new Prng(seed);
    const ring: NativeRing = {
      id: 0,
      setupFlags: 0,
      shrunk: false,
      descriptors: this.descriptors.buffer,
      queue: this.queue.buffer,
      completions: this.completions.buffer,
      control: this.control.buffer,
    };
    const engine = new Engine(this, ring, new UringStats("rehearsal"), operationsMax);
    const io = new UringIo(engine, "owned", true, [], memory.allocate);
    io.files.register(stageFile);
    this.io = io;
  }

  /** When the next operation that takes time may end. Infinity if there is none. */
  get nextDueUs(): number {
    let nextUs = Number.POSITIVE_INFINITY;
    for (let index = 0; index < this.flyingCount; index += 1) {
      const dueUs = this.dueUs[this.flying[index]!]!;
      if (dueUs > this.clock.nowUs) nextUs = Math.min(nextUs, dueUs);
    }
    return nextUs;
  }

  ringEnter(): number {
    const { control, flying, completions } = this;
    for (; control[headWord] !== control[tailWord]; control[headWord]! += 1) {
      this.submit(this.queue[control[headWord]! % slots]!);
    }
    let ended = 0;
    for (let index = 0; index < this.flyingCount; index += 1) {
      const slot = flying[index]!;
      const result = this.dueUs[slot]! > this.clock.nowUs ? waits : this.attempt(slot);
      if (result === waits) {
        flying[index - ended] = slot;
        continue;
      }
      const at = ended * completionWords;
      completions[at + layout.completionSlot / 4] = slot;
      completions[at + layout.completionResult / 4] = result;
      completions[at + layout.completionDurationUs / 4] = this.random.below(writeUsMax);
      ended += 1;
    }
    this.flyingCount -= ended;
    return ended;
  }

  private field(slot: number, at: number): number {
    return this.descriptors[slot * descriptorWords + (at >>> 2)]!;
  }

  private submit(slot: number): void {
    const opcode = this.field(slot, layout.descriptorOpcode);
    const { nowUs } = this.clock;
    this.dueUs[slot] = 0;
    if (opcode === layout.opcodeWrite || opcode === layout.opcodeSend) {
      const usualUs = opcode === layout.opcodeWrite ? writeUsMax : 1;
      const stalls = this.random.below(stallOneIn) === 0;
      this.dueUs[slot] = nowUs + this.random.below(stalls ? stallUsMax : usualUs);
    }
    if (opcode === layout.opcodeTimeout) {
      const seconds = this.field(slot, layout.descriptorExtra);
      const nanoseconds = this.field(slot, layout.descriptorExtra + 8);
      this.dueUs[slot] = nowUs + seconds * 1e6 + nanoseconds / 1000;
    }
    this.flying[this.flyingCount++] = slot;
  }

  private attempt(slot: number): number {
    const opcode = this.field(slot, layout.descriptorOpcode);
    switch (opcode) {
      case layout.opcodeReceive:
      case layout.opcodeSend:
      case layout.opcodeRead:
      case layout.opcodeWrite:
        return this.move(slot, opcode);
      case layout.opcodeAccept:
        return this.switchboard.accept(this.field(slot, layout.descriptorHandle)) ?? waits;
      default:
        assert(opcode !== layout.opcodeCancel, "no connection of a rehearsal ends");
        return 0;
    }
  }

  private move(slot: number, opcode: number): number {
    const { bytes } = this.memory.buffers[this.field(slot, layout.descriptorBufferId)]!;
    const at = this.field(slot, layout.descriptorBufferAt);
    const length = this.field(slot, layout.descriptorLength);
    if (opcode === layout.opcodeReceive || opcode === layout.opcodeSend) {
      const socket = this.switchboard.socket(this.field(slot, layout.descriptorHandle));
      if (opcode === layout.opcodeSend) return socket.outgoing.put(bytes, at, length) || waits;
      return socket.incoming.take(bytes, at, length) || waits;
    }
    const fileAt =
      this.field(slot, layout.descriptorOffsetHigh) * wordRange +
      this.field(slot, layout.descriptorOffsetLow);
    if (opcode === layout.opcodeRead) this.file.read(bytes, at, length, fileAt);
    else this.file.write(bytes, at, length, fileAt);
    return length;
  }

  ringOwn(_id: number, onTurn: () => boolean): number {
    this.turn = onTurn;
    return 0;
  }

  ringConnect(_id: number, _slot: number, _host: string, port: number): number {
    return this.switchboard.connect(port);
  }

  readonly socketListen = (_host: string, port: number): number => port;
  readonly socketPort = (fd: number): number => fd;
  readonly socketPeer = (): string => "";
  readonly socketConfigure = succeed;
  readonly socketShutdown = succeed;
  readonly socketDiscard = succeed;
  readonly ringRegisterFile = succeed;
  readonly ringWatch = succeed;
  readonly ringClose = succeed;
}

function succeed(): number {
  return 0;
}
