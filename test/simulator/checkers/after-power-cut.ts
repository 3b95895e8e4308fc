/**
 * What a replica would know and report if its power failed now and it started again. The real code finds out: it opens
 * the superblock, recovers the journal and describes the log, as `open-replica.ts` does.
 *
 * Invariant: the run is not disturbed. The disk is only read, recovery's writes stay in an overlay, no random number is
 * drawn, and no coverage is counted.
 */
import { OwnLog } from "../../../src/consensus/log/own-log.ts";
import { layViewOver } from "../../../src/consensus/log/recovered-log.ts";
import { ReplicaState } from "../../../src/consensus/replica-state.ts";
import { LogEnd } from "../../../src/consensus/view/new-log.ts";
import { headerSize, sectorSize } from "../../../src/core/limits.ts";
import { type Completion, Errno, type IoBuffer } from "../../../src/io/io.ts";
import {
  checksumImplementation,
  useChecksumImplementation,
} from "../../../src/native/kernels/checksum.ts";
import { ownRelease } from "../../../src/protocol/release.ts";
import { DataFileLayout, headersPerSector, prepareSlotSize } from "../../../src/wal/data-file.ts";
import { headerMessageSize } from "../../../src/wal/headers.ts";
import { Journal } from "../../../src/wal/journal.ts";
import type { Recovery } from "../../../src/wal/journal-recovery.ts";
import { Superblock } from "../../../src/wal/superblock.ts";
import { FileOperation, SubmittedFileIo } from "../../support/submitted-file-io.ts";
import { SharedMemory } from "../memory.ts";
import { uncounted } from "../reach/hits.ts";
import { checksumNumber } from "./disk-facts.ts";

const sectorWords = sectorSize / 4;

/** A simulated disk, as far as it survives a power cut. */
export interface StableDisk {
  peekStable(sector: number, target: Uint32Array, at: number): void;
  isUnreadable(sector: number): boolean;
}

/** Lets a canary plant its bug in these objects too. */
export interface RecoveryPatch {
  journal?(journal: Journal): void;
  ownLog?(ownLog: OwnLog): void;
}

export interface Restarted {
  /** Why the replica would refuse to start. The other fields mean nothing then. */
  refusal: string | null;
  view: number;
  logView: number;
  checkpointOp: number;
  /** It lacks blocks of its checkpoint. */
  syncing: boolean;
  /** It replaces a lost file, and has no vote yet. */
  replacing: boolean;
  headUncertain: boolean;
  /** The headers in its superblock, highest op first. */
  recorded: Uint32Array;
  /** What its `join_view` would say; null if it could not vote. */
  end: LogEnd | null;
  /** By op: the checksums of the prepares that it could serve. */
  readonly prepares: Map<number, number>;
  /** Ops of its log that it may have acknowledged and lost. */
  readonly faulty: number[];
}

/** Damage that the recovery meets on top of the disk's own. */
export interface ImaginedDamage {
  /** File offsets of bytes that read wrong. */
  readonly garbled?: readonly number[];
  /** By sector: the content that a lost write has left there. */
  readonly stale?: ReadonlyMap<number, Uint32Array>;
}

/** Both copies of an op go bad: its prepare, and its redundant header. For even ops, so does that whole sector. */
export function bothCopies(layout: DataFileLayout, op: number): ImaginedDamage {
  const slot = op % layout.slotCount;
  const garbled = [layout.prepareAt(slot)];
  for (let index = 0; index < headersPerSector; index += 1) {
    const isHit = op % 2 === 0 || index === slot % headersPerSector;
    if (isHit) garbled.push(layout.headerSectorAt(slot) + index * headerSize);
  }
  return { garbled };
}

/** The next write to this op's slot is lost, so the slot keeps the prepare that it has now. */
export function lostWrite(disk: StableDisk, layout: DataFileLayout, op: number): ImaginedDamage {
  const first = layout.prepareAt(op % layout.slotCount) / sectorSize;
  const stale = new Map<number, Uint32Array>();
  let size = sectorSize;
  for (let index = 0; index * sectorSize < size; index += 1) {
    const words = new Uint32Array(sectorWords);
    disk.peekStable(first + index, words, 0);
    stale.set(first + index, words);
    if (index === 0) size = Math.min(headerMessageSize(words, 0), prepareSlotSize);
  }
  return { stale };
}

export function restartNow(
  disk: StableDisk,
  patch: RecoveryPatch = {},
  damage: ImaginedDamage = {},
): Restarted {
  const io = new OverlayIo(disk, damage);
  // Both give the same checksums, and one is much faster.
  const implementation = checksumImplementation();
  useChecksumImplementation("native");
  try {
    return uncounted(() => restart(io, patch));
  } finally {
    useChecksumImplementation(implementation);
    io.release();
  }
}

