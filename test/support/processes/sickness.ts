/** Makes the machine of a running server sick, from outside. Each function returns the cure. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../../src/service/project-root.ts";

export type Cure = () => void;

/** What a server needs so that its disk can be slowed. Its data file must be its last argument. */
export const slowableDisk = {
  nodeOption: `--require=${join(projectRoot, "test", "support", "processes", "slow-disk.cjs")}`,
  startOption: "--backend=portable",
} as const;

/** The delay of a disk that finishes nothing. */
export const hung = Number.POSITIVE_INFINITY;

/** Delays each read and write of a `slowableDisk`, also across restarts. */
export function slowDisk(dataFile: string, delayMs: number): Cure {
  const set = (ms: number): void => {
    writeFileSync(`${dataFile}.delay.new`, `${ms}`);
    renameSync(`${dataFile}.delay.new`, `${dataFile}.delay`);
  };
  set(delayMs);
  return () => set(0);
}

/** Lets a process run for 10 ms of every 100, as a CPU quota does that it has outgrown. */
export function starve(signal: (name: NodeJS.Signals) => void): Cure {
  let timer: NodeJS.Timeout;
  const turn = (runs: boolean): void => {
    signal(runs ? "SIGCONT" : "SIGSTOP");
    timer = setTimeout(turn, runs ? 10 : 90, !runs);
  };
  turn(false);
  return () => {
    clearTimeout(timer);
    signal("SIGCONT");
  };
}
