/**
 * Derives the log from a scan of the journal's two rings. A pure function: `journal-recovery.ts` fills the scan through
 * the I/O seam, and `inspect.ts` from an offline file.
 *
 * A cluster of one. Prepares are pipelined, so a crash can tear prepare k while k + 1 … k + 7 reach the disk. The log
 * is the longest chain of good prepares above the checkpoint. Ops are acknowledged in order, so prepares beyond its end
 * were never acknowledged. They are dead, and are overwritten before the replica serves so that no later recovery finds
 * them. That holds unless
 *   - a live header without its prepare exists (the prepare was durable once and is gone), or
 *   - some prepare or header says (by its `commit`) that the missing op was committed, or
 *   - the chain breaks between good prepares of one incarnation, or
 *   - more prepares in a row are damaged than a crash can have caught in flight.
 * Then the disk has lost an op that may have been acknowledged, and the replica refuses to start. Each start raises the
 * view, which distinguishes incarnations.
 *
 * Several replicas. Gaps are normal and are repaired from peers, so the result only says, for each op, whether it is
 * here, was never acknowledged, or may have been acknowledged and lost (*faulty*). The second needs proof from the slot
 * itself (slot-state.ts). An op's distance from the head proves nothing, and neither does the look of the damage.
 *
 * The superblock's record of the log tells which headers and prepares a view change has truncated. Those neither count
 * towards the head nor say anything about their successors in the slot. If a slot with two bad copies lies above the
 * head, the head is *uncertain*: the replica must not vote until it has learned the log from a primary.
 *
 * `journal-restore.ts` writes the result to disk so that a crash at any point leads to the same result. Evidence (bad
 * headers of faulty slots, live headers of lost prepares) stays in place.
 */
import { assert } from "../core/assert.ts";
import { headerSize, headerWords, pipelinePrepareMax } from "../core/limits.ts";
import type { IoBuffer } from "../io/io.ts";
import { type DataFileLayout, headersPerSector } from "./data-file.ts";
import {
  chainConnects,
  checkSlotHeader,
  copyHeader,
  Fault,
  faultText,
  headerCommit,
  headerOp,
  headerView,
  isReserved,
  type Memory,
  sameHeader,
  scratchMemory,
  writeReservedHeader,
} from "./headers.ts";
import { isCutOff, type RecordedLog } from "./recorded-log.ts";
import { Agreement, Decision, decideSlot, SlotContent } from "./slot-state.ts";

/** Where the log begins, as the superblock says. */
export interface JournalStart {
  readonly checkpointOp: number;
  /** Header of the checkpoint's last prepare, the start of the chain. */
  readonly checkpointHeader: Uint32Array;
  readonly checkpointHeaderAt: number;
  /** An op that is known to be committed (0 if none). */
  readonly commitMax: number;
  /** A cluster of one. */
  readonly single: boolean;
  /** Several replicas: identifies the ops that view changes have truncated. Without it every header counts. */
  readonly log?: RecordedLog;
}

export class JournalScan {
  /** The header ring as read; zeros where a sector could not be read. */
  readonly ring: IoBuffer;
  readonly ringFaults: Uint8Array;
  /** The first header of each prepare slot as read. */
  readonly prepares: Memory;
  readonly prepareFaults: Uint8Array;

  constructor(
    readonly layout: DataFileLayout,
    ring: IoBuffer,
  ) {
    assert(ring.sizeBytes >= layout.headerRingSize, "the ring fits its buffer");
    this.ring = ring;
    this.ringFaults = new Uint8Array(layout.slotCount);
    this.prepares = scratchMemory(layout.slotCount * headerSize);
    this.prepareFaults = new Uint8Array(layout.slotCount);
  }

  /** Checks the header of `slot` in the ring. */
  checkRing(slot: number): void {
    if (this.ringFaults[slot] === Fault.unreadable) return;
    this.ringFaults[slot] = this.checkHeader(this.ring, slot);
  }

  /** Checks the header of the prepare in `slot`. The code that reads the body checks the body. */
  checkPrepareHeader(slot: number): void {
    if (this.prepareFaults[slot] === Fault.unreadable) return;
    this.prepareFaults[slot] = this.checkHeader(this.prepares, slot);
  }

