/**
 * `--file`, for the commands that open a data file in their own process instead of connecting to a cluster.
 *
 * Invariants:
 * - The file is closed when `withFile` settles, and it rejects if the ledger has failed at any time.
 * - An existing file is raised only as far as serving it requires, so an application of the release before can open it.
 *   A command says so if it raises the file, or may write below the latest level.
 */
import { existsSync } from "node:fs";
import { levelLatest, levelServed, servedLevelFaults } from "../core/format-level.ts";
import { RequestError } from "../core/request-error.ts";
import type { Ledger } from "../embedded/ledger.ts";
import { clientTlsOptions } from "./client-tls-options.ts";
import { clusterOptions } from "./cluster-options.ts";
import { CommandError } from "./command-error.ts";
import { text } from "./options.ts";
import { userPath } from "./paths.ts";

export const fileOption = text({
  help: "Open this data file instead of a cluster; no other program may have it open",
  valueName: "FILE",
});

/** @param others - Further options that make no sense with a file. @throws {CommandError} */
export function refuseWithFile(given: ReadonlySet<string>, others: readonly string[] = []): void {
  if (!given.has("file")) return;
  const forCluster = [...Object.keys({ ...clusterOptions(), ...clientTlsOptions }), ...others];
  const stray = forCluster.find((name) => given.has(name));
  if (stray !== undefined) throw new CommandError(`give --file or --${stray}, not both.`);
}

interface FileUse {
  /** The advice for a file that does not exist. Null creates it. */
  readonly ifMissing: string | null;
  /** A sentence for after a failure. */
  readonly consequence: string;
  readonly timeoutMs?: number;
}

interface LedgerUse extends FileUse {
  /**
   * A command that `looks` gets a copy of a file that would need a raise. One that takes a `snapshot` cannot, because each
   * copy would expire overdue holds at another time, and the files of one snapshot would then disagree.
   */
  readonly purpose: "looks" | "snapshot" | "writes";
  /** Gets a sentence about the file's format level. */
  readonly note: (text: string, code?: "level_held") => void;
}

/** @param use - Its `failed` resolves when the ledger cannot continue. */
export async function withFile<Result>(
  file: string,
  fileUse: LedgerUse,
  use: (ledger: Ledger, failed: Promise<void>) => Promise<Result>,
): Promise<Result> {
  // A command that connects to a cluster must not load the engine.
  const { openLedger } = await import("../embedded/ledger.ts");
  const { levelOfFile, withCopy } = await import("./older-file.ts");
  const { timeoutMs, purpose, note } = fileUse;
  const open = (path: string, onFailure: (error: Error) => void): Promise<Ledger> =>
    openLedger(path, { onFailure, timeoutMs }, true);
  const [path, served, latest] = [userPath(file), levelServed.number, levelLatest.number];
  const level = levelOfFile(path) ?? latest;
  if (level < served && purpose === "looks")
    return withCopy(path, (copy) => withOpened(copy, fileUse, open, use));
  return withOpened(file, fileUse, open, (ledger, failed) => {
    if (level < served) {
      note(
        `raised '${path}' from format level ${level} to ${served}, so releases before 0.6.0 can no longer open it.`,
      );
    }
    if (level < latest && purpose === "writes") {
      note(
        `'${path}' stays at format level ${served}, where ${servedLevelFaults}; once Pacioli 0.6.0 need not open it, ` +
          `raise it by serving it once with 'pacioli start --level-max=${latest} --addresses=3001'.`,
        "level_held",
      );
    }
    return use(ledger, failed);
  });
}

/** As `withFile`, for a command that opens the file in its own way. */
export async function withOpened<Opened extends Pick<Ledger, "close">, Result>(
  file: string,
  { ifMissing, consequence }: FileUse,
  open: (path: string, onFailure: (error: Error) => void) => Promise<Opened>,
  use: (ledger: Opened, failed: Promise<void>) => Promise<Result>,
): Promise<Result> {
  const path = userPath(file);
  if (ifMissing !== null && !existsSync(path))
    throw new CommandError(`'${path}' does not exist; ${ifMissing}.`);
  let failure: Error | undefined;
  let onFailure = (_error: Error): void => {};
  const failed = new Promise<void>((resolve) => {
    onFailure = (error) => {
      failure = error;
      resolve();
    };
  });
  const ledger = await open(path, onFailure).catch((error: Error) => {
    // The embedded ledger refuses a file with a plain error. Other classes are explained later, or are bugs.
    throw error.constructor === Error ? new CommandError(error.message) : error;
  });
  const explained = ({ message }: Error): CommandError =>
    new CommandError(`${message.replace(/\.$/, "")}. ${consequence}`);
  try {
    const result = await use(ledger, failed).finally(ledger.close);
    if (failure === undefined) return result;
  } catch (error) {
    if (failure === undefined) throw error instanceof RequestError ? explained(error) : error;
  }
  throw explained(failure);
}
