/**
 * Executes the journal of a draft, and continues its log with pulses.
 *
 * Invariant: the pulses follow the last op by microseconds each, and expire only holds that are due by then.
 */
import { ownPrepareSizeMax, writeOwnPrepare } from "../consensus/log/own-prepares.ts";
import { assert } from "../core/assert.ts";
import { headerSize, headerWords, messageSizeMax } from "../core/limits.ts";
import { Completion, type IoBuffer } from "../io/io.ts";
import { pulseExpiryMax } from "../protocol/operations.ts";
import { type OpenCopy, openCopy } from "../server/adopt-copy.ts";
import { sectorCeil } from "../wal/data-file.ts";
import {
  bodyIntact,
  headerMessageSize,
  headerOp,
  headerView,
  type Memory,
  sameHeader,
  scratchMemory,
} from "../wal/headers.ts";
import { frame, prepareHeader } from "../wire/header.ts";
import { prepareLevel } from "../wire/upgrade.ts";
import type { Draft, Host } from "./host.ts";
import type { OfflineFile } from "./offline-file.ts";
import type { OnProgress } from "./plan.ts";
import { readU64 } from "./prepares.ts";
import { Replay } from "./replay.ts";

function open(file: OfflineFile): Promise<OpenCopy> {
  return file.wait((done) => openCopy(file, file.fail, done));
}

/** @returns The replay, which the caller must finish, and the header of its last op. */
export async function replayJournal(
  host: Host,
  draft: Draft,
  file: OfflineFile,
  onProgress: OnProgress,
): Promise<{ replay: Replay; head: Uint32Array }> {
  const copy = await open(file);
  const { checkpointOp, checkpointHeader } = copy.superblock;
  const buffer = file.io.allocate(messageSizeMax);
  const head = checkpointHeader.slice();
  const replay = new Replay(host, draft, copy.superblock, file);
  await replay.open();
  for (let op = checkpointOp + 1; op <= copy.log.op; op += 1) {
    onProgress("replaying", op - checkpointOp, copy.log.op - checkpointOp);
    const prepare = await readPrepare(file, copy, op, buffer);
    await replay.execute(prepare);
    head.set(prepare.words.subarray(0, headerWords));
  }
  return { replay, head };
}

/** Executes the journal and then pulses up to op `end`, which makes the checkpoints that those must name. */
export async function padLog(
  host: Host,
  draft: Draft,
  file: OfflineFile,
  end: number,
  onProgress: OnProgress,
): Promise<void> {
  const { replay, head } = await replayJournal(host, draft, file, onProgress);
  const { superblock } = replay.parts;
  const pulses: Memory[] = [];
  for (let op = headerOp(head, 0) + 1; op <= end; op += 1) {
    const pulse = pulseAfter(pulses.at(-1)?.words ?? head, replay.nextCheckpointId());
    pulses.push(pulse);
    await replay.execute(pulse);
  }
  await replay.finish();
  assert(superblock.checkpointOp > 0, "a journal is longer than two checkpoint intervals");
  const { journal } = await open(file);
  const buffer = file.io.allocate(messageSizeMax);
  for (const pulse of pulses) {
    if (headerOp(pulse.words, 0) <= superblock.checkpointOp) continue;
    buffer.bytes.set(pulse.bytes);
    await file.wait<void>((done) => journal.writePrepare(buffer, done));
  }
  await file.wait<void>((done) => journal.flush(done));
}

/**
 * Continues the replay of a single server with pulses, until a durable checkpoint covers its whole log.
 * @param head - The header of its last op.
 * @returns The op of that checkpoint.
 */
export async function padToCheckpoint(replay: Replay, head: Uint32Array): Promise<number> {
  const { checkpointer, superblock } = replay.parts;
  let last = head;
  while (headerOp(last, 0) % superblock.formatOptions.checkpointInterval !== 0) {
    const pulse = pulseAfter(last, replay.nextCheckpointId());
    await replay.execute(pulse);
    last = pulse.words;
  }
  checkpointer.hurry();
  await replay.untilCheckpointed();
  assert(superblock.checkpointOp === headerOp(last, 0), "the journal needs no op");
  return superblock.checkpointOp;
}

function readPrepare(
  file: OfflineFile,
  { journal, layout }: OpenCopy,
  op: number,
  buffer: IoBuffer,
): Promise<Memory> {
  const { bytes, words } = buffer;
  const at = journal.headerAt(op);
  const size = headerMessageSize(journal.headers, at);
  return file.wait((done) => {
    const read = new Completion(({ result }) => {
      if (result >= 0 && sameHeader(words, 0, journal.headers, at) && bodyIntact(bytes, 0, size))
        done({ bytes: bytes.subarray(0, size), words });
      else file.fail(`op ${op} cannot be read back; check its disk.`);
    });
    const fileAt = layout.wholePrepareAt(layout.slotOf(op), size);
    file.io.read(read, file.file, buffer, 0, sectorCeil(size), fileAt);
  });
}

export function pulseAfter(
  head: Uint32Array,
  checkpointId: Uint32Array,
  { cluster, op } = { cluster: head.subarray(frame.word.cluster), op: headerOp(head, 0) + 1 },
): Memory {
  const time = readU64(head, prepareHeader.word.timestamp) + BigInt(1 + pulseExpiryMax);
  const pulse = scratchMemory(ownPrepareSizeMax);
  const fields = {
    cluster,
    view: headerView(head, 0),
    replica: 0,
    op,
    commit: op - 1,
    level: prepareLevel(head, 0),
    timestamp: new Uint32Array(BigUint64Array.of(time).buffer),
    parent: head,
    checkpointId,
  };
  writeOwnPrepare(pulse, fields, null);
  return { bytes: pulse.bytes.subarray(0, headerSize), words: pulse.words };
}
