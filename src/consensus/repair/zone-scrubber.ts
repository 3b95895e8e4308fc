/**
 * Scrubs the fixed zones of the data file, one read at a time, and has damage repaired. scrub-schedule.ts sets the pace.
 *
 *   Zone                               Repaired from
 *   superblock copies, header sectors  memory
 *   prepares above the checkpoint      memory, or else peers (log-repair.ts)
 *   stored replies                     memory
 *
 * A cluster of one has no other copy of a prepare, and cannot start with a damaged one. Nor can it if the damage reaches
 * the slots after the head, which no pass reads. So it fills the whole ring with pulses, up to a checkpoint.
 *
 * Invariants:
 * - A place is judged only if no write to it was due from the start of the read to its end. Otherwise the pass leaves it
 *   out, like everything else that is written meanwhile.
 * - A damaged prepare becomes faulty, as after any other read. It keeps its header, and is never nacked.
 */
import { assert } from "../../core/assert.ts";
import type { Counters } from "../../core/counters.ts";
import { blockSize, messageSizeMax, sectorSize } from "../../core/limits.ts";
import type { LogProblem } from "../../core/log.ts";
import { Completion, type FileHandle, type FileIo, type IoBuffer } from "../../io/io.ts";
import { checkReply } from "../../wal/client-replies.ts";
import {
  type DataFileLayout,
  headersPerSector,
  sectorCeil,
  superblockCopies,
  superblockCopySize,
  superblockCopySpacing,
} from "../../wal/data-file.ts";
import { Fault, headerMessageSize } from "../../wal/headers.ts";
import type { Journal } from "../../wal/journal.ts";
import { PrepareRead } from "../../wal/prepare-reads.ts";
import type { Superblock } from "../../wal/superblock.ts";
import type { Checkpointer } from "../checkpointer.ts";
import type { ClientSessions } from "../clients/client-sessions.ts";
import type { Replica } from "../replica.ts";
import { Status } from "../replica-state.ts";

interface ZoneScrubberOptions {
  readonly io: FileIo;
  readonly file: FileHandle;
  readonly layout: DataFileLayout;
  readonly superblock: Superblock;
  readonly journal: Journal;
  readonly sessions: ClientSessions;
  readonly checkpointer: Checkpointer;
  readonly replica: () => Replica;
  readonly counters: Counters["scrub"];
  readonly warn: LogProblem;
}

/** In the order of a pass. Headers precede prepares, so that a repaired prepare finds its sector sound. */
const Zone = { superblock: 0, headers: 1, prepares: 2, replies: 3, none: 4 } as const;

/** Most warnings. A sector that stays bad would otherwise fill the log, once per pass. */
const warningsMax = 100;

export class ZoneScrubber {
  private zone: number = Zone.none;
  /** The place that is read now or next, and the end of its zone: a copy, a sector, an op or a session's slot. */
  private place = 0;
  private end = 0;
  /** The end of the log when the pass began. */
  private headOp = 0;
  private reading = false;
  /** What `versionOf` returned when the read began. */
  private version = 0;
  /** Damaged copies of the superblock with this sequence. They are rewritten together. */
  private readonly badCopies: number[] = [];
  private badSequence = 0;
  /** In a cluster of one: the checkpoint that makes the damage harmless. */
  private mendingOp = 0;
  private warnings = 0;
  private quiescing = false;
  private onQuiet: (() => void) | null = null;
  /** Allocated by the first read, because offline tools never scrub. */
  private buffer: IoBuffer | null = null;
  private readonly completion = new Completion(() => this.onRead());

  constructor(private readonly options: ZoneScrubberOptions) {}

  get running(): boolean {
    return this.zone !== Zone.none;
  }

  /** Begins a pass. Returns what it costs at most, in blocks. */
  begin(): number {
    assert(!this.running, "one pass at a time");
    const { journal, layout } = this.options;
    this.headOp = journal.opHighest;
    this.enter(Zone.superblock);
    // The zones are small beside a grid that sets the pace, so their size is a good enough bound.
    return layout.gridAt / blockSize;
  }

  private enter(zone: number): void {
    const { journal, layout } = this.options;
    this.zone = zone;
    this.place = zone === Zone.prepares ? journal.checkpointed + 1 : 0;
    if (zone === Zone.superblock) this.end = superblockCopies;
    else if (zone === Zone.headers) this.end = layout.slotCount / headersPerSector;
    else if (zone === Zone.prepares) this.end = this.headOp + 1;
    else this.end = layout.clientsMax;
  }

  /** Starts the next read, unless one is in flight. Returns its size in blocks, rounded up. */
  read(): number {
    if (this.reading || this.quiescing) return 0;
    while (this.running) {
      if (this.place >= this.end) {
        if (this.zone === Zone.superblock) this.mendSuperblock();
        this.enter(this.zone + 1);
        continue;
      }
      this.version = this.versionOf(this.place);
      if (this.version !== -1) return Math.ceil(this.start(this.place) / blockSize);
      this.place += 1;
    }
    return 0;
  }

  /** A number that changes when the place is written. −1 while a write is due, or if nothing there is needed. */
  private versionOf(place: number): number {
    const { superblock, journal, sessions, checkpointer } = this.options;
    switch (this.zone) {
      case Zone.superblock:
        return superblock.busy ? -1 : superblock.sequence;
      case Zone.headers:
        return journal.headerSectorVersion(place);
      case Zone.prepares: {
        const { replicaCount, commitMin } = this.options.replica();
        // A cluster of one is about to execute the op, and could not do so once it is faulty.
        if (replicaCount === 1 && place > commitMin) return -1;
        // The journal itself notices a write during the read.
        return place > journal.checkpointed && journal.hasPrepare(place) ? 0 : -1;
      }
      default: {
        const held = sessions.replyStored(place) && sessions.storedReplyMatches(place);
        return held && !checkpointer.owesReply(place) ? sessions.replyOp(place) : -1;
      }
    }
  }

