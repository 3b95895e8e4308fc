/**
 * Makes the disk agree with what recovery concluded, before the replica serves. It syncs what was read, and then
 * rewrites header sectors and clears prepare slots, each write durable before the next.
 *
 * What was read need not be durable: a process that was killed between a write and its sync leaves
 * it in the page cache, or in the disk's. The replica is about to acknowledge those prepares, so a
 * power cut must not take them back; and a header must not outlive its prepare.
 *
 * The order matters for a crash in between, after which the next recovery must reach the same result:
 * - A cluster of one writes headers first. Were a dead prepare cleared before its header, a live header without its
 *   prepare would remain, and the next recovery would take it for a lost prepare.
 * - A cluster member clears its torn prepares first. Their headers are the proof that they were never acknowledged, and
 *   a torn write of the header sector would destroy that.
 */

import { sectorSize } from "../core/limits.ts";
import { Completion } from "../io/io.ts";
import { writeFailureText } from "../io/write-failure.ts";
import { writeReservedHeader } from "./headers.ts";
import type { JournalFile } from "./journal-recovery.ts";
import type { Recovery } from "./journal-scan.ts";

interface RestoreTarget extends JournalFile {
  readonly onFatal: (text: string) => void;
}

/** Calls back once everything is durable, never from inside. */
export function applyRecovery(target: RestoreTarget, recovery: Recovery, onDone: () => void): void {
  const { io, file, layout } = target;
  const cleared = io.allocate(sectorSize);
  const headers: (() => void)[] = [];
  for (let sector = 0; sector < recovery.sectorsToWrite.length; sector += 1) {
    if (recovery.sectorsToWrite[sector] === 0) continue;
    const at = sector * sectorSize;
    const fileAt = layout.headerRingAt + at;
    headers.push(() => io.write(completion, file, recovery.ring, at, sectorSize, fileAt, true));
  }
  const slots = recovery.slotsToClear.map((slot) => () => {
    writeReservedHeader(cleared, 0, layout.options.cluster, slot);
    io.write(completion, file, cleared, 0, sectorSize, layout.prepareAt(slot), true);
  });
  const single = layout.options.replicaCount === 1;
  const steps = single ? [...headers, ...slots, onDone] : [...slots, ...headers, onDone];
  const completion: Completion = new Completion(() => {
    if (completion.result >= 0) steps.shift()!();
    else target.onFatal(writeFailureText("cannot restore the journal", completion.result));
  });
  io.sync(completion, file);
}