function restart(io: OverlayIo, patch: RecoveryPatch): Restarted {
  const result = notStarted();
  const onFatal = (text: string): void => {
    result.refusal = text;
  };
  const superblock = new Superblock({ io, file: 0, release: ownRelease, onFatal });
  superblock.open((error) => {
    if (error !== null) onFatal(error.message);
  });
  io.drain();
  if (result.refusal !== null) return result;
  const { checkpointOp, checkpointHeader, commitMax, formatOptions } = superblock;
  result.checkpointOp = checkpointOp;
  const single = formatOptions.replicaCount === 1;
  const journal = new Journal({ io, file: 0, layout: new DataFileLayout(formatOptions), onFatal });
  patch.journal?.(journal);
  const start = { checkpointOp, checkpointHeader, checkpointHeaderAt: 0, commitMax, single };
  journal.open({ ...start, log: superblock }, (recovery) => {
    if (recovery.fatal !== null) onFatal(recovery.fatal);
    else if (!single) join(result, superblock, journal, recovery, patch);
  });
  io.drain();
  return result;
}

function join(
  result: Restarted,
  superblock: Superblock,
  journal: Journal,
  recovery: Recovery,
  patch: RecoveryPatch,
): void {
  const { checkpointOp, formatOptions } = superblock;
  const head = layViewOver(journal, superblock);
  result.view = superblock.view;
  result.logView = superblock.logView;
  result.syncing = superblock.syncing;
  result.replacing = superblock.recovering;
  result.headUncertain = recovery.headUncertain;
  result.recorded = superblock.viewHeaders;
  for (let op = Math.max(1, checkpointOp - journal.slotCount); op <= head; op += 1) {
    if (journal.hasPrepare(op)) {
      result.prepares.set(op, checksumNumber(journal.headers, journal.headerAt(op)));
    } else if (journal.isFaulty(op)) result.faulty.push(op);
  }
  if (result.replacing || result.headUncertain) return;
  const identity = { ...formatOptions, memberCount: formatOptions.replicaCount };
  const state = new ReplicaState(identity, journal, superblock);
  state.restore(checkpointOp, superblock.checkpointHeader, head, recovery.commitKnown);
  const ownLog = new OwnLog(state);
  patch.ownLog?.(ownLog);
  result.end = new LogEnd();
  ownLog.describe(result.end);
}

export function notStarted(): Restarted {
  return {
    refusal: null,
    view: 0,
    logView: 0,
    checkpointOp: 0,
    syncing: false,
    replacing: false,
    headUncertain: false,
    recorded: new Uint32Array(0),
    end: null,
    prepares: new Map(),
    faulty: [],
  };
}

const memory = new SharedMemory();

/** Carries out each operation at once, and completes it in `drain`. */
class OverlayIo extends SubmittedFileIo {
  readonly sizeBytes = Number.MAX_SAFE_INTEGER;
  private readonly written: Map<number, Uint32Array>;
  private readonly garbled: readonly number[];
  private readonly completions: Completion[] = [];
  private readonly buffers: IoBuffer[] = [];

  constructor(
    private readonly disk: StableDisk,
    { garbled = [], stale }: ImaginedDamage,
  ) {
    super();
    this.written = new Map(stale);
    this.garbled = garbled;
  }

  allocate(sizeBytes: number): IoBuffer {
    // Recovery only reads into the largest buffers, and zeroing them would cost more than all the rest.
    const buffer = memory.take(sizeBytes, sizeBytes < prepareSlotSize);
    this.buffers.push(buffer);
    return buffer;
  }

  protected submit(
    kind: number,
    completion: Completion,
    buffer: IoBuffer | null,
    bufferAt: number,
    length: number,
    fileAt: number,
  ): void {
    completion.result = length;
    for (let offset = 0; offset < length; offset += sectorSize) {
      const sector = (fileAt + offset) / sectorSize;
      const at = (bufferAt + offset) / 4;
      if (kind === FileOperation.write) {
        this.written.set(sector, buffer!.words.slice(at, at + sectorWords));
      } else if (!this.readSector(sector, buffer!, at)) completion.result = Errno.io;
    }
    this.completions.push(completion);
  }

  private readSector(sector: number, { bytes, words }: IoBuffer, at: number): boolean {
    const written = this.written.get(sector);
    if (written !== undefined) {
      words.set(written, at);
      return true;
    }
    if (this.disk.isUnreadable(sector)) return false;
    this.disk.peekStable(sector, words, at);
    for (const fileAt of this.garbled) {
      if (Math.floor(fileAt / sectorSize) === sector) bytes[4 * at + (fileAt % sectorSize)]! ^= 1;
    }
    return true;
  }

  drain(): void {
    // The list grows meanwhile.
    for (const completion of this.completions) {
      completion.busy = false;
      completion.onDone(completion);
    }
    this.completions.length = 0;
  }

  release(): void {
    memory.give(this.buffers);
  }
}
