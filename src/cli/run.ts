/**
 * The `pacioli` command: finds the subcommand, runs it, and turns what went wrong into one
 * sentence on the error stream and exit code 1. A broken invariant is a bug and keeps its stack.
 *
 * Every command is defined up front, for help and error messages. The code that serves or reads a data file is most of
 * the program, so only the commands that need it load it.
 */

import { BackupError } from "../backup/backup-error.ts";
import { DataFileError } from "../core/data-file-error.ts";
import { UserError } from "../core/user-error.ts";
import { nearest } from "../formats/terminal/nearest.ts";
import type { Terminal } from "../formats/terminal/terminal.ts";
import { visible } from "../formats/terminal/visible.ts";
import { IoBackendError } from "../io/open-io.ts";
import { fileError, isVolumeFailure } from "../native/system/file-errors.ts";
import type { Command } from "./command.ts";
import { CommandError } from "./command-error.ts";
import { amqpCommand } from "./commands/amqp.ts";
import { backupCommand } from "./commands/backup.ts";
import { benchmarkCommand } from "./commands/benchmark.ts";
import { booksCommand } from "./commands/books.ts";
import { certificatesCommand } from "./commands/certificates.ts";
import { connectCommand } from "./commands/connect.ts";
import { developmentCommand } from "./commands/development.ts";
import { exportCommand } from "./commands/export.ts";
import { feedCommand } from "./commands/feed.ts";
import { formatCommand } from "./commands/format.ts";
import { gatewayCommand } from "./commands/gateway.ts";
import { importCommand } from "./commands/import.ts";
import { inspectCommand } from "./commands/inspect.ts";
import { moveCommand } from "./commands/move.ts";
import { recoverCommand } from "./commands/recover.ts";
import { replCommand } from "./commands/repl.ts";
import { resizeCommand, restoreCommand, undoCommand } from "./commands/restore.ts";
import { resubmitCommand } from "./commands/resubmit.ts";
import { retireCommand } from "./commands/retire.ts";
import { simulateCommand } from "./commands/simulate.ts";
import { startCommand } from "./commands/start.ts";
import { statusCommand } from "./commands/status.ts";
import { switchoverCommand } from "./commands/switchover.ts";
import { tokenCommand } from "./commands/token.ts";
import { versionCommand } from "./commands/version.ts";
import { npm } from "./paths.ts";
import { refuseSecretsThroughNpm } from "./secret-arguments.ts";
import { shortageText } from "./shortage.ts";
import { translate } from "./tigerbeetle/arguments.ts";

const byTask: Readonly<Record<string, readonly Command[]>> = {
  "Try it, and keep books": [developmentCommand, booksCommand, replCommand],
  "Run a cluster": [
    formatCommand,
    startCommand,
    statusCommand,
    switchoverCommand,
    inspectCommand,
    recoverCommand,
    resizeCommand,
    retireCommand,
  ],
  "Back up and restore": [backupCommand, restoreCommand, undoCommand, resubmitCommand],
  "Move data in and out": [exportCommand, importCommand, moveCommand, feedCommand, amqpCommand],
  "Give applications access": [gatewayCommand, connectCommand, certificatesCommand, tokenCommand],
  "Examine Pacioli itself": [benchmarkCommand, simulateCommand, versionCommand],
};

export const commands = Object.values(byTask).flat();
const names = commands.map((command) => command.name);

function overview(): string {
  const width = Math.max(...names.map((name) => name.length));
  const row = ({ name, summary }: Command): string => `  ${name.padEnd(width)}  ${summary}`;
  const groups = Object.entries(byTask).map(([task, own]) =>
    [`${task}:`, ...own.map(row)].join("\n"),
  );
  return `Usage: pacioli COMMAND [OPTIONS]

Pacioli is a double-entry ledger database. One data file is one replica.

${groups.join("\n\n")}

'pacioli tigerbeetle COMMAND' behaves as TigerBeetle's command does.
'pacioli COMMAND --help' explains a command. From a clone of the project:
  ${npm} run --silent pacioli -- COMMAND [OPTIONS]
`;
}

/** Resolves with the exit code; never rejects. */
export async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  try {
    return await dispatch(args, terminal);
  } catch (error) {
    // The message may repeat the user's input, so escape control characters.
    terminal.error(`pacioli: ${visible(explain(error))}\n`);
    return 1;
  }
}

/** A message for the user or, for a bug, for the developer. */
export function explain(error: unknown): string {
  if (error instanceof UserError || error instanceof BackupError) return error.message;
  // The data file or the machine refused; those messages are sentences for the user as well.
  if (error instanceof DataFileError || error instanceof IoBackendError) return error.message;
  const shortage = shortageText(error);
  if (shortage !== null) return shortage;
  const { code = "", syscall, path } = Object(error) as NodeJS.ErrnoException;
  if (path !== undefined && isVolumeFailure(code)) return fileError(path, code).message;
  if (code === "EROFS" || (code === "EIO" && syscall !== undefined))
    return `a file cannot be used (${(error as Error).message}); check its disk and the system log.`;
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return `this is a bug; keep a copy of the data file and this text: ${text}`;
}

async function dispatch(args: readonly string[], terminal: Terminal): Promise<number> {
  const [name, ...rest] = args;
  if (name === undefined) {
    terminal.error(overview());
    return 1;
  }
  if (name === "--help" || name === "-h" || name === "help") {
    terminal.out(help(rest));
    return 0;
  }
  if (name === "tigerbeetle") return dispatch(rest, { ...terminal, asTigerBeetle: true });
  if (name === "--version") return find("version").run(rest, terminal);
  if (name.startsWith("-")) throw new CommandError(optionFirst(name));
  refuseSecretsThroughNpm(args);
  const { args: ours, notice } = translate(name, rest);
  if (name === "start") return startCommand.run(ours, { ...terminal, notice });
  const code = await find(name).run(ours, terminal);
  if (notice !== undefined) terminal.error(`pacioli: ${notice}.\n`);
  return code;
}

/** `help`, `help COMMAND`, `help COMMAND ACTION`, and the same with the help's own `--help`. */
function help(words: readonly string[]): string {
  const [topic, stray] = words.filter((word) => word !== "--help" && word !== "-h");
  if (stray !== undefined) {
    const page = commands.find(({ name }) => name === topic)?.helpOn(stray);
    if (page !== undefined) return page;
    throw new CommandError(`help takes one command, but got the extra argument '${stray}'.`);
  }
  return topic === undefined || topic === "help" ? overview() : find(topic).help();
}

function optionFirst(name: string): string {
  const word = name.replace(/^-+/, "").toLowerCase();
  const guess = word === "v" ? "version" : nearest(word, [...names, "help"]);
  return guess === undefined
    ? `the command comes before its options; write 'pacioli COMMAND ${name}' (commands: ${names.join(", ")}).`
    : `there is no option '${name}' before a command; did you mean 'pacioli ${guess}'?`;
}

function find(name: string): Command {
  const found = commands.find((command) => command.name === name);
  if (found !== undefined) return found;
  const guess = nearest(name, names);
  throw new CommandError(
    guess === undefined
      ? `there is no command '${name}'; the commands are ${names.join(", ")}.`
      : `there is no command '${name}'; did you mean '${guess}'?`,
  );
}
