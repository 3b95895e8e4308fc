/** The process entry point. It handles only the streams and the exit code; see run.ts for the rest. */
import { parse } from "node:path";
import { isatty } from "node:tty";
import type { Terminal } from "../formats/terminal/terminal.ts";
import { neverWait, ServerOutput, written } from "../service/server-output.ts";
import { explain, run } from "./run.ts";
import { hideSecrets } from "./secret-arguments.ts";

/** How long to wait for a stalled reader to take a server's last output. Milliseconds. */
const lastWordsMs = 3000;

/** Output that may wait in memory. Up to here, a pager keeps no data file or session open. Characters. */
const unreadMax = 2 ** 23;

const streams = [process.stdout, process.stderr];
const terminals = [0, 1, 2].filter(isatty);

/** The log, once the process has started to serve. */
let log: ServerOutput | null = null;
let hasReader = true;

const terminal: Terminal = {
  out: (text) => void process.stdout.write(text),
  async wantsMore() {
    if (process.stdout.writableLength > unreadMax)
      await new Promise((resolve) => process.stdout.write("", resolve));
    return hasReader;
  },
  error: (text) => void (log ?? process.stderr).write(text),
  interactive: process.stderr.isTTY === true,
  beginServing(leftOut) {
    streams.forEach(neverWait);
    log ??= new ServerOutput(process.stderr, leftOut);
  },
};

// A reader that goes away (`pacioli inspect … | head`) ends the output, not the program. A log that cannot be written
// does not stop a server either.
process.stderr.on("error", () => {});
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  hasReader = false;
  // A closed terminal is ignored too: its server stops on SIGHUP.
  if (error.code === "EPIPE" || process.stdout.isTTY) return;
  terminal.error(`pacioli: the output cannot be written (${error.code}); is that disk full?\n`);
  if (log === null) process.exit(1);
});

// An exception from a callback means that memory has run out or an invariant is broken. The process must not continue.
process.on("uncaughtException", (error) => {
  terminal.error(`pacioli: ${explain(error)}\n`);
  process.exit(1);
});

// Node.js leaves the name of a link in the arguments.
const dialect = parse(process.argv[1] ?? "").name === "tigerbeetle" ? ["tigerbeetle"] : [];
const args = [...dialect, ...process.argv.slice(2)];
hideSecrets(args);
process.exitCode = await run(args, terminal);
// Output that a stalled reader has not taken would keep the process alive.
if (log !== null && !(await written(streams, lastWordsMs))) process.exit();
// On exit, Node.js restores terminal settings and aborts if a terminal is gone. End by SIGHUP instead, as is usual.
if (log !== null && !terminals.every(isatty)) process.kill(process.pid, "SIGHUP");
