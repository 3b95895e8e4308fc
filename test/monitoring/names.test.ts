/** The manual, the alert rules and the dashboard name only metrics that exist. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Counters } from "../../src/core/counters.ts";
import { createFeedRegistry } from "../../src/edges/feeds/metrics.ts";
import { FeedStatus } from "../../src/edges/feeds/runner.ts";
import { createGatewayRegistry } from "../../src/edges/gateway/metrics.ts";
import { createStats } from "../../src/io/portable/stats.ts";
import { createBackupRegistry } from "../../src/server/metrics/backup-metrics.ts";
import { counterFigures } from "../../src/server/metrics/replica-figures.ts";
import { ServerMetrics } from "../../src/server/metrics/server-metrics.ts";
import { dashboardQueries, deployPath, deployText, rules } from "./files.ts";

const registries = [
  new ServerMetrics("none.pacioli").registry,
  createFeedRegistry(new FeedStatus()),
  createGatewayRegistry({
    restores: 0,
    tallies: new Map(),
    admission: { workBytes: 0, bearers: new Map() },
  }),
  createBackupRegistry(() => ({
    restorableSeconds: 0,
    isHealthy: true,
    failures: 0,
    problems: 0,
    gaps: 0,
    writtenBytes: 0,
  })),
];
const metrics = registries.flatMap((registry) => registry.getMetricsAsArray());
const series = new Set(
  metrics.flatMap(({ name, type }) =>
    String(type) === "histogram"
      ? [name, `${name}_bucket`, `${name}_sum`, `${name}_count`]
      : [name],
  ),
);

const namesIn = (text: string): string[] => text.match(/\b(?:pacioli|process)_[a-z_]+/g) ?? [];
const pageText = (name: string): string => readFileSync(`docs/operating/${name}`, "utf8");
const page = pageText("monitoring.md");
const rows = page.split("\n").flatMap((line) => (line.startsWith("| `") ? [line.split("|")] : []));

test("every metric that a file of docs/operating/ names exists", () => {
  const pages = readdirSync("docs/operating").filter((name) => name.endsWith(".md"));
  const texts = [...pages.map(pageText), ...readdirSync(deployPath(".")).map(deployText)];
  const named = texts.flatMap(namesIn);
  expect(dashboardQueries.flatMap(namesIn).length).toBeGreaterThan(30);
  expect(named.filter((name) => !series.has(name))).toEqual([]);
});

test.each([
  ["requests", "pacioli_queue_wait_seconds_total", "clock"],
  ["reads", "pacioli_read_wait_seconds_total", "quorum"],
])("the manual explains why %s wait, and %s shows ticks as seconds", (what, metric, counted) => {
  const section = page.split("### ").find((text) => text.startsWith(`Why ${what} wait`))!;
  const reasons = [...section.matchAll(/^\| `(\w+)`/gm)].map(([, reason]) => reason);
  const counters = new Counters();
  counters.waitTicks.clock = 150;
  counters.readWaitTicks.quorum = 150;
  const figure = counterFigures.find(({ name }) => name === metric)!;
  expect(figure.read({ counters, io: createStats(), blocksLost: 0 })).toEqual(
    reasons.map((reason) => [{ reason }, reason === counted ? 1.5 : 0]),
  );
});

test("the manual names every critical alert and no unknown one, and each says what to do", () => {
  const named = page.match(/\bPacioli[A-Z]\w+/g) ?? [];
  expect(named.filter((name) => !rules.has(name))).toEqual([]);
  const listed = rows
    .filter(([, first]) => first!.startsWith(" `Pacioli"))
    .map(([, name, , delay]) => [name!.slice(2, -2), delay!.trim()]);
  const defined = [...rules]
    .filter(([, rule]) => !rule.includes("severity: warning"))
    .map(([name, rule]) => [name, /^ +for: (\w+)/m.exec(rule)?.[1] ?? ""]);
  expect(listed).toEqual(defined);
  for (const [name] of listed) expect(rules.get(name!), name).toContain("severity: critical");
  for (const [name, rule] of rules) expect(rule, name).toMatch(/summary: .+action: /s);
});
