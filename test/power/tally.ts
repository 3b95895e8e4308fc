/** Counts the cuts of the trials that have passed, by mode, file system and place. */
import { type Place, places, type Trial } from "./trial.ts";

export class Tally {
  private readonly rows = new Map<string, Place[]>();
  private transfers = 0;
  private damagedWrites = 0;

  private get all(): Place[] {
    return [...this.rows.values()].flat();
  }

  get cuts(): number {
    return this.all.length;
  }

  get aimed(): number {
    return this.all.filter((place) => place === "growth" || place === "backup").length;
  }

  add(row: string, trial: Trial): void {
    this.rows.set(row, [...(this.rows.get(row) ?? []), ...trial.cuts]);
    this.transfers += trial.transfers;
    this.damagedWrites += trial.damagedWrites;
  }

  toString(): string {
    const line = (name: string, cells: readonly (string | number)[]): string =>
      name.padEnd(18) + cells.map((cell) => `${cell}`.padStart(11)).join("");
    const row = ([name, cuts]: [string, Place[]]): string =>
      line(name, [cuts.length, ...places.map((at) => cuts.filter((cut) => cut === at).length)]);
    return [
      line("", ["cuts", ...places]),
      ...[...this.rows].map(row).sort(),
      row(["all", this.all]),
      `${this.transfers} transfers checked; the cuts dropped or tore ${this.damagedWrites} writes.`,
    ].join("\n");
  }
}