  private checkHeader(memory: Memory, slot: number): Fault {
    const { cluster } = this.layout.options;
    return checkSlotHeader(memory, slot * headerSize, cluster, slot, this.layout.slotCount);
  }

  contentOf(memory: Memory, faults: Uint8Array, slot: number, checkpointOp: number): SlotContent {
    if (faults[slot] !== Fault.none) return SlotContent.bad;
    if (isReserved(memory.bytes, slot * headerSize)) return SlotContent.reserved;
    const op = headerOp(memory.words, slot * headerWords);
    if (op <= checkpointOp) return SlotContent.expired;
    return op <= checkpointOp + this.layout.slotCount ? SlotContent.live : SlotContent.beyond;
  }
}

export interface Recovery {
  readonly checkpointOp: number;
  /** Says what was lost and where. If set, nothing may be written and the replica must not start. */
  fatal: string | null;
  /** The last op of the log. In a cluster, it may be known only from the superblock's record. */
  opHead: number;
  /** Only in a cluster: a damaged slot may hide an op above `opHead`. */
  headUncertain: boolean;
  /** Only in a cluster of one: a sentence that says why the log may have gone on after `opHead`, or null. */
  doubt: string | null;
  /** Highest op that prepares, headers or superblock say was committed. */
  commitKnown: number;
  /** Decision per slot. */
  readonly decisions: Uint8Array;
  /** Table for the journal: op per slot (−1: none), its header, and the op that was lost (−1). */
  readonly ops: Float64Array;
  readonly headers: Uint32Array;
  readonly faultyOps: Float64Array;
  /** The header ring as it should be; sectors marked differ from the disk. */
  readonly ring: IoBuffer;
  readonly sectorsToWrite: Uint8Array;
  /** Slots whose prepare is overwritten before serving: dead, torn, or beyond. */
  readonly slotsToClear: number[];
  /** The findings, one sentence each, for the log. */
  readonly notes: string[];
}

const noOp = -1;

/** In a cluster, findings beyond this many are only counted. No crash tears more prepares. */
const notesMax = 2 * pipelinePrepareMax;

/** Derives the recovery from a complete scan. The scan's ring buffer becomes the recovery's `ring`. */
export function concludeRecovery(scan: JournalScan, start: JournalStart): Recovery {
  return new Conclusion(scan, start).conclude();
}

class Conclusion {
  private readonly layout: DataFileLayout;
  private readonly slotCount: number;
  private readonly result: Recovery;

  constructor(
    private readonly scan: JournalScan,
    private readonly start: JournalStart,
  ) {
    const { layout } = scan;
    const { slotCount } = layout;
    this.layout = layout;
    this.slotCount = slotCount;
    this.result = {
      checkpointOp: start.checkpointOp,
      fatal: null,
      opHead: start.checkpointOp,
      headUncertain: false,
      doubt: null,
      commitKnown: Math.max(start.commitMax, start.checkpointOp),
      decisions: new Uint8Array(slotCount),
      ops: new Float64Array(slotCount).fill(noOp),
      headers: new Uint32Array(slotCount * headerWords),
      faultyOps: new Float64Array(slotCount).fill(noOp),
      ring: scan.ring,
      sectorsToWrite: new Uint8Array(slotCount / headersPerSector),
      slotsToClear: [],
      notes: [],
    };
  }

  conclude(): Recovery {
    this.decideSlots();
    if (this.start.single) {
      this.walkChain();
      this.findForeignSlot();
    } else {
      this.findHead();
    }
    if (this.result.fatal === null) {
      for (let slot = 0; slot < this.slotCount; slot += 1) this.settle(slot);
    }
    const { notes } = this.result;
    if (!this.start.single && notes.length > notesMax) {
      notes.push(`and ${notes.splice(notesMax).length} more journal slots are damaged`);
    }
    return this.result;
  }

  /** The one op above the checkpoint that belongs to a slot. */
  private liveOp(slot: number): number {
    const first = this.start.checkpointOp + 1;
    const distance = (slot - (first % this.slotCount) + this.slotCount) % this.slotCount;
    return first + distance;
  }

