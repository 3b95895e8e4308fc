/**
 * The ring of redundant headers, next to the ring of prepares. Each sector of headers takes one durable write.
 *
 * A sector holds only headers whose prepares are durable. Writes to one sector are sequential, and headers that arrive
 * during one write share the next. journal-writes.ts decides when a header is written, and what waits for it.
 *
 * In a cluster of one, a header may wait up to two ticks for the rest of its sector. The commit numbers of later
 * prepares also prove that a damaged prepare was once complete.
 *
 *   (nothing new) ── put ──▶ waits: new ── tick ──▶ waits: long ── tick ──▶ queued ──▶ written
 *                    └─ sector's last header, no ticks, or shutdown ──────────┘
 */
import type { JournalCounters } from "../core/counters.ts";
import { headerSize, headerWords, sectorSize } from "../core/limits.ts";
import { RingQueue } from "../core/ring-queue.ts";
import { Completion, type FileHandle, type FileIo, type IoBuffer } from "../io/io.ts";
import { type DataFileLayout, headersPerSector } from "./data-file.ts";
import { copyHeader, type Memory, sameHeader, scratchMemory } from "./headers.ts";

/**
 * Header sectors in flight. Consecutive ops share a sector, whose writes follow each other anyway;
 * the second serves a pipeline that crosses into the next one.
 */
const headerWritesMax = 2;

interface HeaderRingOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  readonly layout: DataFileLayout;
  /** The owner calls `tick` all the time: headers may wait for it. */
  readonly ticks: boolean;
  readonly counters: JournalCounters;
  /** A sector has been written. */
  readonly onLanded: (sector: number) => void;
  /** A sector could not be written. Nothing is called back afterwards. */
  readonly onFailed: (place: string, error: number) => void;
}

/** A write of one sector of redundant headers; `buffer` is its image, stable while in flight. */
class HeaderWrite {
  sector = -1;
  readonly completion: Completion;
  constructor(
    readonly buffer: IoBuffer,
    onDone: (write: HeaderWrite) => void,
  ) {
    this.completion = new Completion(() => onDone(this));
  }
}

/** A header sector that is not queued: nothing is new, or headers wait, since a tick or the one before. */
const Waiting = { no: 0, new: 1, long: 2 } as const;

export class HeaderRing {
  private readonly counters: JournalCounters;
  private readonly io: FileIo;
  private readonly file: FileHandle;
  private readonly layout: DataFileLayout;
  private readonly onLanded: (sector: number) => void;
  private readonly onFailed: (place: string, error: number) => void;
  private readonly ticks: boolean;

  /** The ring as it is (to be) on disk: only headers whose prepares are durable. */
  private readonly ring: Memory;
  private readonly sectorWords: readonly Uint32Array[];
  private readonly freeWrites: HeaderWrite[] = [];
  /** Sectors that wait to be written, each at most once. */
  private readonly sectorQueue: RingQueue<number>;
  private readonly sectorQueued: Uint8Array;
  private readonly sectorWriting: Uint8Array;
  /** Per sector, see `Waiting`; and how many of them wait. */
  private readonly sectorWaiting: Uint8Array;
  private sectorsWaiting = 0;
  private stopped = false;

  constructor(options: HeaderRingOptions) {
    this.io = options.io;
    this.file = options.file;
    this.layout = options.layout;
    this.ticks = options.ticks;
    this.counters = options.counters;
    this.onLanded = options.onLanded;
    this.onFailed = options.onFailed;
    const { slotCount } = options.layout;
    const sectorCount = slotCount / headersPerSector;
    this.ring = scratchMemory(slotCount * headerSize);
    this.sectorWords = Array.from({ length: sectorCount }, (_, sector) =>
      this.ring.words.subarray((sector * sectorSize) / 4, ((sector + 1) * sectorSize) / 4),
    );
    this.sectorQueue = new RingQueue<number>(sectorCount);
    this.sectorQueued = new Uint8Array(sectorCount);
    this.sectorWriting = new Uint8Array(sectorCount);
    this.sectorWaiting = new Uint8Array(sectorCount);
    for (let count = 0; count < headerWritesMax; count += 1) {
      const buffer = this.io.allocate(sectorSize);
      this.freeWrites.push(new HeaderWrite(buffer, (write) => this.onWritten(write)));
    }
  }

