/** The gateway's metrics. Labels name operations, never books, keys or callers, so their number is fixed. */
import {
  addCounter,
  addGauge,
  addHistogram,
  createRegistry,
  type Registry,
} from "../../service/metrics/registry.ts";
import type { Gateway } from "./gateway.ts";
import { limits } from "./limits.ts";

interface Figures {
  readonly restores: number;
  readonly tallies: Gateway["tallies"];
  readonly admission: Pick<Gateway["admission"], "workBytes" | "bearers">;
}

export function createGatewayRegistry(figures: Figures): Registry {
  const { tallies, admission } = figures;
  const registry = createRegistry();
  addCounter(
    registry,
    {
      name: "pacioli_gateway_requests_total",
      help: "Answered HTTP requests.",
      labels: ["operation", "status"],
    },
    () =>
      [...tallies].flatMap(([operation, { byStatus }]) =>
        [...byStatus].map(([status, count]) => [{ operation, status }, count] as const),
      ),
  );
  addHistogram(
    registry,
    {
      name: "pacioli_gateway_request_duration_seconds",
      help: "From a request's headers to the end of its answer.",
      labels: ["operation"],
    },
    () => [...tallies].map(([operation, { latency }]) => [{ operation }, latency]),
  );
  addCounter(
    registry,
    {
      name: "pacioli_gateway_restores_total",
      help: "Restores that a token's session has noticed.",
    },
    () => figures.restores,
  );
  addGauge(
    registry,
    { name: "pacioli_gateway_load_ratio", help: "Work in progress; at 1, requests are refused." },
    () => admission.workBytes / limits.workBytes,
  );
  addGauge(
    registry,
    { name: "pacioli_gateway_sessions", help: "Sessions with the cluster, one for each token." },
    () => admission.bearers.size,
  );
  return registry;
}
