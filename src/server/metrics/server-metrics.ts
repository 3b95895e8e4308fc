/**
 * The metrics and probes of a server process. The process replaces its `Server` after each state sync, and has none
 * while it waits for the data file's lock; this object stays.
 *
 * Invariants:
 * - No counter falls while the process lives: the final counts of each server are carried over.
 * - A gauge whose value is unknown is absent, never zero.
 * - Liveness depends on nothing but this process. Replay, state sync, a lost quorum and a full or damaged disk leave it
 *   live, because a restart would only repeat or prolong them.
 */
import { type Condition, conditions, conditionText, isOpen } from "../../consensus/health.ts";
import { blockSize } from "../../core/limits.ts";
import { systemTime } from "../../native/system/clocks.ts";
import type { ListenerOptions } from "../../service/metrics/listener.ts";
import {
  addCounter,
  addGauge,
  addHistogram,
  createRegistry,
  type Reading,
  samplesOf,
} from "../../service/metrics/registry.ts";
import { DataFileLayout } from "../../wal/data-file.ts";
import type { Server } from "../server.ts";
import { restorableGauge } from "./backup-metrics.ts";
import { addCertificateMetrics, type CertificateFigures } from "./certificate-metrics.ts";
import { DiskSpace, type Space } from "./disk-space.ts";
import { type Counts, counterFigures, gaugeFigures } from "./replica-figures.ts";
import { ReplicaMeter } from "./replica-meter.ts";

/** A server ticks every 10 ms. Without a tick for this long, while Node's timers run, its I/O backend is stuck. */
export const silentSecondsMax = 30;

export type ObservedServer = Pick<Server, "health" | "observed" | "stats">;

export class ServerMetrics {
  readonly meter = new ReplicaMeter(systemTime());
  readonly registry = createRegistry();
  private readonly disk: DiskSpace;
  private server: ObservedServer | null = null;
  private reopenings = 0;
  /** For each of `counterFigures`: the totals of earlier servers. Its labels are the same in every reading. */
  private carried: Reading[] = counterFigures.map(() => null);
  private ticksSeen: number | null = null;
  private silentSeconds = 0;

  /** @param path - The data file. */
  constructor(path: string, certificates?: () => CertificateFigures) {
    this.disk = new DiskSpace(path);
    this.addState();
    this.addMeter();
    this.addReplica();
    this.addDisk();
    addCertificateMetrics(this.registry, () => certificates?.());
  }

  get endpoints(): Pick<ListenerOptions, "registry" | "live" | "ready" | "beforeScrape"> {
    return {
      registry: this.registry,
      live: () =>
        this.silentSeconds < silentSecondsMax
          ? null
          : `stuck: the replica has not run for ${this.silentSeconds} s; restart it`,
      ready: () => {
        const { condition } = this;
        return condition === "ready"
          ? null
          : `${condition}: this replica ${conditionText[condition]}`;
      },
      beforeScrape: () => this.disk.refresh(),
    };
  }

  attach(server: ObservedServer): void {
    this.server = server;
  }

  /** The server has ended, and another will follow. */
  detach(): void {
    this.carried = counterFigures.map((_, index) => this.total(index));
    this.server = null;
    this.reopenings += 1;
  }

  /** Counts calls, not time, so that a suspended machine or a long step of the replica does not look stuck. */
  onSecond(): void {
    const ticks = this.server?.observed.ticks ?? null;
    this.silentSeconds = ticks !== null && ticks === this.ticksSeen ? this.silentSeconds + 1 : 0;
    this.ticksSeen = ticks;
  }

  private get condition(): Condition {
    return this.server?.health?.condition ?? "opening";
  }

  private get counts(): Counts | null {
    const parts = this.server?.observed.parts;
    if (!this.server || !parts) return null;
    const blocksLost = parts.scrubSchedule.blocksDamaged;
    return { counters: parts.replica.counters, io: this.server.stats, blocksLost };
  }

  private total(index: number): Reading {
    const { counts } = this;
    const carried = samplesOf(this.carried[index]!);
    if (counts === null) return carried;
    const current = samplesOf(counterFigures[index]!.read(counts));
    return current.map(([labels, value], at) => [labels, value + (carried[at]?.[1] ?? 0)]);
  }

