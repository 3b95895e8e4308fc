/**
 * Reads a block, verifies it against its reference, and has it repaired if it is damaged. Readers
 * decide which blocks to read and into which memory; this class decides what a completed read means.
 *
 *   start ─▶ read ─┬─ stale ───────────────────────────────────────▶ unneeded
 *                  ├─ verified ────────────────────────────────────▶ arrived
 *                  └─ damaged ─┬─ repair ─┬─ a peer sends it ──────▶ arrived
 *                              │          └─ the repair is dropped ▶ unneeded
 *                              └─ no repair ───────────────────────▶ damaged
 *
 * Invariants:
 * - A read has at most one outcome, never from inside `start`. It has none once the grid has halted
 *   or the backend is stopping.
 * - The read owns a whole block of memory until then, even if it reads only a part: a repair fills all of it.
 * - Reading an intact block allocates nothing.
 */
import { assert } from "../../core/assert.ts";
import { blockSize } from "../../core/limits.ts";
import { Completion, Errno, type IoBuffer } from "../../io/io.ts";
import { blockName } from "../format.ts";
import type { DamagedBlock } from "../options.ts";
import type { BlockRequest } from "./block-reader.ts";
import type { Grid } from "./grid.ts";
import { RepairWaiter } from "./repair-queue.ts";

interface ReadHandlers {
  /** The bytes are in memory and verified. After a repair, the whole block is. */
  readonly arrived: (repaired: boolean) => void;
  /** The block is damaged and will not be repaired. */
  readonly damaged: (block: DamagedBlock) => void;
  /** The block is no longer in use. Null for a reader that keeps its blocks in use. */
  readonly unneeded: (() => void) | null;
  /** Replaces the check of the whole block. Returns null, or what is wrong. */
  readonly verify?: () => string | null;
  /** Returns false to decline the repair of a damaged block. */
  readonly wantsRepair?: () => boolean;
  /** The disk read has ended. Called before the outcome, and also if there is none. */
  readonly diskDone?: () => void;
}

/** Created once and reused for one block at a time. */
export class VerifiedRead<Request extends BlockRequest = BlockRequest> {
  /** The reader sets it to discard the read in flight without verifying it. */
  stale = false;
  private buffer: IoBuffer | null = null;
  private wordAt = 0;
  private length = 0;
  private readonly completion: Completion;
  private readonly waiter: RepairWaiter;

  constructor(
    private readonly grid: Grid,
    readonly request: Request,
    private readonly handlers: ReadHandlers,
  ) {
    this.completion = new Completion(() => this.readDone());
    this.waiter = new RepairWaiter(() => handlers.arrived(true), handlers.unneeded);
  }

  /** Reads the block that `request` names into buffer.words[wordAt …). */
  start(buffer: IoBuffer, wordAt: number): void {
    this.begin(buffer, wordAt, blockSize);
    this.grid.read(this.completion, buffer, wordAt * 4, this.request.ref[0]!);
  }

  /** Reads only bytes [from, from + length) of the block, to the place where `start` would put them. */
  startPart(buffer: IoBuffer, wordAt: number, from: number, length: number): void {
    assert(this.handlers.verify !== undefined, "a reader of parts verifies them");
    this.begin(buffer, wordAt, length);
    const address = this.request.ref[0]!;
    this.grid.readPart(this.completion, buffer, wordAt * 4 + from, address, from, length);
  }

  private begin(buffer: IoBuffer, wordAt: number, length: number): void {
    assert(this.request.ref[0]! > 0, "a reference names a block");
    this.stale = false;
    this.buffer = buffer;
    this.wordAt = wordAt;
    this.length = length;
  }

  private readDone(): void {
    const { grid, handlers, buffer } = this;
    assert(buffer !== null, "a read in flight has a buffer");
    handlers.diskDone?.();
    if (!grid.endRead()) return;
    const { result } = this.completion;
    // The backend is stopping, which says nothing about the block.
    if (result === Errno.canceled) return;
    if (this.stale) {
      assert(handlers.unneeded !== null, "a reader that discards reads takes them back");
      handlers.unneeded();
      return;
    }
    const reason = result === this.length ? this.verify(buffer) : readFailure(result);
    if (reason === null) {
      handlers.arrived(false);
      return;
    }
    const block = damagedBlock(this.request, reason);
    if (grid.repairs === null || handlers.wantsRepair?.() === false) handlers.damaged(block);
    else grid.repairs.request(this.waiter, this.request, block, buffer, this.wordAt);
  }

  private verify(buffer: IoBuffer): string | null {
    if (this.handlers.verify !== undefined) return this.handlers.verify();
    const { ref, type } = this.request;
    return this.grid.seals.verify(buffer, this.wordAt, ref[0]!, ref, 1, type);
  }
}

function readFailure(result: number): string {
  const ends = result === Errno.io ? ", or the file ends before it" : "";
  return `read error (errno ${-result})${ends}`;
}

/** Whether this reason of a damaged block says that the disk gave no data, rather than wrong data. */
export function isReadFailure(reason: string): boolean {
  return reason.startsWith("read error");
}

export function damagedBlock(request: BlockRequest, reason: string): DamagedBlock {
  const address = request.ref[0]!;
  return {
    address,
    checksum: request.ref.slice(1),
    name: blockName(address, request.type, request.table, request.first, request.count),
    reason,
  };
}