  /** Returns the bytes that it reads. */
  private start(place: number): number {
    const { io, journal, layout, sessions } = this.options;
    this.buffer ??= io.allocate(messageSizeMax);
    switch (this.zone) {
      case Zone.superblock:
        return this.startAt(place * superblockCopySpacing, superblockCopySize);
      case Zone.headers:
        return this.startAt(layout.headerSectorAt(place * headersPerSector), sectorSize);
      case Zone.replies:
        return this.startAt(layout.replyAt(place), sectorCeil(sessions.replySize(place)));
      default: {
        if (!journal.canRead) return 0;
        const at = journal.headerAt(place);
        this.reading = true;
        journal.readPrepare(place, journal.headers, at, this.buffer, this.onPrepareRead);
        return headerMessageSize(journal.headers, at);
      }
    }
  }

  private startAt(fileAt: number, length: number): number {
    const { io, file } = this.options;
    this.reading = true;
    io.read(this.completion, file, this.buffer!, 0, length, fileAt);
    return length;
  }

  /** Returns the place that was read, or −1 if the replica has ended. */
  private endRead(): number {
    assert(this.reading, "a read ends once");
    this.reading = false;
    if (this.quiescing || this.options.replica().status === Status.stopped) return -1;
    this.place += 1;
    return this.place - 1;
  }

  private onRead(): void {
    const place = this.endRead();
    this.onQuiet?.();
    if (place === -1 || this.versionOf(place) !== this.version) return;
    const { superblock, journal } = this.options;
    const buffer = this.completion.result >= 0 ? this.buffer : null;
    if (this.zone === Zone.superblock) {
      if (buffer !== null && superblock.isCopy(buffer, place)) return;
      if (this.badSequence !== this.version) this.badCopies.length = 0;
      this.badSequence = this.version;
      this.badCopies.push(place);
    } else if (this.zone === Zone.headers) {
      if (buffer !== null && journal.isHeaderSector(place, buffer.words)) return;
      journal.rewriteHeaderSector(place);
      const first = place * headersPerSector;
      const slots = `slots ${first} to ${first + headersPerSector - 1}`;
      this.tell("headers", `the journal's header sector of ${slots}`, "writing it again");
    } else if (buffer === null || !this.isReply(place, buffer)) {
      this.mendReply(place);
    }
  }

  private isReply(slot: number, buffer: IoBuffer): boolean {
    const { sessions, layout } = this.options;
    if (!sessions.headerMatches(slot, buffer.words)) return false;
    return checkReply(buffer, 0, layout.options.cluster) === Fault.none;
  }

  private mendSuperblock(): void {
    const { superblock } = this.options;
    const copies = this.badCopies.splice(0);
    // An update has rewritten all copies, or these have stayed bad after a write and were reported then.
    if (superblock.busy || superblock.sequence !== this.badSequence) return;
    if (copies.length <= superblockCopies - superblock.copiesGood) return;
    superblock.rewriteCopies(copies);
    for (const copy of copies)
      this.tell("superblock", `superblock copy ${copy}`, "writing it again");
  }

  private mendReply(slot: number): void {
    this.options.sessions.unsaved.push(slot);
    this.tell("replies", `client reply slot ${slot}`, "writing it again");
  }

  private readonly onPrepareRead = (result: PrepareRead): void => {
    const op = this.endRead();
    const { journal } = this.options;
    if (result !== PrepareRead.damaged || op <= journal.checkpointed) return;
    const replica = this.options.replica();
    const what = `the journal's prepare of op ${op}`;
    if (replica.replicaCount === 1) {
      const { slotCount, checkpointInterval: interval } = this.options.layout.options;
      this.mendingOp = Math.ceil((replica.op + slotCount) / interval) * interval;
      this.tell("prepares", what, "writing a checkpoint, after which a start does not need it");
      return;
    }
    const cached = replica.cache.get(op, journal.headers, journal.headerAt(op));
    const taken = cached !== null && replica.follower.onMissing(cached);
    this.tell("prepares", what, taken ? "writing it again" : "requesting it from another replica");
  };

  /** Every 10 ms. */
  tick(): void {
    const { checkpointer } = this.options;
    if (checkpointer.durableOp >= this.mendingOp) return;
    const replica = this.options.replica();
    if (!replica.pulses.allowed || replica.leaving) return;
    replica.pulses.fillTo(this.mendingOp);
    checkpointer.hurry();
  }

  private tell(zone: keyof Counters["scrub"], what: string, remedy: string): void {
    this.options.counters[zone] += 1;
    if (this.warnings === warningsMax) return;
    this.warnings += 1;
    this.options.warn(`${what} is damaged; ${remedy}`, "scrub_damage");
  }

  /** Starts no more reads, and calls `onQuiet`, possibly synchronously, once none is in flight outside the journal. */
  quiesce(onQuiet: () => void): void {
    assert(!this.quiescing, "a scrubber ends once");
    this.quiescing = true;
    if (this.completion.busy) this.onQuiet = onQuiet;
    else onQuiet();
  }
}