  private decideSlots(): void {
    const { scan, start, result } = this;
    for (let slot = 0; slot < this.slotCount; slot += 1) {
      const at = slot * headerWords;
      let header = scan.contentOf(scan.ring, scan.ringFaults, slot, start.checkpointOp);
      const prepare = scan.contentOf(scan.prepares, scan.prepareFaults, slot, start.checkpointOp);
      let agreement: Agreement = Agreement.none;
      if (header === SlotContent.live && prepare === SlotContent.live) {
        agreement = this.compareCopies(at);
      }
      if (header === SlotContent.live) this.learnCommit(scan.ring.words, at);
      // The header of a truncated op proves nothing about what has overwritten that op since.
      const alone = header === SlotContent.live && agreement !== Agreement.identical;
      if (alone && this.isCutOff(scan.ring.words, at)) {
        this.imageReserved(slot);
        header = SlotContent.reserved;
        agreement = Agreement.none;
      }
      result.decisions[slot] = decideSlot(header, prepare, agreement, start.single);
      if (prepare === SlotContent.live) this.learnCommit(scan.prepares.words, at);
    }
  }

  /** For a slot whose copies are both live. */
  private compareCopies(at: number): Agreement {
    const ring = this.scan.ring.words;
    const prepares = this.scan.prepares.words;
    assert(headerOp(ring, at) === headerOp(prepares, at), "one live op per slot");
    if (sameHeader(ring, at, prepares, at)) return Agreement.identical;
    // In a cluster, the views do not tell which was written later: a new view may bring back an op of an old one. But
    // nothing has replaced an op of the log view, also where the record is silent.
    const replaced = this.start.single
      ? headerView(prepares, at) <= headerView(ring, at)
      : this.isCutOff(prepares, at) || headerView(ring, at) === this.start.log?.logView;
    return replaced ? Agreement.prepareOlder : Agreement.prepareNewer;
  }

  /** Several replicas: whether a view change has truncated the op whose header is at words[at]. */
  private isCutOff(words: Uint32Array, at: number): boolean {
    const { log, single } = this.start;
    return !single && log !== undefined && isCutOff(log, words, at);
  }

  private learnCommit(words: Uint32Array, at: number): void {
    this.result.commitKnown = Math.max(this.result.commitKnown, headerCommit(words, at));
  }

  /** A cluster of one: the log is the chain from the checkpoint. */
  private walkChain(): void {
    const { scan, start, result } = this;
    this.findFatalSlot();
    let previous = start.checkpointHeader;
    let previousAt = start.checkpointHeaderAt;
    assert(headerOp(previous, previousAt) === start.checkpointOp, "the chain starts there");
    const prepares = scan.prepares.words;
    for (let op = start.checkpointOp + 1; result.fatal === null; op += 1) {
      const slot = op % this.slotCount;
      const at = slot * headerWords;
      if (op > start.checkpointOp + this.slotCount) return;
      if (!isUsable(result.decisions[slot]!)) {
        if (op <= result.commitKnown) result.fatal = this.textCommittedLost(op, slot);
        else if (!this.crashExplains(op)) result.fatal = this.textTooManyDamaged(op, slot);
        else if (this.bothBad(slot)) result.doubt = this.textDoubt(op, slot);
        return;
      }
      if (!chainConnects(previous, previousAt, prepares, at)) {
        const stale = headerView(prepares, at) < headerView(previous, previousAt);
        if (!stale || op <= result.commitKnown) result.fatal = this.textChainBroken(op, slot);
        return;
      }
      result.opHead = op;
      previous = prepares;
      previousAt = at;
    }
  }

  /**
   * A cluster of one: whether a crash can explain that the log ends here, with `op` missing. At most one pipeline of
   * prepares is in flight, and the next write starts only when the first is durable. So after a crash, one of those
   * slots or the slot after them still holds its previous content.
   */
  private crashExplains(op: number): boolean {
    const last = Math.min(op + pipelinePrepareMax, this.start.checkpointOp + this.slotCount);
    if (last < op + pipelinePrepareMax) return true; // The ring ends: no write started there.
    for (let other = op; other <= last; other += 1) {
      if (this.result.decisions[other % this.slotCount] !== Decision.hole) return true;
    }
    return false;
  }

  /** The lowest op among the slots that the table calls fatal. */
  private findFatalSlot(): void {
    let fatalOp = Number.MAX_SAFE_INTEGER;
    for (let slot = 0; slot < this.slotCount; slot += 1) {
      if (this.result.decisions[slot] !== Decision.fatal) continue;
      const op = this.liveOp(slot);
      if (op >= fatalOp) continue;
      fatalOp = op;
      this.result.fatal = this.textFatal(op, slot);
    }
  }

