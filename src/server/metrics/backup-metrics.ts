/** The metrics of `pacioli backup`. The alert rules and the dashboard rely on these names. */
import {
  addCounter,
  addGauge,
  createRegistry,
  type Registry,
} from "../../service/metrics/registry.ts";
import { addCertificateMetrics, type CertificateFigures } from "./certificate-metrics.ts";

/** Replicas show it too, with the value that a backup last reported to them. */
export const restorableGauge = {
  name: "pacioli_backup_restorable_timestamp_seconds",
  help: "Unix time of the latest moment that the backup can restore; 0 if there is none.",
};

export interface BackupFigures {
  readonly restorableSeconds: number;
  readonly isHealthy: boolean;
  readonly failures: number;
  readonly certificates?: CertificateFigures | undefined;
  /** All since the process started. */
  readonly problems: number;
  readonly gaps: number;
  readonly writtenBytes: number;
}

export function createBackupRegistry(read: () => BackupFigures): Registry {
  const registry = createRegistry();
  addGauge(registry, restorableGauge, () => read().restorableSeconds);
  addGauge(registry, { name: "pacioli_backup_healthy", help: "1 if /readyz answers 200." }, () =>
    Number(read().isHealthy),
  );
  addGauge(
    registry,
    {
      name: "pacioli_backup_failed_attempts",
      help: "Failed attempts in a row to copy a base or lost ops.",
    },
    () => read().failures,
  );
  addCounter(
    registry,
    {
      name: "pacioli_backup_problems_total",
      help: "Missing or damaged files that the backup has found.",
    },
    () => read().problems,
  );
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
  addCertificateMetrics(registry, () => read().certificates);
  return registry;
}
