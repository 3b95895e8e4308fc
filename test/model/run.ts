/**
 * A run of the model, as scripts/model.mjs stores it:
 *
 *   # -DOPS=1 -DVOTES=2 -DBUG=log_by_op      Spin's options
 *   leave 2 0 | normal 1/1 0/0 | …           a step, and the state of each replica after it
 *   lost                                     what went wrong in the end, if anything did
 *
 * A replica's state is its status, its view and log view, its executed and committed op, and its log. A log shows the
 * view that prepared each op. `1-` is a header without its prepare, `0-` a gap, and `c` an op that the checkpoint
 * covers. The stored runs come from Spin 6.5.2.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface Step {
  readonly name: string;
  readonly args: readonly number[];
  readonly state: string;
}

export interface Run {
  readonly name: string;
  /** The rules that the model broke. */
  readonly switches: readonly string[];
  readonly steps: readonly Step[];
  /** `lost`, `stale` or `stuck`; `sound` if nothing went wrong. */
  readonly verdict: string;
}

function parseStep(line: string): Step {
  const [step, ...states] = line.split(" | ");
  const [name, ...args] = step!.trim().split(" ");
  return { name: name!, args: args.map(Number), state: states.join(" | ") };
}

export function readRuns(folder: string): Run[] {
  return readdirSync(folder).map((file) => {
    const [options, ...lines] = readFileSync(join(folder, file), "utf8").trimEnd().split("\n");
    const verdict = lines.at(-1)!.includes("|") ? "sound" : lines.pop()!;
    const switches = [...options!.matchAll(/-DBUG2?=(\w+)/g)].map((match) => match[1]!);
    return { name: file.replace(/\.txt$/, ""), switches, steps: lines.map(parseStep), verdict };
  });
}