  /** At the start: what the disk holds after recovery. */
  load(words: Uint32Array): void {
    this.ring.words.set(words.subarray(0, this.ring.words.length));
  }

  /** True when the slot's header, here and so at some time on disk, is the one at words[at]. */
  holds(slot: number, words: Uint32Array, at: number): boolean {
    return sameHeader(this.ring.words, slot * headerWords, words, at);
  }

  /** True when `words` begins with the sector as it is here. */
  matches(sector: number, words: Uint32Array): boolean {
    return this.sectorWords[sector]!.every((word, index) => word === words[index]);
  }

  /** The prepare whose header is at words[at] is durable in its slot. `land` follows. */
  put(slot: number, words: Uint32Array, at: number): void {
    copyHeader(this.ring.words, slot * headerWords, words, at);
  }

  /**
   * Has the slot's header written.
   * @param now - It does not wait for others.
   */
  land(slot: number, now: boolean): void {
    const sector = Math.floor(slot / headersPerSector);
    const last = slot % headersPerSector === headersPerSector - 1;
    if (!this.ticks || now || last) this.queueSector(sector);
    else if (this.sectorQueued[sector] === 0 && this.sectorWaiting[sector] === Waiting.no) {
      this.sectorWaiting[sector] = Waiting.new;
      this.sectorsWaiting += 1;
    }
  }

  /** Writes the headers that have waited since the tick before. */
  tick(): void {
    if (this.sectorsWaiting > 0) this.endWaiting(Waiting.long);
  }

  /** Writes all headers that wait. */
  landAll(): void {
    this.endWaiting(Waiting.new);
  }

  /** True when header writes are outstanding. */
  get busy(): boolean {
    return (
      this.sectorsWaiting > 0 ||
      this.sectorQueue.length > 0 ||
      this.freeWrites.length < headerWritesMax
    );
  }

  /** True while this sector is being written, or is next in line. */
  isBusy(sector: number): boolean {
    return this.sectorQueued[sector] === 1 || this.sectorWriting[sector] === 1;
  }

  /** True when no header of this sector waits to be written, or is being written. */
  isAtRest(sector: number): boolean {
    return !this.isBusy(sector) && this.sectorWaiting[sector] === Waiting.no;
  }

  /** A write of the journal failed: nothing is written or called back any more. */
  stop(): void {
    this.stopped = true;
  }

  /** Queues the sectors that have waited for so long; the others have then waited a tick longer. */
  private endWaiting(since: number): void {
    const sectors = this.sectorWaiting;
    for (let sector = 0; sector < sectors.length; sector += 1) {
      if (sectors[sector]! >= since) this.queueSector(sector);
      else if (sectors[sector] === Waiting.new) sectors[sector] = Waiting.long;
    }
  }

  private queueSector(sector: number): void {
    if (this.sectorWaiting[sector] !== Waiting.no) {
      this.sectorWaiting[sector] = Waiting.no;
      this.sectorsWaiting -= 1;
    }
    if (this.sectorQueued[sector] === 1) return;
    this.sectorQueued[sector] = 1;
    this.sectorQueue.push(sector);
    this.writeSectors();
  }

  private writeSectors(): void {
    if (this.stopped) return;
    for (let left = this.sectorQueue.length; left > 0; left -= 1) {
      if (this.freeWrites.length === 0) return;
      const sector = this.sectorQueue.shift()!;
      if (this.sectorWriting[sector] === 1) {
        this.sectorQueue.push(sector); // Retried when this sector's current write completes.
        continue;
      }
      const write = this.freeWrites.pop()!;
      write.sector = sector;
      this.sectorQueued[sector] = 0;
      this.sectorWriting[sector] = 1;
      this.counters.headerWrites += 1;
      const ringAt = sector * sectorSize;
      write.buffer.words.set(this.sectorWords[sector]!);
      const fileAt = this.layout.headerRingAt + ringAt;
      this.io.write(write.completion, this.file, write.buffer, 0, sectorSize, fileAt, true);
    }
  }

  private onWritten(write: HeaderWrite): void {
    if (this.stopped) return;
    if (write.completion.result < 0) {
      const place = `journal headers ${write.sector * headersPerSector} and following`;
      this.onFailed(place, write.completion.result);
      return;
    }
    const { sector } = write;
    this.sectorWriting[sector] = 0;
    this.freeWrites.push(write);
    this.writeSectors();
    this.onLanded(sector);
  }
}
