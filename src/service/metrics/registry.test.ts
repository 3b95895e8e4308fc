// @module-tag quick
import { expect, test } from "vitest";
import { samplesIn } from "../../../test/monitoring/scrape.ts";
import { LatencyHistogram } from "./latency-histogram.ts";
import { addCounter, addGauge, addHistogram, createRegistry, type Reading } from "./registry.ts";

test("a histogram is rendered with cumulative buckets whose bounds are inclusive", async () => {
  const histogram = new LatencyHistogram();
  const registry = createRegistry();
  addHistogram(registry, { name: "t", help: "T", labels: ["a"] }, () => [[{ a: 1 }, histogram]]);
  for (const durationNs of [0, 1e6, 1e6 + 1, 10e9, 11e9]) histogram.record(durationNs);
  expect(samplesIn(await registry.metrics())).toMatchObject({
    't_bucket{a="1",le="0.00005"}': 1,
    't_bucket{a="1",le="0.0005"}': 1,
    't_bucket{a="1",le="0.001"}': 2,
    't_bucket{a="1",le="0.0025"}': 3,
    't_bucket{a="1",le="10"}': 4,
    't_bucket{a="1",le="+Inf"}': 5,
    't_count{a="1"}': 5,
    't_sum{a="1"}': 21.002000001,
  });
});

test.each([addCounter, addGauge])("%o shows the current reading, or nothing", async (add) => {
  const registry = createRegistry();
  let reading: Reading = null;
  add(registry, { name: "n", help: "N" }, () => reading);
  for (reading of [null, 3, 3, 0, null]) {
    expect(samplesIn(await registry.metrics())["n"] ?? null).toBe(reading);
  }
});
