/** Defines subcommands. One table of options drives both the parser and the help text. */
import type { Terminal } from "../formats/terminal/terminal.ts";
import {
  type OptionTable,
  type OptionValues,
  type Parsed,
  parseOptions,
  type Syntax,
} from "./options.ts";

/** A whole command, its option types erased: what the dispatcher holds. */
export interface Command {
  readonly name: string;
  readonly summary: string;
  readonly options: OptionTable;
  /** @param topic - One of the command's actions. Undefined if it has no such action. */
  helpOn(topic: string): string | undefined;
  help(): string;
  /** Resolves with the exit code. Rejects with CommandError for a user error. */
  run(args: readonly string[], terminal: Terminal): Promise<number>;
}

export interface HelpPage<Table extends OptionTable = OptionTable> extends Syntax<Table> {
  /** Paragraphs under the usage line. */
  readonly description: string;
}

interface CommandSpec<Table extends OptionTable> extends HelpPage<Table> {
  /** One line, for the list of commands. */
  readonly summary: string;
  /** For a command with actions: the page of the one that its first argument names. */
  pageOf?(topic: string): HelpPage | undefined;
  run(
    values: OptionValues<Table>,
    positionals: readonly string[],
    terminal: Terminal,
    parsed: Parsed<Table>,
  ): Promise<number>;
}

export function defineCommand<const Table extends OptionTable>(spec: CommandSpec<Table>): Command {
  const helpOn = (topic: string): string | undefined => {
    const page = spec.pageOf?.(topic);
    return page && helpText(page);
  };
  return {
    name: spec.name,
    summary: spec.summary,
    options: spec.options,
    helpOn,
    help: () => helpText(spec),
    async run(args, terminal) {
      const parsed = parseOptions(spec, args);
      if (parsed.help) {
        terminal.out(helpOn(firstArgument(spec.options, args)) ?? helpText(spec));
        return 0;
      }
      return spec.run(parsed.values, parsed.positionals, terminal, parsed);
    },
  };
}

/** Of a command line that may be wrong in any way. In `--book income`, the word is the option's value. */
function firstArgument(options: OptionTable, args: readonly string[]): string {
  const takesValue = (arg = ""): boolean =>
    arg.startsWith("--") && Boolean(options[arg.slice(2)]?.valueName);
  return args.find((arg, at) => !arg.startsWith("-") && !takesValue(args[at - 1])) ?? "";
}

const lineWidth = 80;

function helpText(spec: HelpPage): string {
  const names = Object.keys(spec.options);
  const required = names.filter((name) => spec.options[name]!.required);
  const usage = [
    `pacioli ${spec.name}`,
    ...required.map((name) => `--${name}=${spec.options[name]!.valueName}`),
    ...(names.length > required.length ? ["[OPTIONS]"] : []),
    ...spec.positionals,
  ].join(" ");

  const sections = [`Usage: ${usage}`, wrap(spec.description, 0)];
  if (names.length > 0) {
    const rows = names.map((name) => {
      const option = spec.options[name]!;
      const left = option.valueName === "" ? `--${name}` : `--${name}=${option.valueName}`;
      const right =
        option.defaultText === "" ? option.help : `${option.help} [${option.defaultText}]`;
      return `  ${left}\n${wrap(right, 6)}`;
    });
    sections.push(`Options:\n${rows.join("\n")}`);
  }
  if (spec.examples.length > 0) {
    sections.push(`Examples:\n${spec.examples.map((line) => `  ${line}`).join("\n")}`);
  }
  return `${sections.join("\n\n")}\n`;
}

/** Breaks paragraphs into lines that start with `indent` spaces; indented input lines are kept. */
function wrap(text: string, indent: number): string {
  const margin = " ".repeat(indent);
  const lines: string[] = [];
  for (const paragraph of text.split("\n")) {
    if (paragraph === "" || paragraph.startsWith(" ")) {
      lines.push(paragraph === "" ? "" : margin + paragraph);
      continue;
    }
    let line = "";
    for (const word of paragraph.split(" ")) {
      if (line !== "" && indent + line.length + 1 + word.length > lineWidth) {
        lines.push(margin + line);
        line = word;
      } else {
        line = line === "" ? word : `${line} ${word}`;
      }
    }
    lines.push(margin + line);
  }
  return lines.join("\n");
}
