/** What one measurement of a load yields, and the table of many. Each figure is the median of its own rounds. */
import { formatTable } from "../../src/formats/terminal/output.ts";
import { median } from "../cluster/load.ts";

export type Phase = "cold" | "first" | "warm";

const headings = {
  perSecond: "per second",
  /** CPU time of the library with its caller, or of the gateway. */
  callerUs: "caller µs",
  replicasUs: "replicas µs",
  callsPerRequest: "calls/request",
  writtenBytes: "bytes/call",
  /** Of one replica. */
  writesPerSecond: "writes/s",
} as const;
type Column = keyof typeof headings;
const columns = Object.keys(headings) as Column[];

/** Null where a figure does not apply, or the system does not report it. */
export interface Figures extends Readonly<Record<Column, number | null>> {
  readonly load: string;
  readonly phase: Phase;
}

export const textOf = (value: number): string =>
  Number.isFinite(value) ? value.toLocaleString("en-US", { maximumSignificantDigits: 3 }) : "";

export function tableOf(ours: readonly Figures[], theirs?: readonly Figures[]): string {
  const cases = new Map(ours.map((each) => [`${each.phase} ${each.load}`, each]));
  const rows = [...cases.values()].flatMap(({ load, phase }) => {
    const rounds = (all: readonly Figures[], column: Column): number[] =>
      all.flatMap((each) =>
        each.load === load && each.phase === phase ? (each[column] ?? []) : [],
      );
    const cells = (all: readonly Figures[]): string[] => [
      ...columns.map((column) => textOf(median(rounds(all, column)))),
      rounds(all, "perSecond").map(textOf).join(" "),
    ];
    if (theirs === undefined) return [[load, phase, ...cells(ours)]];
    const against = rounds(theirs, "perSecond");
    const ratio = median(rounds(ours, "perSecond").map((rate, round) => rate / against[round]!));
    return [
      [load, phase, ratio.toFixed(2), ...cells(ours)],
      ["  against", "", "", ...cells(theirs)],
    ];
  });
  const ratio = theirs === undefined ? [] : ["ratio"];
  return formatTable(["load", "phase", ...ratio, ...Object.values(headings), "rounds"], rows);
}
