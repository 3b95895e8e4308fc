/** The table that a large soak prints: a row for each figure, a column for each delay. */
export class Figures {
  private readonly rows = new Map<string, number[][]>();

  constructor(private readonly delaysMs: readonly number[]) {}

  add(name: string, delayMs: number, value: number): void {
    if (!this.rows.has(name))
      this.rows.set(
        name,
        this.delaysMs.map(() => []),
      );
    this.rows.get(name)![this.delaysMs.indexOf(delayMs)]!.push(value);
  }

  toString(): string {
    const line = (name: string, cells: readonly string[]): string =>
      name.padEnd(38) + cells.map((cell) => cell.padStart(18)).join("");
    return [
      line(
        "round trip between replicas",
        this.delaysMs.map((ms) => `${ms} ms`),
      ),
      ...[...this.rows].map(([name, cells]) => line(name, cells.map(range))),
    ].join("\n");
  }
}

export const figure = (value: number): string =>
  value < 10 ? value.toFixed(1) : Math.round(value).toLocaleString("en-US");

function range(values: readonly number[]): string {
  if (values.length === 0) return "";
  return [...new Set([figure(Math.min(...values)), figure(Math.max(...values))])].join(" to ");
}