  private addState(): void {
    const { registry } = this;
    const labels = ["replica", "replica_count", "backend"];
    addGauge(registry, { name: "pacioli_replica_info", help: "Always 1.", labels }, () => {
      const health = this.server?.health;
      if (!this.server || !health) return null;
      const { backend } = this.server.stats;
      return [[{ replica: health.replica, replica_count: health.replicaCount, backend }, 1]];
    });
    addGauge(registry, { name: "pacioli_ready", help: "1 if /readyz succeeds." }, () =>
      Number(this.condition === "ready"),
    );
    addGauge(
      registry,
      { name: "pacioli_condition", help: "1 for the current condition.", labels: ["condition"] },
      () => {
        const current = this.condition;
        return conditions.map((condition) => [{ condition }, Number(condition === current)]);
      },
    );
    addGauge(registry, { name: "pacioli_primary", help: "1 if the replica is the primary." }, () =>
      Number(this.server?.health?.role === "primary"),
    );
    addCounter(
      registry,
      { name: "pacioli_reopenings_total", help: "Reopenings after a state sync or a full disk." },
      () => this.reopenings,
    );
  }

  private addMeter(): void {
    const { registry, meter } = this;
    const labels = ["operation"];
    const withEvents = meter.operations.filter(({ hasEvents }) => hasEvents);
    addCounter(
      registry,
      { name: "pacioli_requests_total", help: "Requests that this replica has served.", labels },
      () => meter.operations.map(({ name, requests }) => [{ operation: name }, requests]),
    );
    addCounter(
      registry,
      {
        name: "pacioli_events_total",
        help: "Accounts, transfers, ids, filters or items of books in requests.",
        labels,
      },
      () => withEvents.map(({ name, events }) => [{ operation: name }, events]),
    );
    addCounter(
      registry,
      {
        name: "pacioli_entries_total",
        help: "Entries of books, answered as the primary.",
        labels: ["result"],
      },
      () => Object.entries(meter.entries.byResult).map(([result, count]) => [{ result }, count]),
    );
    addHistogram(
      registry,
      { name: "pacioli_request_duration_seconds", help: "From queueing to the reply.", labels },
      () => withEvents.map(({ name, latency }) => [{ operation: name }, latency]),
    );
    addHistogram(
      registry,
      { name: "pacioli_commit_duration_seconds", help: "From preparing an op to its quorum." },
      () => [[{}, meter.commitLatency]],
    );
    addHistogram(
      registry,
      { name: "pacioli_journal_write_duration_seconds", help: "Durable writes of prepares." },
      () => [[{}, meter.journalLatency]],
    );
    addCounter(
      registry,
      { name: "pacioli_view_changes_total", help: "Views that the replica has entered." },
      () => meter.viewChanges,
    );
  }

  private addReplica(): void {
    addGauge(
      this.registry,
      restorableGauge,
      () => this.server?.observed.backupRestorableSeconds ?? null,
    );
    addGauge(
      this.registry,
      {
        name: "pacioli_backup_outdated",
        help: "1 while a connected backup cannot read the ledger's format level.",
      },
      () => Number(this.server?.observed.hasOutdatedBackup ?? false),
    );
    for (const [index, figure] of counterFigures.entries()) {
      addCounter(this.registry, figure, () => this.total(index));
    }
    for (const figure of gaugeFigures) {
      addGauge(this.registry, figure, () => {
        const health = this.server?.health;
        const parts = this.server?.observed.parts;
        return health && parts ? figure.read({ health, parts }) : null;
      });
    }
  }

  private addDisk(): void {
    const figures = [
      { name: "pacioli_disk_size_bytes", help: "Size of the volume.", field: "sizeBytes" },
      { name: "pacioli_disk_available_bytes", help: "Room to grow.", field: "availableBytes" },
      { name: "pacioli_data_file_bytes", help: "Size of the data file.", field: "fileBytes" },
    ] as const;
    for (const figure of figures) {
      addGauge(this.registry, figure, () => this.space?.[figure.field] ?? null);
    }
  }

  /** On a block device, everything beyond the highest block is available. */
  private get space(): Space | null {
    const { parts, deviceBytes } = this.server?.observed ?? {};
    if (!parts || !deviceBytes) return this.disk.space;
    if (!isOpen(parts.replica)) return null;
    const { gridAt } = new DataFileLayout(parts.superblock.formatOptions);
    const fileBytes = gridAt + parts.storage.grid.freeSet.high * blockSize;
    return { sizeBytes: deviceBytes, availableBytes: deviceBytes - fileBytes, fileBytes };
  }
}
