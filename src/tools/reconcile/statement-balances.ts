/**
 * Works out a statement's opening balance. Every balance in the file must give the same one, so a file that has lost a
 * row is noticed before the books get the blame.
 */
import { byDay, type StatementItem } from "./items.ts";

export interface FileRow extends StatementItem {
  /** After this row or before it, with the file's own sign. */
  readonly balance: bigint | undefined;
}

/** A row such as "Closing balance". */
export interface Stated {
  readonly line: number;
  readonly label: "opening" | "closing" | "running";
  readonly figure: bigint;
  /** Then it has the file's own sign. */
  readonly isInBalanceColumn: boolean;
}

export interface Balances {
  /** Undefined if the file has no balance. */
  readonly opening: bigint | undefined;
  /** How many balances contradict the one before them, and the line of the first. */
  readonly faults: number;
  readonly line: number;
  /** What the figures in the column of balances are multiplied by. */
  readonly sign: bigint;
}

/** @param ends - Balances of the whole file, wherever they stand. */
function follow(
  rows: readonly (FileRow | Stated)[],
  ends: readonly Stated[],
  sign: bigint,
  isBefore = false,
): Balances {
  const result = { opening: undefined as bigint | undefined, faults: 0, line: 0, sign };
  const note = (line: number, opening: bigint): void => {
    if (opening !== (result.opening ?? opening)) {
      result.faults += 1;
      result.line ||= line;
    }
    result.opening = opening;
  };
  const signed = ({ figure, isInBalanceColumn }: Stated): bigint =>
    isInBalanceColumn ? sign * figure : figure;
  let sum = 0n;
  for (const row of rows) {
    if ("label" in row) {
      note(row.line, signed(row) - sum);
      continue;
    }
    if (row.balance !== undefined)
      note(row.line, sign * row.balance - sum - (isBefore ? 0n : row.units));
    sum += row.units;
  }
  for (const end of ends) note(end.line, signed(end) - (end.label === "closing" ? sum : 0n));
  return result;
}

function runsBackwards(order: readonly (FileRow | Stated)[]): boolean {
  const isRow = (row: FileRow | Stated): row is FileRow => "day" in row;
  return (order.find(isRow)?.day ?? 0) > (order.findLast(isRow)?.day ?? 0);
}

/**
 * Files begin with their oldest or their newest row, some in another order within a day, and show a debt with either
 * sign. A few give the balance before each row. Returns the first reading without a fault, or else the one with the fewest.
 * @param likelySign - For a file that fits both.
 */
export function balancesOf(
  rows: readonly FileRow[],
  stated: readonly Stated[],
  likelySign: bigint,
): Balances {
  const isNewestFirst = rows.length > 0 && rows[0]!.day > rows.at(-1)!.day;
  const bothWays = <Row>(list: readonly Row[]): (readonly Row[])[] =>
    isNewestFirst ? [list.toReversed(), list] : [list, list.toReversed()];
  const readings: [readonly (FileRow | Stated)[], readonly Stated[]][] = [];
  const running = stated.filter(({ label }) => label === "running");
  const ends = stated.filter(({ label }) => label !== "running");
  const withRows = (some: readonly Stated[]) =>
    bothWays([...rows, ...some].sort((a, b) => a.line - b.line));
  const byDays = running.length > 0 ? [] : bothWays(rows).map((order) => order.toSorted(byDay));
  for (const order of [...byDays, ...withRows(running)]) readings.push([order, ends]);
  // Each day or page may have its own opening and closing balance.
  if (ends.length > 2) for (const order of withRows(stated)) readings.push([order, []]);
  let best: Balances | undefined;
  for (const sign of [likelySign, -likelySign]) {
    for (const [order, some] of readings) {
      // Read backwards and with the other sign, the balances before each row would pass for those after it.
      if (sign !== likelySign && runsBackwards(order)) continue;
      const result = follow(order, some, sign);
      if (result.faults === 0) return result;
      if (best === undefined || result.faults < best.faults) best = result;
    }
  }
  for (const [order, some] of readings.filter(([order]) => !runsBackwards(order))) {
    const result = follow(order, some, likelySign, true);
    if (result.faults === 0) return result;
  }
  return best!;
}
