/** The data files that replicas have refused. A refused process exits, so its peers report the cause. */
import type { RefusalCause } from "../../wire/status-message.ts";
import type { ReplicaAnswer } from "./cluster-status.ts";

export interface RefusedFile {
  readonly replica: number;
  /** Null: a cause of a later release. */
  readonly cause: RefusalCause | null;
  /** The cause and the way out, as a clause about the replica. */
  readonly reason: string;
}

const causeText: Readonly<Record<RefusalCause, string>> = {
  replaced: "'pacioli recover' has replaced it",
  old_copy: "it is an old copy or a clone",
  in_use: "a second process was started for the replica",
};

const remedyIfReady = "the replica serves, so only stop the service that has the refused file";
const remedy =
  "start the replica's latest file if there is one, and otherwise run 'pacioli recover'; " +
  "if a quorum has only copies left, use 'pacioli restore'";

/** One for each replica and cause, however many peers report it. */
export function refusedFilesOf(replies: readonly ReplicaAnswer[]): RefusedFile[] {
  const reports = replies.flatMap(({ report }) => report ?? []);
  const files = new Map<string, RefusedFile>();
  for (const { replica, cause } of reports.flatMap(({ refusedFiles }) => refusedFiles ?? [])) {
    const isReady = reports.some((own) => own.replica === replica && own.condition === "ready");
    const why = cause === null ? "" : `, because ${causeText[cause]}`;
    const reason = `a data file was refused${why}; ${isReady ? remedyIfReady : remedy}`;
    files.set(`${replica} ${cause}`, { replica, cause, reason });
  }
  return [...files.values()].sort((a, b) => a.replica - b.replica);
}
