/** The rewritten log, in a temporary file. It is checked like a backup's log when it is read again. */
import { BackupError } from "../../../backup/backup-error.ts";
import {
  follows,
  InvalidPrepare,
  type Position,
  PrepareSplitter,
  positionOf,
} from "../../../backup/prepares.ts";
import type { Log, VisitPrepare } from "../../../backup/rebuild.ts";
import type { FormatOptions } from "../../../wal/data-file.ts";
import type { Memory } from "../../../wal/headers.ts";
import { Spool } from "./spool.ts";

export class SpooledLog implements Log {
  private readonly spool: Spool;
  /** By the op of a checkpoint: the byte at which the next op begins. */
  private readonly starts = new Map<number, number>();

  /** @param last - The base's op. */
  constructor(
    path: string,
    private readonly format: FormatOptions,
    public last: Position,
  ) {
    this.spool = new Spool(path);
    this.starts.set(last.op, 0);
  }

  append({ bytes, words }: Memory): void {
    this.spool.append(bytes);
    this.last = positionOf(words);
    const { op } = this.last;
    if (op % this.format.checkpointInterval === 0) this.starts.set(op, this.spool.sizeBytes);
  }

  async walk(checkpoint: Position, visit: VisitPrepare): Promise<void> {
    const splitter = new PrepareSplitter(this.format.cluster);
    let position = checkpoint;
    try {
      for await (const bytes of this.spool.read(this.starts.get(checkpoint.op))) {
        for (const prepare of splitter.split(bytes)) {
          if (!follows(prepare.words, position)) throw new InvalidPrepare();
          position = positionOf(prepare.words);
          await visit(prepare, position);
        }
      }
      if (position.op !== this.last.op) throw new InvalidPrepare();
    } catch (error) {
      if (!(error instanceof InvalidPrepare)) throw error;
      throw new BackupError(
        `'${this.spool.path}' does not hold what was written to it; check its disk.`,
      );
    }
  }
}
