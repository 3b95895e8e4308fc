/**
 * Metrics that are read when they are scraped. The code that is measured only adds to fields and typed arrays; these
 * functions connect them to `prom-client`, which checks names and labels and writes the exposition format.
 *
 * Only commands load this module, on demand: `prom-client` is bundled into them and is no dependency of the package.
 */
import { Counter, Gauge, Histogram, type MetricValueWithName, Registry } from "prom-client";
import { version } from "../../core/version.ts";
import { bucketBoundsSeconds, type LatencyHistogram } from "./latency-histogram.ts";

export type { Registry };

export type Labels = Readonly<Record<string, string | number>>;

/** The value of a metric without labels, null while it has none, or the values by label. */
export type Reading = number | null | readonly (readonly [Labels, number])[];

export interface Definition {
  readonly name: string;
  readonly help: string;
  readonly labels?: readonly string[];
}

export function samplesOf(reading: Reading): readonly (readonly [Labels, number])[] {
  return typeof reading === "number" ? [[{}, reading]] : (reading ?? []);
}

/** A registry with the standard metrics of a process. The library's own set would run timers and observers. */
export function createRegistry(): Registry {
  const registry = new Registry();
  addCounter(
    registry,
    { name: "process_cpu_seconds_total", help: "CPU time of all threads." },
    () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1e6;
    },
  );
  addGauge(registry, { name: "process_resident_memory_bytes", help: "Resident memory." }, () =>
    process.memoryUsage.rss(),
  );
  addGauge(
    registry,
    { name: "process_start_time_seconds", help: "Unix time at which the process started." },
    () => performance.timeOrigin / 1000,
  );
  addGauge(
    registry,
    {
      name: "pacioli_build_info",
      help: "Always 1; the label names the version.",
      labels: ["version"],
    },
    () => [[{ version }, 1]],
  );
  return registry;
}

export function addGauge(registry: Registry, definition: Definition, read: () => Reading): void {
  new Gauge({
    ...configuration(registry, definition),
    collect() {
      clear(this);
      for (const [labels, value] of samplesOf(read())) this.set(labels, value);
    },
  });
}

/** @param read - Returns totals, which never fall. */
export function addCounter(registry: Registry, definition: Definition, read: () => Reading): void {
  new Counter({
    ...configuration(registry, definition),
    collect() {
      clear(this);
      for (const [labels, value] of samplesOf(read())) this.inc(labels, value);
    },
  });
}

export function addHistogram(
  registry: Registry,
  definition: Definition,
  read: () => readonly (readonly [Labels, LatencyHistogram])[],
): void {
  const { name, help } = definition;
  const histogram = new Histogram(configuration(registry, definition));
  // The library can only be given single observations, so replace the two methods through which it is read.
  const get = async () => ({
    name,
    help,
    type: "histogram",
    values: read().flatMap(([labels, counts]) => seriesOf(name, labels, counts)),
  });
  Object.assign(histogram, { get, getForPromString: get });
}

function seriesOf(
  name: string,
  labels: Labels,
  { counts, sumSeconds }: LatencyHistogram,
): MetricValueWithName<string>[] {
  const series: MetricValueWithName<string>[] = [];
  let total = 0;
  for (const [bucket, count] of counts.entries()) {
    total += count;
    const le = bucketBoundsSeconds[bucket] ?? "+Inf";
    series.push({ metricName: `${name}_bucket`, labels: { ...labels, le }, value: total });
  }
  series.push({ metricName: `${name}_sum`, labels, value: sumSeconds });
  series.push({ metricName: `${name}_count`, labels, value: total });
  return series;
}

function configuration(registry: Registry, { name, help, labels = [] }: Definition) {
  return { name, help, labelNames: labels, registers: [registry] };
}

/** `reset` alone leaves a zero in a metric without labels. */
function clear(metric: Counter | Gauge): void {
  metric.reset();
  metric.remove({});
}
