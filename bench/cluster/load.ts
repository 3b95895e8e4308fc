/** Runs `pacioli benchmark` as a child process. */
import { spawn } from "node:child_process";
import { mainScript } from "../../test/support/processes/server.ts";

/** What `pacioli benchmark --json` prints, as far as it is used here. */
export interface Figures {
  readonly transfersPerSecond: number;
  readonly latencyMs: { readonly p50: number; readonly p99: number; readonly max: number };
}

/** The cluster's processes are children of this one, which has to read what they say meanwhile. */
export function benchmark(args: readonly string[]): Promise<Figures> {
  const child = spawn(process.execPath, [mainScript, "benchmark", "--json", ...args], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (some: string) => {
    text += some;
  });
  return new Promise((resolve, reject) => {
    child.on("close", (status) => {
      if (status === 0) resolve(JSON.parse(text) as Figures);
      else reject(new Error(`'${args.join(" ")}' ended with ${status}`));
    });
  });
}

export function median(numbers: readonly number[]): number {
  return [...numbers].sort((a, b) => a - b)[Math.floor(numbers.length / 2)]!;
}
