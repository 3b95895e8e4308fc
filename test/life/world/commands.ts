/**
 * Runs `pacioli` commands in this process, and interrupts them. A command here cannot be killed, so an interruption
 * takes away what it depends on: its terminal, its connection, or its permission to go on.
 *
 * Invariant: no application makes a call while a command runs, so every request belongs to the command.
 */
import { readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { run } from "../../../src/cli/run.ts";
import { Queue } from "../../../src/client/queue.ts";
import { ErrorCodes } from "../../../src/core/request-error.ts";
import { UserError } from "../../../src/core/user-error.ts";

export type Interruption =
  /** Printing fails at the first line that matches. */
  | { readonly atLine: RegExp }
  /** Its client closes when it makes this request, counted from 1. */
  | { readonly atRequest: number }
  /** It gets SIGTERM as soon as it handles that. */
  | { readonly bySignal: true };

export interface Printed {
  readonly status: number;
  /** Both streams. */
  readonly text: string;
  readonly stdout: string;
  /** False also if the command had ended before its interruption. */
  readonly interrupted: boolean;
}

export async function runCommand(args: readonly string[], how?: Interruption): Promise<Printed> {
  const printed = { status: -1, text: "", stdout: "", interrupted: false };
  const { add } = Queue.prototype;
  if (how && "atRequest" in how) {
    let requests = 0;
    Queue.prototype.add = function (this: Queue, ...call) {
      add.apply(this, call);
      requests += 1;
      if (requests !== how.atRequest) return;
      printed.interrupted = true;
      queueMicrotask(() => this.close(ErrorCodes.ERR_CLIENT_CLOSED));
    };
  }
  const others = process.listeners("SIGTERM");
  const ending = run(args, {
    interactive: false,
    out(text) {
      printed.text += text;
      printed.stdout += text;
      if (!(how && "atLine" in how && how.atLine.test(text))) return;
      printed.interrupted = true;
      throw new UserError("the terminal is gone.");
    },
    error(text) {
      printed.text += text;
    },
  }).then((status) => {
    printed.status = status;
  });
  while (how && "bySignal" in how && printed.status === -1 && !printed.interrupted) {
    const handler = process.listeners("SIGTERM").find((listener) => !others.includes(listener));
    handler?.("SIGTERM");
    printed.interrupted = handler !== undefined;
    await nextTurn();
  }
  await ending;
  Queue.prototype.add = add;
  return printed;
}

/** Of a file that a command has written. */
export const linesOf = (path: string): string[] =>
  readFileSync(path, "utf8").trimEnd().split(/\r?\n/);

/** The number that a command has printed in the pattern's first group, or 0 if it has no such line. */
export function countIn({ text }: Printed, pattern: RegExp): number {
  return Number(pattern.exec(text)?.[1]?.replaceAll(",", "") ?? 0);
}