  /**
   * A cluster of one: no torn write leaves a valid header of another cluster. Such a file was assembled from two files,
   * so the apparent end of the log may not be the real one.
   */
  private findForeignSlot(): void {
    const { scan, result } = this;
    for (let slot = 0; slot < this.slotCount && result.fatal === null; slot += 1) {
      const ringForeign = scan.ringFaults[slot] === Fault.cluster;
      if (!ringForeign && scan.prepareFaults[slot] !== Fault.cluster) continue;
      result.fatal = this.textForeign(slot, ringForeign);
    }
  }

  /** Several replicas: the head is the highest op of the log that the superblock or either ring knows. */
  private findHead(): void {
    const { result, scan } = this;
    const { log } = this.start;
    if (log !== undefined && log.viewHeaderCount > 0) {
      result.opHead = Math.max(result.opHead, headerOp(log.viewHeaders, 0));
    }
    for (let slot = 0; slot < this.slotCount; slot += 1) {
      const decision = result.decisions[slot]!;
      const counts = isUsable(decision)
        ? !this.isCutOff(scan.prepares.words, slot * headerWords)
        : decision === Decision.lost;
      if (counts) result.opHead = Math.max(result.opHead, this.liveOp(slot));
    }
    for (let slot = 0; slot < this.slotCount; slot += 1) {
      const op = this.liveOp(slot);
      if (result.decisions[slot] !== Decision.unknown || op <= result.opHead) continue;
      result.headUncertain = true;
      result.notes.push(`op ${op} may have been written and lost: ${this.placeText(slot)}`);
    }
  }

  private bothBad(slot: number): boolean {
    const { ringFaults, prepareFaults } = this.scan;
    return ringFaults[slot] !== Fault.none && prepareFaults[slot] !== Fault.none;
  }

  /** Fills the table and the image of the header ring for one slot. */
  private settle(slot: number): void {
    const { result, scan } = this;
    const at = slot * headerWords;
    const op = this.liveOp(slot);
    const aboveHead = op > result.opHead;
    const decision = result.decisions[slot]! as Decision;
    if (isUsable(decision)) {
      // In a cluster, a truncated prepare stays until it is overwritten, because a later view may bring it back.
      if (aboveHead && this.start.single) {
        result.notes.push(`discarding op ${op}, which is beyond the end of the log`);
        this.clear(slot);
        return;
      }
      this.enter(slot, op, scan.prepares.words);
      if (decision === Decision.useFixHeader) this.image(slot, scan.prepares.words);
      return;
    }
    switch (decision) {
      case Decision.old:
        this.enter(slot, headerOp(scan.prepares.words, at), scan.prepares.words);
        if (scan.ringFaults[slot] !== Fault.none) this.imageReserved(slot);
        return;
      case Decision.empty:
        if (scan.ringFaults[slot] !== Fault.none) this.imageReserved(slot);
        return;
      case Decision.lost:
        this.enter(slot, op, scan.ring.words);
        result.faultyOps[slot] = op;
        result.notes.push(`op ${op} is damaged: ${this.placeText(slot, "does not hold it")}`);
        if (this.mayBeTornRepair(slot, op)) result.slotsToClear.push(slot);
        return;
      case Decision.unknown:
        result.faultyOps[slot] = op;
        if (!aboveHead) result.notes.push(`op ${op} is damaged: ${this.placeText(slot)}`);
        return;
      case Decision.hole:
        result.notes.push(`op ${op} was torn: ${this.placeText(slot)}`);
        this.clear(slot);
        return;
      case Decision.cut:
        result.notes.push(
          `discarding an op that is too far ahead to be committed: ${this.placeText(slot)}`,
        );
        this.clear(slot);
        return;
      default:
        assert(false, "fatal slots end recovery before");
    }
  }

