/**
 * Visits every block reference of a checkpoint whose blocks are not in a data file. The storage layer's own readers
 * follow the references and verify each block that they read; their reads go to the caller, in rounds.
 */
import { assert, unreachable } from "../core/assert.ts";
import { blockSize } from "../core/limits.ts";
import type { Completion, FileIo, IoBuffer } from "../io/io.ts";
import { CheckpointReader } from "../storage/checkpoint/checkpoint-reader.ts";
import { CheckpointState } from "../storage/checkpoint/checkpoint-state.ts";
import { RefCursor, visitAll } from "../storage/checkpoint/ref-cursor.ts";
import { rootIsEmpty } from "../storage/checkpoint/root.ts";
import { gridBlocksLimit } from "../storage/format.ts";
import { BlockReader, type BlockRequest, type BlockSource } from "../storage/grid/block-reader.ts";
import { Grid } from "../storage/grid/grid.ts";
import { IndexesState } from "../storage/runs/index-state.ts";
import { runConstantsDefault } from "../storage/runs/options.ts";
import type { FormatOptions } from "../wal/data-file.ts";
import { type Memory, scratchMemory } from "../wal/headers.ts";
import { checkpointLayout } from "../wal/superblock-layout.ts";

export interface BlockRead {
  readonly address: number;
  readonly target: Uint8Array;
}

export interface Visitor {
  /** Reads in one round. */
  readonly roundMax: number;
  /** Fills the targets. Resolves with null, or with why the walk must end. */
  fetch(reads: readonly BlockRead[]): Promise<string | null>;
  /** Sees each reference once. Returns whether to read that block. */
  wants(request: BlockRequest): boolean;
  /** A wanted block, verified. Valid during the call. */
  received?(request: BlockRequest, block: Uint8Array): void;
  onProgress?(done: number, all: number): void;
}

/** Resolves with null, or with what went wrong as a clause about the owner of the checkpoint: "its …". */
export async function walkCheckpoint(
  format: FormatOptions,
  state: Memory,
  visitor: Visitor,
): Promise<string | null> {
  const root = state.words.subarray(checkpointLayout.word.storageRoot);
  return rootIsEmpty(root) ? null : new Walk(visitor).run(format, root);
}

class Walk implements FileIo {
  private readonly reads: (BlockRead & { readonly completion: Completion })[] = [];
  private finished = false;
  private failure: string | null = null;
  private done = 0;
  private all = 0;

  constructor(private readonly visitor: Visitor) {}

  /** Each round completes reads, which makes the readers start more. */
  async run(format: FormatOptions, root: Uint32Array): Promise<string | null> {
    const { visitor } = this;
    this.start(format, root);
    while (!this.finished && this.failure === null) {
      assert(this.reads.length > 0, "an unfinished walk waits for a read");
      const round = this.reads.splice(0, visitor.roundMax);
      const failure = await visitor.fetch(round);
      if (failure !== null) return failure;
      for (const { completion } of round) {
        completion.busy = false;
        completion.result = blockSize;
        completion.onDone(completion);
      }
      visitor.onProgress?.(this.done, this.all);
    }
    return this.failure;
  }

  private start({ cluster, barOps }: FormatOptions, root: Uint32Array): void {
    const place = {
      io: this,
      file: 0,
      gridAt: 0,
      gridBytes: 0,
      gridBlocksMax: gridBlocksLimit - 1,
    };
    const grid = new Grid({ ...place, cluster, extend: null, onFatal: () => {} });
    const state = new CheckpointState(new IndexesState({ ...runConstantsDefault, barOps }));
    const reader = new BlockReader(grid, grid.staging, null);
    new CheckpointReader(reader, state, grid.freeSet, () => {}).read(root, (error) => {
      if (error !== null) {
        this.failure = `its checkpoint cannot be read: ${error.replace(/\.$/, "")}`;
        return;
      }
      this.all = grid.freeSet.acquiredCount - grid.freeSet.releasedCount;
      reader.run(this.wanted(new RefCursor(state, visitAll)), () => {
        this.finished = true;
      });
    });
  }

  private wanted(cursor: RefCursor): BlockSource {
    return {
      next: (request) => {
        while (cursor.next(request)) {
          this.done += 1;
          if (this.visitor.wants(request)) return true;
        }
        return false;
      },
      received: (request, words, at) => {
        this.visitor.received?.(
          request,
          new Uint8Array(words.buffer, words.byteOffset + at * 4, blockSize),
        );
      },
      damaged: (_, { name, reason }) => {
        this.failure ??= `its ${name} is damaged (${reason})`;
      },
    };
  }

  // The grid's view of a data file.

  allocate(sizeBytes: number): IoBuffer {
    return { ...scratchMemory(sizeBytes), sizeBytes, id: 0 };
  }

  read(
    completion: Completion,
    _file: number,
    buffer: IoBuffer,
    bufferAt: number,
    length: number,
    fileAt: number,
  ): void {
    assert(length === blockSize, "a walk reads whole blocks");
    completion.busy = true;
    const target = buffer.bytes.subarray(bufferAt, bufferAt + length);
    this.reads.push({ completion, address: fileAt / blockSize + 1, target });
  }

  write(): void {
    unreachable("a walk never writes");
  }

  sync(): void {
    unreachable("a walk never writes");
  }
}
