/** The metrics of every process that holds certificates. They describe what is in use, not what the files hold. */
import { addGauge, type Registry } from "../../service/metrics/registry.ts";
import type { Expiry } from "../../wire/certificate-dates.ts";

export interface CertificateFigures {
  readonly expiries: readonly Expiry[];
  readonly reloadFailed: boolean;
}

/** @param read - Undefined without TLS. */
export function addCertificateMetrics(
  registry: Registry,
  read: () => CertificateFigures | undefined,
): void {
  const add = (name: string, help: string, field: "endMs" | "lifetimeMs"): void =>
    addGauge(registry, { name, help, labels: ["file", "kind"] }, () =>
      (read()?.expiries ?? []).map((one) => [
        { file: one.file, kind: one.kind },
        one[field] / 1000,
      ]),
    );
  add("pacioli_certificate_expiry_timestamp_seconds", "Unix time of the earliest expiry.", "endMs");
  add(
    "pacioli_certificate_lifetime_seconds",
    "The whole validity of that certificate.",
    "lifetimeMs",
  );
  addGauge(
    registry,
    { name: "pacioli_reload_failed", help: "1 while changed files cannot be loaded." },
    () => {
      const figures = read();
      return figures === undefined ? null : Number(figures.reloadFailed);
    },
  );
}
