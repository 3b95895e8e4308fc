/**
 * Carries a ledger into a file with another cluster id, journal or number of sessions. Prepares name their cluster and
 * its checkpoints, and the zones have other sizes, so only the state comes along:
 *
 *   scratch copy:  its whole log has executed ▶ one more checkpoint, with an empty table of sessions
 *   new file:      format ▶ that checkpoint's blocks (move-checkpoint.ts) ▶ superblock
 *
 * Invariants:
 * - Op numbers, views and timestamps never go back. The format level and the edition of the feed stay.
 * - The new file has an empty journal and the old history. It may serve only after resize-draft.ts has completed it.
 */
import { TrailerIndex } from "../consensus/checkpointer.ts";
import { ClientSessions } from "../consensus/clients/client-sessions.ts";
import { replySlotSize } from "../core/limits.ts";
import { u64WriteNumber } from "../core/u128.ts";
import { encodeRoot } from "../storage/checkpoint/root.ts";
import type { Trailer } from "../storage/options.ts";
import { DataFileLayout, type FormatOptions } from "../wal/data-file.ts";
import { copyHeader, headerOp, scratchMemory } from "../wal/headers.ts";
import { writeHistory } from "../wal/history.ts";
import { checkpointLayout, superblockLayout, writeLevelMax } from "../wal/superblock-layout.ts";
import type { Draft, Host } from "./host.ts";
import { moveCheckpoint } from "./move-checkpoint.ts";
import { OfflineFile } from "./offline-file.ts";
import { pulseAfter, replayJournal } from "./pad-log.ts";
import type { OnProgress } from "./plan.ts";
import type { Replay } from "./replay.ts";

const { word } = superblockLayout;

export type NewFormat = Pick<
  FormatOptions,
  "barOps" | "checkpointInterval" | "clientsMax" | "cluster" | "slotCount"
>;

interface ReformatOptions {
  /** Of the new file. */
  readonly path: string;
  readonly format: NewFormat;
  readonly onProgress: OnProgress;
}

/**
 * @param scratch - Has been adopted, and is useless afterwards.
 * @param complete - Gets the new file and the op of its checkpoint. The file appears at its path after that.
 * @throws {BackupError | DataFileError}
 */
export async function reformat(
  host: Host,
  scratch: Draft,
  { path, format, onProgress }: ReformatOptions,
  complete: (draft: Draft, op: number) => Promise<void>,
): Promise<void> {
  const source = new OfflineFile(path, scratch.quickIo, scratch.file);
  const { replay, head } = await replayJournal(host, scratch, source, onProgress);
  await writeLastCheckpoint(replay, headerOp(head, 0) + 1, format.clientsMax);
  const { superblock, storage } = replay.parts;
  const { freeSet } = storage.grid;
  const from = new DataFileLayout(superblock.formatOptions);
  const to = new DataFileLayout({ ...superblock.formatOptions, ...format });
  const request = { path, format: to.options, sizeBytes: to.fileSize(freeSet.high), keeps: true };
  await host.withDraft(request, async (target) => {
    const file = new OfflineFile(path, target.quickIo, target.file);
    await file.format(to.options, onProgress);
    const { state } = storage;
    const blocks = freeSet.acquiredCount - freeSet.releasedCount;
    await moveCheckpoint({ state, blocks, source, from, target, to, onProgress });
    await file.rewrite((words) => {
      const checkpoint = words.subarray(word.checkpoint);
      const at = checkpointLayout.word;
      const last = { cluster: format.cluster, op: state.op };
      copyHeader(checkpoint, at.prepareHeader, pulseAfter(head, new Uint32Array(4), last).words, 0);
      // The next ops name these two. No replica has had those checkpoints, so any ids will do.
      checkpoint.set(host.randomWords(4), at.parentId);
      checkpoint.set(host.randomWords(4), at.grandparentId);
      u64WriteNumber(checkpoint, at.op, state.op);
      encodeRoot(state, checkpoint, at.storageRoot);
      u64WriteNumber(words, word.commitMax, state.op);
      words[word.view] = superblock.view;
      words[word.logView] = superblock.logView;
      words[word.formatVersion] = superblock.fileVersion;
      writeLevelMax(words, superblock.levelMax);
      writeHistory(words, word.history, superblock.history);
    });
    await complete(target, state.op);
  });
}

/** Ends the replay with an op that executes nothing, and writes its checkpoint to the grid alone. */
async function writeLastCheckpoint(replay: Replay, op: number, clientsMax: number): Promise<void> {
  const { steps } = replay;
  const { storage, stateMachine, checkpointer } = replay.parts;
  checkpointer.hurry();
  await replay.untilCheckpointed();
  await steps.waitUnless((done) => storage.compact(op, done));
  const ledger = new Uint32Array(stateMachine.snapshotWords);
  stateMachine.snapshot(ledger, 0);
  const sessions = noSessions(clientsMax);
  const trailers: Trailer[] = [];
  trailers[TrailerIndex.ledger] = { words: ledger, length: ledger.byteLength };
  trailers[TrailerIndex.sessions] = { words: sessions, length: sessions.byteLength };
  storage.freeze(op, trailers);
  await steps.wait<void>((done) => storage.checkpointWrite(done));
  await replay.finish();
}

function noSessions(clientsMax: number): Uint32Array {
  // Nothing touches the replies, so they take no memory.
  const sizeBytes = clientsMax * replySlotSize;
  const sessions = new ClientSessions(clientsMax, {
    ...scratchMemory(sizeBytes),
    sizeBytes,
    id: 0,
  });
  const words = new Uint32Array(sessions.snapshotWords);
  sessions.snapshot(words);
  return words;
}
