/** Collects the figures of all rounds, and prints their medians and ratios. */
import { formatCount, formatMilliseconds, formatTable } from "../../src/formats/terminal/output.ts";
import type { Contender, Figure, Row } from "./scenarios.ts";

type Named = Pick<Contender, "name" | "isPeer">;

export interface RowResults {
  readonly name: string;
  /** Null for a row whose figures are times. */
  readonly transfers: number | null;
  /** One figure per round, by the contender's name. */
  readonly figures: Record<string, Figure[]>;
}

function median(numbers: readonly number[]): number {
  const sorted = [...numbers].sort((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

/** A generator that counts whole milliseconds reports 0 for anything shorter. */
const formatTime = (ms: number): string => (ms === 0 ? "<1 ms" : formatMilliseconds(ms));

const formatCpu = (us: number): string => `${Number(us.toPrecision(3))} µs`;

function formatValue(row: RowResults, value: number): string {
  return row.transfers === null ? formatTime(value) : `${formatCount(value)}/s`;
}

export class Results {
  readonly rows: RowResults[] = [];

  constructor(private readonly contenders: readonly Named[]) {}

  /** @returns A line that shows the figure. */
  add(given: Row, contender: Named, figure: Figure): string {
    let row = this.rows.find(({ name }) => name === given.name);
    if (row === undefined) {
      row = { name: given.name, transfers: given.transfers ?? null, figures: {} };
      this.rows.push(row);
    }
    row.figures[contender.name] = [...(row.figures[contender.name] ?? []), figure];
    return `${row.name}: ${contender.name}: ${formatValue(row, figure.value)}`;
  }

  /** Each ratio says how many times as fast as that peer a build of Pacioli is. */
  table(): string {
    const peers = this.contenders.filter(({ isPeer }) => isPeer);
    const head = ["load", "transfers", "database", "median", "lowest", "highest", "p99", "slowest"];
    const lines = this.rows.flatMap((row) =>
      this.contenders
        .filter(({ name }) => name in row.figures)
        .map((contender, index) => [
          index === 0 ? row.name : "",
          index === 0 && row.transfers !== null ? formatCount(row.transfers) : "",
          contender.name,
          ...cells(row, row.figures[contender.name]!),
          ...peers.map((peer) => (contender.isPeer ? "" : ratio(row, contender, peer))),
        ]),
    );
    return formatTable(
      [...head, "servers' CPU", "client's CPU", ...peers.map(({ name }) => `× ${name}`)],
      lines,
    );
  }
}

function cells(row: RowResults, figures: readonly Figure[]): string[] {
  const values = figures.map(({ value }) => value);
  const cell = (field: keyof Figure, format: (value: number) => string): string => {
    const all = figures.flatMap((figure) => figure[field] ?? []);
    return all.length === 0 ? "" : format(median(all));
  };
  return [
    ...[median(values), Math.min(...values), Math.max(...values)].map((value) =>
      formatValue(row, value),
    ),
    cell("p99Ms", formatTime),
    cell("slowestMs", formatTime),
    cell("serversUs", formatCpu),
    cell("clientUs", formatCpu),
  ];
}

function ratio(row: RowResults, contender: Named, peer: Named): string {
  const [ours, theirs] = [contender, peer].map(({ name }) =>
    name in row.figures ? median(row.figures[name]!.map(({ value }) => value)) : 0,
  ) as [number, number];
  if (ours === 0 || theirs === 0) return "";
  return (row.transfers === null ? theirs / ours : ours / theirs).toFixed(2);
}
