/** The longest pause after each kind of fault has healed. Pauses depend on the machine, so they fail no run. */
import { programs } from "./cluster.ts";

export const subjects = ["replicas", ...programs];

/** The official client decides by itself when to give up a connection. */
const promisedMs = (subject: string): number =>
  ({ replicas: 5000, official: Number.POSITIVE_INFINITY })[subject] ?? 15_000;

export const seconds = (ms: number): string =>
  Number.isFinite(ms) ? (ms / 1000).toFixed(1) : "none";

export class Pauses {
  private readonly longestMs = new Map<string, readonly number[]>();

  /** @param pausesMs - In the order of `subjects`. */
  add(kind: string, pausesMs: readonly number[]): void {
    const before = this.longestMs.get(kind) ?? pausesMs;
    this.longestMs.set(
      kind,
      pausesMs.map((ms, at) => Math.max(ms, before[at]!)),
    );
  }

  toString(): string {
    const promises = subjects.map(promisedMs);
    const row = (title: string, cells: readonly string[]): string =>
      `${title.padEnd(18)}${cells.map((cell) => cell.padStart(11)).join("")}`;
    const cell = (ms: number, at: number): string =>
      `${ms > promises[at]! ? "*" : ""}${seconds(ms)}`;
    return [
      "longest pause after healing, in seconds (* is longer than promised)",
      row("", subjects),
      row("promised", promises.map(seconds)),
      ...[...this.longestMs].map(([kind, pausesMs]) => row(kind, pausesMs.map(cell))).sort(),
    ].join("\n");
  }
}
