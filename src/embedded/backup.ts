/**
 * `ledger.backup(path)` and `pacioli backup --file`: a single run of the recorder, whose link is a call within the process.
 * Loaded on first use.
 */

import { once } from "node:events";
import { BackupError } from "../backup/backup-error.ts";
import { backupDefaults } from "../backup/defaults.ts";
import { durationRule, readDuration } from "../backup/duration.ts";
import { Recorder } from "../backup/recorder.ts";
import type { BackupLink } from "../backup/replicas.ts";
import { folderAt } from "../backup/system-host.ts";
import { levelFirst } from "../core/format-level.ts";
import { type Memory, scratchMemory } from "../wal/headers.ts";
import { questionSizeMax, writeBackupQuestion } from "../wire/backup-message.ts";
import type { BackupAccess } from "./engine.ts";
import { openFileEngine } from "./file-engine.ts";
import type { BackupResult } from "./ledger.ts";

/**
 * Opens a file only to back it up. No client connects and nothing is raised, so the release that wrote the file can still
 * open it, and restore the backup. A scratch copy would not do: its backup would hold ops that the file never gets.
 */
export function openForBackup(
  path: string,
  onFailure: (error: Error) => void,
): Promise<BackupAccess & { close(): Promise<void> }> {
  return new Promise((resolve, reject) => {
    const stopped = new AbortController();
    const ended = once(stopped.signal, "abort");
    let fail: (error: Error) => void = reject;
    const close = async (): Promise<void> => {
      engine.stop();
      await ended;
    };
    const options = { isVisit: true, levelMax: levelFirst.number, logsNothing: true };
    // Not every file system supports Direct I/O.
    const engine = openFileEngine(path, false, options, {
      onWarning: (text) => process.emitWarning(`${path}: ${text}`, "PacioliWarning"),
      onRefused: reject,
      onOpened: (_, cluster) => {
        fail = onFailure;
        resolve({ engine, cluster, closed: stopped.signal, close });
      },
      onStopped: (error) => {
        stopped.abort();
        if (error !== null) fail(new Error(error));
      },
    });
  });
}

/** The options that connect a recorder to a ledger in a file. */
export function recorderLink({ engine, cluster, closed }: BackupAccess): {
  cluster: bigint;
  links: BackupLink[];
} {
  const source = engine.backups()!;
  const link: BackupLink = {
    name: "the ledger",
    trouble: "the ledger does not answer",
    ask: (question) =>
      new Promise((resolve) => {
        const end = (answer: Memory | null): void => {
          closed.removeEventListener("abort", onClosed);
          resolve(answer);
        };
        const onClosed = (): void => end(null);
        closed.addEventListener("abort", onClosed);
        const memory = scratchMemory(questionSizeMax);
        writeBackupQuestion(memory, cluster, 0, question);
        const taken =
          !closed.aborted &&
          source.onQuestion(memory, ({ bytes, size }) => {
            const copy = bytes.slice(0, size);
            end({ bytes: copy, words: new Uint32Array(copy.buffer, 0, size >>> 2) });
          });
        if (!taken) end(null);
      }),
  };
  return {
    cluster: cluster.reduceRight((id, word) => (id << 32n) | BigInt(word), 0n),
    links: [link],
  };
}

export async function backUp(
  access: BackupAccess,
  folder: string,
  options: unknown,
): Promise<BackupResult> {
  const problems: string[] = [];
  const recorder = new Recorder({
    ...backupDefaults,
    folder: folderAt(folder),
    ...recorderLink(access),
    follow: false,
    keepMs: keepMsOf(options),
    signal: access.closed,
    log: (level, text, code) => {
      if (level === "error" || code === "backup_loss" || code === "backup_join_failed")
        problems.push(text);
    },
    onProgress: () => {},
  });
  try {
    if (!(await recorder.run())) {
      throw new BackupError(
        "the ledger was closed before its backup was complete; back it up again.",
      );
    }
  } finally {
    access.engine.backups()?.rest();
  }
  for (const problem of problems) process.emitWarning(problem, "PacioliWarning");
  return { timestamp: recorder.restorable, writtenBytes: recorder.writtenBytes };
}

/** A number is refused: `keep: 3` may mean three backups, and would keep three milliseconds. */
function keepMsOf(options: unknown): number | null {
  // `folders.map(ledger.backup)` passes an index.
  if (options === undefined || typeof options === "number") return null;
  const { keep, ...others }: Record<string, unknown> = Object(options);
  if (Object.keys(others).length > 0)
    throw new TypeError('backup(path, options): the only option is keep, as in { keep: "30d" }');
  if (keep === undefined) return null;
  const keepMs = typeof keep === "string" ? readDuration(keep) : null;
  if (keepMs === null)
    throw new TypeError(`backup(path, options): keep must be a string with ${durationRule}`);
  return keepMs;
}
