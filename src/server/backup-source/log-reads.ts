/**
 * Reads the committed log for a backup: from the spool where it has the op, and from the journal before that.
 *
 * Invariant: only executed ops are read. A journal slot may still hold a prepare that never committed, for example
 * after a state sync. So a slot counts only if the hash chain leads from it to the last executed op.
 */
import type { ReplicaState } from "../../consensus/replica-state.ts";
import { assert } from "../../core/assert.ts";
import { messageSizeMax } from "../../core/limits.ts";
import { u128Copy, u128Equal } from "../../core/u128.ts";
import { Completion, type FileHandle, type FileIo, type IoBuffer } from "../../io/io.ts";
import { type DataFileLayout, sectorCeil } from "../../wal/data-file.ts";
import { bodyIntact, headerIntact, headerMessageSize } from "../../wal/headers.ts";
import type { Spool } from "./spool.ts";

/** Journal reads for one answer, so that it arrives soon. */
const journalReadsMax = 256;

/** The op is no longer here. */
export const logGone = -1;

interface Reading {
  op: number;
  offset: number;
  filled: number;
  reads: number;
  readonly target: Uint8Array;
  readonly onDone: (length: number) => void;
}

export class LogReads {
  private readonly prepare: IoBuffer;
  /** The op in `prepare`, verified, or 0. A full prepare takes two answers. */
  private preparedOp = 0;
  private readonly wanted = new Uint32Array(4);
  private reading: Reading | null = null;
  private readonly completion = new Completion(({ result }) => this.onRead(result));

  constructor(
    private readonly io: FileIo,
    private readonly file: FileHandle,
    private readonly layout: DataFileLayout,
    private readonly state: ReplicaState,
    private readonly spool: () => Spool | null,
  ) {
    this.prepare = io.allocate(messageSizeMax);
  }

  /** @param onDone - Gets the number of bytes in `target`, or `logGone`. It may be called synchronously. */
  read(op: number, offset: number, target: Uint8Array, onDone: (length: number) => void): void {
    const spool = this.spool();
    if (op > this.state.commitMin) onDone(0);
    else if (spool?.has(op)) onDone(spool.read(op, offset, target));
    else if (!this.isInJournal(op)) onDone(logGone);
    // Another backup is reading the journal. This one asks again.
    else if (this.reading !== null) onDone(0);
    else {
      this.reading = { op, offset, filled: 0, reads: 0, target, onDone };
      this.advance(this.reading);
    }
  }

  private isInJournal(op: number): boolean {
    const { journal, commitMin, executedChecksum } = this.state;
    if (op < 1 || !journal.hasPrepare(op) || !journal.hasHeader(commitMin)) return false;
    if (!u128Equal(journal.headers, journal.headerAt(commitMin), executedChecksum, 0)) return false;
    for (let later = commitMin; later > op; later -= 1) {
      if (!journal.chainIntact(later)) return false;
    }
    return true;
  }

  /** The op that the reading began with is on the chain, and so are all after it whose headers connect. */
  private advance(reading: Reading): void {
    const { journal } = this.state;
    while (reading.filled < reading.target.length && reading.op <= this.state.commitMin) {
      const room = reading.target.subarray(reading.filled);
      const spool = this.spool();
      if (spool?.has(reading.op)) {
        reading.filled += spool.read(reading.op, reading.offset, room);
        break;
      }
      if (this.preparedOp !== reading.op) {
        if (reading.reads === journalReadsMax || !journal.hasPrepare(reading.op)) break;
        if (reading.reads > 0 && !this.isInJournal(reading.op)) break;
        this.readPrepare(reading);
        return;
      }
      const size = headerMessageSize(this.prepare.words, 0);
      if (reading.offset >= size) break;
      const end = Math.min(size, reading.offset + room.length);
      room.set(this.prepare.bytes.subarray(reading.offset, end));
      reading.filled += end - reading.offset;
      reading.op += 1;
      reading.offset = 0;
    }
    this.finish(reading, reading.filled);
  }

  /** Not through the journal, which would treat damage as its own loss. A backup must not change the replica. */
  private readPrepare(reading: Reading): void {
    const { journal } = this.state;
    const at = journal.headerAt(reading.op);
    u128Copy(this.wanted, 0, journal.headers, at);
    reading.reads += 1;
    this.preparedOp = 0;
    const length = sectorCeil(headerMessageSize(journal.headers, at));
    const fileAt = this.layout.wholePrepareAt(this.layout.slotOf(reading.op), length);
    this.io.read(this.completion, this.file, this.prepare, 0, length, fileAt);
  }

  private onRead(result: number): void {
    const { reading } = this;
    const { bytes, words } = this.prepare;
    assert(reading !== null, "a read belongs to an answer");
    const intact =
      result >= 0 &&
      u128Equal(words, 0, this.wanted, 0) &&
      headerIntact(bytes, 0) &&
      bodyIntact(bytes, 0, headerMessageSize(words, 0));
    if (!intact) {
      this.finish(reading, reading.filled > 0 ? reading.filled : logGone);
      return;
    }
    this.preparedOp = reading.op;
    this.advance(reading);
  }

  private finish(reading: Reading, length: number): void {
    this.reading = null;
    reading.onDone(length);
  }
}