  /**
   * A header of an earlier view in a committed op's slot may be a truncated one, whose replacement a power cut tore. If
   * that prepare stayed bad, a second cut could tear the header and leave two bad copies. Clearing it is safe: a
   * committed op is never nacked.
   */
  private mayBeTornRepair(slot: number, op: number): boolean {
    const { log } = this.start;
    if (log === undefined || log.viewHeaderCount === 0) return false;
    if (headerView(this.scan.ring.words, slot * headerWords) === log.logView) return false;
    const fault = this.scan.prepareFaults[slot];
    if (fault !== Fault.headerChecksum && fault !== Fault.bodyChecksum) return false;
    return op <= Math.min(log.commitMax, headerOp(log.viewHeaders, 0));
  }

  private enter(slot: number, op: number, words: Uint32Array): void {
    const at = slot * headerWords;
    copyHeader(this.result.headers, at, words, at);
    this.result.ops[slot] = op;
  }

  private image(slot: number, words: Uint32Array): void {
    const at = slot * headerWords;
    copyHeader(this.scan.ring.words, at, words, at);
    this.result.sectorsToWrite[Math.floor(slot / headersPerSector)] = 1;
  }

  private imageReserved(slot: number): void {
    const { cluster } = this.layout.options;
    writeReservedHeader(this.scan.ring, slot * headerSize, cluster, slot);
    this.result.sectorsToWrite[Math.floor(slot / headersPerSector)] = 1;
  }

  private clear(slot: number): void {
    this.imageReserved(slot);
    this.result.slotsToClear.push(slot);
  }

  /** @param ifIntact - What to say of a slot whose content is valid. */
  private placeText(slot: number, ifIntact = faultText(Fault.none)): string {
    const { layout, scan } = this;
    const name = layout.describeOffset(layout.prepareAt(slot));
    const fault = scan.prepareFaults[slot]! as Fault;
    return `${name} ${fault === Fault.none ? ifIntact : faultText(fault)}`;
  }

  private textFatal(op: number, slot: number): string {
    const { layout, scan, start } = this;
    const at = slot * headerWords;
    const ringLive = scan.ringFaults[slot] === Fault.none && headerOp(scan.ring.words, at) === op;
    if (ringLive) {
      const fault = scan.prepareFaults[slot]! as Fault;
      const what = fault === Fault.none ? "holds another prepare" : faultText(fault);
      const place = layout.describeOffset(layout.prepareAt(slot));
      return `Op ${op} is lost: ${place} ${what}, and its redundant header proves that it was written.${advice}`;
    }
    const name = layout.describeOffset(layout.prepareAt(slot));
    return (
      `${name} holds an op too far ahead of checkpoint ${start.checkpointOp}: the ` +
      `superblock is older than the journal.${advice}`
    );
  }

  private textCommittedLost(op: number, slot: number): string {
    const { layout, scan, result } = this;
    const fault = scan.prepareFaults[slot]! as Fault;
    const what = fault === Fault.none ? "does not hold it" : faultText(fault);
    const place = layout.describeOffset(layout.prepareAt(slot));
    return `Op ${op} is lost: ${place} ${what}, and the log says that ops up to ${result.commitKnown} were committed.${advice}`;
  }

  private textTooManyDamaged(op: number, slot: number): string {
    const { layout, scan } = this;
    const place = layout.describeOffset(layout.prepareAt(slot));
    const what = faultText(scan.prepareFaults[slot]! as Fault);
    return (
      `Op ${op} may be lost: ${place} ${what}, and the ${pipelinePrepareMax} slots after it ` +
      `are damaged too, which a power cut cannot explain.${advice}`
    );
  }

  private textDoubt(op: number, slot: number): string {
    return (
      `op ${op} may have been acknowledged and lost: ${this.placeText(slot)}, and its redundant header is ` +
      "damaged too; unless the power failed during a write, check the disk and your last writes"
    );
  }

  private textForeign(slot: number, inRing: boolean): string {
    const { layout } = this;
    const at = inRing ? layout.headerRingAt + slot * headerSize : layout.prepareAt(slot);
    return `${layout.describeOffset(at)} belongs to a different cluster than the superblock.${advice}`;
  }

  private textChainBroken(op: number, slot: number): string {
    const { layout } = this;
    const place = layout.describeOffset(layout.prepareAt(slot));
    return `The log is broken between op ${op - 1} and op ${op}: ${place} has a different parent.${advice}`;
  }
}

const advice = " A cluster of one cannot repair its journal: restore the data file from a copy.";

function isUsable(decision: number): boolean {
  return decision === Decision.use || decision === Decision.useFixHeader;
}
