// @module-tag quick
import { expect, test } from "vitest";
import { samplesIn } from "../../../test/monitoring/scrape.ts";
import { createStats } from "../../io/portable/stats.ts";
import { ServerMetrics, silentSecondsMax } from "./server-metrics.ts";

test("without a server it is live and not ready, and shows no value that it does not know", async () => {
  const { endpoints } = new ServerMetrics("none.pacioli");
  expect(endpoints.live()).toBe(null);
  expect(endpoints.ready()).toMatch(/^opening: this replica is opening/);
  const samples = samplesIn(await endpoints.registry.metrics());
  expect(samples).toMatchObject({ pacioli_ready: 0, pacioli_primary: 0 });
  for (const name of [
    "executed_op",
    "disk_available_bytes",
    "backup_restorable_timestamp_seconds",
  ]) {
    expect(samples).not.toHaveProperty(`pacioli_${name}`);
  }
});

test("it is live unless ticks are due and none has come for a long time", () => {
  const metrics = new ServerMetrics("none.pacioli");
  const observed = { parts: null, deviceBytes: null, ticks: null as number | null };
  metrics.attach({ health: null, observed, stats: createStats() } as never);
  const after = (seconds: number, ticks: number | null): string | null => {
    observed.ticks = ticks;
    for (let second = 0; second < seconds; second += 1) metrics.onSecond();
    return metrics.endpoints.live();
  };
  expect(after(10 * silentSecondsMax, null)).toBe(null); // A long replay.
  expect(after(silentSecondsMax, 5)).toBe(null);
  expect(after(1, 5)).toBe("stuck: the replica has not run for 30 s; restart it");
  expect(after(1, 6)).toBe(null);
});
