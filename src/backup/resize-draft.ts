/**
 * Turns a copy of a data file into a file of a cluster of another size:
 *
 *   cut the log at its end ▶ fill a short log with pulses ▶ change the replica count ▶ begin a new history
 *
 * Only op 0, the root of the hash chain, depends on the replica count. An empty file of the new cluster, from `recover`
 * or for a standby, has another root, and so has a backup's base at checkpoint 0. Neither could follow this log from
 * its beginning. So the log is made longer than a journal, and they all begin at a later checkpoint.
 *
 * Invariants:
 * - No op changes. The pulses follow the last op by microseconds each, and expire only holds that are due by then.
 * - The files always get a history: the count alone does not tell a cluster from an earlier one of that size.
 * - All sessions end, because their clients have the old address list.
 */
import { ownPrepareSizeMax, writeOwnPrepare } from "../consensus/log/own-prepares.ts";
import { assert } from "../core/assert.ts";
import { levelLatest } from "../core/format-level.ts";
import { headerSize, headerWords, messageSizeMax } from "../core/limits.ts";
import { u64WriteNumber } from "../core/u128.ts";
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
import { historyFileVersion } from "../wal/history.ts";
import { superblockLayout } from "../wal/superblock-layout.ts";
import { frame, prepareHeader } from "../wire/header.ts";
import { prepareLevel } from "../wire/upgrade.ts";
import type { Draft, Host } from "./host.ts";
import { OfflineFile } from "./offline-file.ts";
import { readU64 } from "./prepares.ts";
import { Replay } from "./replay.ts";

const { word } = superblockLayout;

interface ResizeOptions {
  /** For messages. */
  readonly path: string;
  /** The last op to keep. */
  readonly op: number;
  readonly replica: number;
  readonly replicaCount: number;
  /** The other replicas get copies of this file, so its history can be random. */
  readonly isForAll: boolean;
}

/** The draft is durable afterwards. @throws {BackupError | DataFileError} */
export async function resizeDraft(host: Host, draft: Draft, options: ResizeOptions): Promise<void> {
  const { path, op, replica, replicaCount, isForAll } = options;
  const quick = new OfflineFile(path, draft.quickIo, draft.file);
  const fileId = draft.drawFileId();
  await quick.adopt(op, { replica: 0, fileId, keepsHistory: true });
  const { slotCount } = (await quick.openSuperblock()).formatOptions;
  const end = Math.max(op, slotCount + 1);
  if (end > op) await padLog(host, draft, quick, end);
  await quick.rewrite((words) => {
    // By default, `format` pins a single server to the latest level, and leaves a cluster free to raise its own.
    const leavesSingle = words[word.replicaCount] === 1 && replicaCount > 1;
    if (leavesSingle && words[word.levelMax] === levelLatest.number) words[word.levelMax] = 0;
    words[word.replicaCount] = replicaCount;
    words[word.formatVersion] = Math.max(words[word.formatVersion]!, historyFileVersion);
    // The recorded end of the log would cut the pulses off.
    words[word.viewHeaderCount] = 0;
    u64WriteNumber(words, word.commitMax, end);
  });
  const nonce = isForAll ? host.randomWords(4) : Uint32Array.of(replicaCount);
  const durable = new OfflineFile(path, draft.io, draft.file);
  await durable.adopt(end, { replica, fileId, nonce, endsSessions: true });
}

/** Executes the journal and then pulses up to op `end`, which makes the checkpoints that those must name. */
async function padLog(host: Host, draft: Draft, file: OfflineFile, end: number): Promise<void> {
  const open = () => file.wait<OpenCopy>((done) => openCopy(file, file.fail, done));
  const copy = await open();
  const { superblock } = copy;
  const buffer = file.io.allocate(messageSizeMax);
  const head = superblock.checkpointHeader.slice();
  const pulses: Memory[] = [];
  const replay = new Replay(host, draft, superblock, file);
  await replay.open();
  for (let op = superblock.checkpointOp + 1; op <= end; op += 1) {
    if (op > copy.log.op) pulses.push(pulseAfter(head, replay.nextCheckpointId()));
    const prepare = pulses.at(-1) ?? (await readPrepare(file, copy, op, buffer));
    await replay.execute(prepare);
    head.set(prepare.words.subarray(0, headerWords));
  }
  await replay.finish();
  assert(superblock.checkpointOp > 0, "a journal is longer than two checkpoint intervals");
  const { journal } = await open();
  for (const pulse of pulses) {
    if (headerOp(pulse.words, 0) <= superblock.checkpointOp) continue;
    buffer.bytes.set(pulse.bytes);
    await file.wait<void>((done) => journal.writePrepare(buffer, done));
  }
  await file.wait<void>((done) => journal.flush(done));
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
    file.io.read(read, file.file, buffer, 0, sectorCeil(size), layout.prepareAt(layout.slotOf(op)));
  });
}

function pulseAfter(head: Uint32Array, checkpointId: Uint32Array): Memory {
  const time = readU64(head, prepareHeader.word.timestamp) + BigInt(1 + pulseExpiryMax);
  const pulse = scratchMemory(ownPrepareSizeMax);
  const fields = {
    cluster: head.subarray(frame.word.cluster),
    view: headerView(head, 0),
    replica: 0,
    op: headerOp(head, 0) + 1,
    commit: headerOp(head, 0),
    level: prepareLevel(head, 0),
    timestamp: new Uint32Array(BigUint64Array.of(time).buffer),
    parent: head,
    checkpointId,
  };
  writeOwnPrepare(pulse, fields, null);
  return { bytes: pulse.bytes.subarray(0, headerSize), words: pulse.words };
}
