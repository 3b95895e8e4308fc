/** The process entry point. It handles only the streams and the exit code; see run.ts for the rest. */
import { isatty } from "node:tty";
import type { Terminal } from "./command.ts";
import { explain, run } from "./run.ts";
import { neverWait, ServerOutput, written } from "./server-output.ts";

/** What a server said last is waited for so long, if its reader does not take it. Milliseconds. */
const lastWordsMs = 3000;

const streams = [process.stdout, process.stderr];
const terminals = [0, 1, 2].filter(isatty);

/** The log, once the process serves. */
let log: ServerOutput | null = null;

const terminal: Terminal = {
  out: (text) => void process.stdout.write(text),
  error: (text) => void (log ?? process.stderr).write(text),
  interactive: process.stderr.isTTY === true,
  beginServing(leftOut) {
    streams.forEach(neverWait);
    log ??= new ServerOutput(process.stderr, leftOut);
  },
};

// A reader that goes away (`pacioli inspect … | head`) ends the output, not the program; nor does
// a log that cannot be written end a server.
process.stderr.on("error", () => {});
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  // So does a terminal that was closed; its server stops by itself.
  if (error.code === "EPIPE" || process.stdout.isTTY) return;
  terminal.error(`pacioli: the output cannot be written (${error.code}); is that disk full?\n`);
  if (log === null) process.exit(1);
});

// What a callback throws: memory that the system does not have, or a broken invariant, after which
// nothing may run on.
process.on("uncaughtException", (error) => {
  terminal.error(`pacioli: ${explain(error)}\n`);
  process.exit(1);
});

process.exitCode = await run(process.argv.slice(2), terminal);
// What a stalled reader has not taken would keep the process alive.
if (log !== null && !(await written(streams, lastWordsMs))) process.exit();
// When it ends, Node.js sets terminals back, and aborts when one is gone: end as that is usual then.
if (log !== null && !terminals.every(isatty)) process.kill(process.pid, "SIGHUP");
