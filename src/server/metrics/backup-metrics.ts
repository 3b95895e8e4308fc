/** The metrics of `pacioli backup`. The alert rules and the dashboard rely on these names. */
import {
  addCounter,
  addGauge,
  createRegistry,
  type Registry,
} from "../../service/metrics/registry.ts";

/** Replicas show it too, with the value that a backup last reported to them. */
export const restorableGauge = {
  name: "pacioli_backup_restorable_timestamp_seconds",
  help: "Unix time of the latest moment that the backup can restore; 0 if there is none.",
};

export interface BackupFigures {
  readonly restorableSeconds: number;
  /** Both since the process started. */
  readonly gaps: number;
  readonly writtenBytes: number;
}

export function createBackupRegistry(read: () => BackupFigures): Registry {
  const registry = createRegistry();
  addGauge(registry, restorableGauge, () => read().restorableSeconds);
  addCounter(
    registry,
    { name: "pacioli_backup_gaps_total", help: "Times the backup missed ops and began anew." },
    () => read().gaps,
  );
  addCounter(
    registry,
    { name: "pacioli_backup_written_bytes_total", help: "Bytes written to the backup's folder." },
    () => read().writtenBytes,
  );
  return registry;
}
