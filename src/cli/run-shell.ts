/** Runs the shell: connects, reads the input, and returns the exit code. */

import { fstatSync } from "node:fs";
import { createClient } from "../client/client.ts";
import type { Terminal } from "../formats/terminal/terminal.ts";
import type { Zone } from "../formats/zones.ts";
import { readScript, readTerminal } from "../tools/shell/input.ts";
import { openScreen } from "../tools/shell/screen.ts";
import { Shell } from "../tools/shell/shell.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import type { ClientCredentials } from "./client-credentials.ts";
import { CommandError } from "./command-error.ts";

/** Timeout for the first connection. Milliseconds. */
const connectTimeoutMs = 5_000;

interface ShellOptions {
  readonly addresses: readonly SocketAddress[];
  readonly cluster: bigint;
  /** Statements to execute instead of those of the input. */
  readonly command: string | undefined;
  readonly encoding: string | undefined;
  readonly zone: Zone | undefined;
  readonly json: boolean;
  readonly keepGoing: boolean;
  readonly credentials: ClientCredentials | undefined;
}

/** Resolves with the exit code: 1 when something could not be executed or was refused. */
export async function runShell(options: ShellOptions, terminal: Terminal): Promise<number> {
  const { command, json, keepGoing } = options;
  const { stdin, stdout } = process;
  const input = command === undefined ? fstatSync(stdin.fd) : null;
  // Node.js reads a folder as an empty file.
  if (input?.isDirectory()) {
    throw new CommandError("the input is a folder; give a file or a pipe.");
  }
  const client = createClient({
    cluster_id: options.cluster,
    replica_addresses: options.addresses.map(({ host, port }) => formatAddress(host, port)),
    connectTimeoutMs,
    ...options.credentials?.watchForClient(),
  });
  const typed = stdin.isTTY === true;
  const shell = new Shell(client, terminal, json, {
    zone: options.zone,
    script: command === undefined && !typed,
    // A user at a terminal sees the result of the previous line.
    keepGoing: keepGoing || (command === undefined && typed && !terminal.interactive),
    screen: stdout.isTTY ? openScreen(terminal, stdout) : null,
  });
  try {
    if (command !== undefined) await shell.execute(command);
    else if (typed && terminal.interactive) await readTerminal(shell, terminal, stdin, stdout);
    else await readScript(shell, stdin, input!.isFile(), options.encoding);
  } finally {
    options.credentials?.reloader.stop();
    client.destroy();
  }
  return shell.failed ? 1 : 0;
}
