/** Prints the status once, or every second. */
import { setTimeout as sleep } from "node:timers/promises";
import { formatJson } from "../../formats/terminal/output.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { endBy, watchForStop } from "../../service/stop-signals.ts";
import { patienceMs, type ReplicaAnswer } from "../../tools/status/cluster-status.ts";
import { judge } from "../../tools/status/judge.ts";
import { statusText } from "./status-text.ts";

type Ask = () => Promise<readonly ReplicaAnswer[]>;

const retryMs = 200;
const watchMs = 1000;

/** Moves the cursor to the top left corner and erases the screen from there. */
const clearScreen = "\u001b[H\u001b[J";

/** Resolves with the exit code. */
export async function showStatus(ask: Ask, json: boolean, terminal: Terminal): Promise<number> {
  const startMs = performance.now();
  for (;;) {
    const replies = await ask();
    const status = judge(replies);
    // Replicas listen a moment before they have found each other and agree on the time. Scripts ask right then.
    const mayBeStarting = !status.healthy && status.leader !== null;
    if (!mayBeStarting || performance.now() - startMs >= patienceMs) {
      terminal.out(json ? formatJson(status) : statusText(status, replies));
      return status.healthy ? 0 : 1;
    }
    await sleep(retryMs);
  }
}

/** Resolves with 0 after a stop signal, or when the output's reader has gone. */
export async function watchStatus(ask: Ask, json: boolean, terminal: Terminal): Promise<number> {
  const stopped = new AbortController();
  const { signal } = stopped;
  const stop = (): void => stopped.abort();
  const endWatch = watchForStop({ stop, abort: endBy });
  process.stdout.once("error", stop);
  const redraws = process.stdout.isTTY && process.env["TERM"] !== "dumb";
  while (!signal.aborted) {
    const nextMs = performance.now() + watchMs;
    const replies = await ask();
    if (signal.aborted) break;
    const status = judge(replies);
    const time = new Date().toISOString();
    if (json) terminal.out(`${JSON.stringify(JSON.parse(formatJson({ time, ...status })))}\n`);
    else terminal.out(`${redraws ? clearScreen : ""}${time}\n${statusText(status, replies)}\n`);
    // It rejects only on a stop.
    await sleep(Math.max(0, nextMs - performance.now()), undefined, { signal }).catch(() => {});
  }
  process.stdout.off("error", stop);
  endWatch();
  return 0;
}
