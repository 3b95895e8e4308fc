/** The metrics of `pacioli feed` and `pacioli amqp`. */
import {
  addCounter,
  addGauge,
  createRegistry,
  type Registry,
} from "../../service/metrics/registry.ts";
import type { FeedStatus } from "./runner.ts";

export function createFeedRegistry(status: FeedStatus): Registry {
  const registry = createRegistry();
  addGauge(
    registry,
    {
      name: "pacioli_feed_lag_seconds",
      help: "The sink is known to have all events older than this.",
    },
    () => status.lagSeconds,
  );
  addCounter(
    registry,
    { name: "pacioli_feed_events_total", help: "Events delivered." },
    () => status.events,
  );
  addCounter(
    registry,
    { name: "pacioli_feed_failures_total", help: "Failed attempts.", labels: ["side"] },
    () => Object.entries(status.failures).map(([side, count]) => [{ side }, count]),
  );
  return registry;
}
