/** What one measurement of a load yields, and the table of many. Each figure is the median of its own rounds. */
import { formatTable } from "../../src/formats/terminal/output.ts";
import { median } from "../cluster/load.ts";

export interface Figures {
  readonly load: string;
  /** In units. */
  readonly p50: number;
  readonly p99: number;
  /** Of one replica. */
  readonly writesPerSecond: number;
}

/** @param builds - The figures of this build, and perhaps those of another. */
export function tableOf(builds: readonly (readonly Figures[])[]): string {
  const rows = [...new Set(builds[0]!.map(({ load }) => load))].map((load) => [
    load,
    ...builds.flatMap((all) => {
      const rounds = all.filter((each) => each.load === load);
      const of = (column: Exclude<keyof Figures, "load">) =>
        median(rounds.map((each) => each[column]));
      return [of("p50").toFixed(2), of("p99").toFixed(2), of("writesPerSecond").toFixed(0)];
    }),
  ]);
  const headings = builds.flatMap((_, at) => [
    at === 0 ? "p50" : "against: p50",
    "p99",
    "writes/s",
  ]);
  return formatTable(["load", ...headings], rows);
}
