/**
 * How all layers log.
 *
 * Invariants:
 * - Every warning and error has a code, which docs/operating/troubleshooting.md explains. Alerts match on codes, so a
 *   released code is never renamed or reused.
 * - Logging only reads: a replica behaves the same at every log level.
 */

export const logCodes = [
  "accept_failed",
  "access_closed",
  "access_denied",
  "addon_missing",
  "address_missing",
  "backup_copy_failed",
  "backup_damaged",
  "backup_gap",
  "backup_join_failed",
  "backup_loss",
  "backup_no_replica",
  "backup_outdated",
  "backup_stuck",
  "block_damaged",
  "block_lost",
  "certificate_expiring",
  "certificate_unfit",
  "client_evicted",
  "client_addresses",
  "clock_jumped",
  "clock_wrong",
  "connection_closed",
  "connections_full",
  "connector_local",
  "connector_upstream",
  "disk_full",
  "disk_low",
  "disk_stalled",
  "election_stalled",
  "fatal",
  "feed_event_skipped",
  "feed_ledger_failed",
  "feed_sink_failed",
  "file_deleted",
  "file_moved",
  "file_save_failed",
  "file_saved",
  "flush_weak",
  "gateway_failed",
  "gateway_restore",
  "gateway_upstream",
  "journal_damaged",
  "ledger_full",
  "level_held",
  "log_dropped",
  "log_suppressed",
  "memory_low",
  "metrics_failed",
  "name_loopback",
  "name_unresolved",
  "no_quorum",
  "open_files_low",
  "option_ignored",
  "peer_disconnected",
  "peer_diverged",
  "peer_misconfigured",
  "peer_other_history",
  "peer_outdated",
  "peer_silent",
  "peer_wrong_file",
  "primary_cut_off",
  "primary_disconnected",
  "primary_gave_way",
  "primary_silent",
  "primary_stalled",
  "recovery_waiting",
  "reload_failed",
  "repair_waiting",
  "replica_paused",
  "replica_slow",
  "scrub_damage",
  "sessions_unlimited",
  "superblock_damaged",
  "tls_failed",
] as const;

export type LogCode = (typeof logCodes)[number];
export type LogLevel = "error" | "warn" | "info" | "debug";

export interface Log {
  (level: "info" | "debug", text: string): void;
  (level: LogLevel, text: string, code: LogCode): void;
}

/** Logs a warning or an error; its owner has chosen which. */
export type LogProblem = (text: string, code: LogCode) => void;

/** Undefined while debug events are off, so that `debug?.(…)` builds no text. */
export type LogDebug = ((text: string) => void) | undefined;

/** @param bits - Bit r stands for replica r. */
export function replicasText(bits: number): string {
  const all: number[] = [];
  for (let replica = 0; bits >>> replica !== 0; replica += 1) {
    if ((bits & (1 << replica)) !== 0) all.push(replica);
  }
  const last = all.pop();
  if (last === undefined) return "no replica";
  return all.length === 0 ? `replica ${last}` : `replicas ${all.join(", ")} and ${last}`;
}

/** The client id at words[at], in hexadecimal. */
export function clientText(words: Uint32Array, at: number): string {
  return [3, 2, 1, 0].map((word) => words[at + word]!.toString(16).padStart(8, "0")).join("");
}
