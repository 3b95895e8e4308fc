/**
 * The shell's input: a terminal with prompt, completion and history, or a file or pipe. With a file or pipe, nothing is
 * executed after a failed statement, unless `--keep-going` is given.
 */
import { createInterface, type Interface } from "node:readline";
import { Readable, type Writable } from "node:stream";
import { StringDecoder } from "node:string_decoder";
import { UserError } from "../../core/user-error.ts";
import { EncodingError } from "../../formats/decode-text.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { complete } from "./complete.ts";
import { historyMax, readHistory, writeHistory } from "./history.ts";
import { InputText } from "./input-text.ts";
import { isExit } from "./parse.ts";
import { askForMarks, endMarks, Paste } from "./paste.ts";
import { Search } from "./search.ts";
import type { Shell } from "./shell.ts";

/** On exit, the shell waits this long for each outstanding reply. Milliseconds. */
const leaveAfterMs = 3000;

/**
 * @param isFile - A file ends where its author saved it. A pipe can also end because its writer was killed.
 * @throws {UserError} when the input is not text.
 */
export async function readScript(
  shell: Shell,
  input: Readable,
  isFile = false,
  encoding?: string,
): Promise<void> {
  const text = new InputText(encoding);
  const execute = async (lines: readonly string[]): Promise<void> => {
    for (const line of lines) {
      if (shell.stopped) return;
      await shell.line(line);
    }
  };
  try {
    for await (const bytes of input) {
      await execute(text.push(bytes as Buffer));
      if (shell.stopped) return;
    }
    await execute(text.end());
  } catch (error) {
    if (error instanceof EncodingError) return shell.breakOff(error.message);
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (syscall !== "read") throw error;
    throw new UserError(`the input cannot be read (${code}); give a file or a pipe.`);
  }
  if (!shell.stopped) await shell.finish(text.cut && !isFile);
}

export async function readTerminal(
  shell: Shell,
  terminal: Terminal,
  input: Readable,
  output: Writable,
): Promise<void> {
  const history = readHistory();
  const keys = new Keys(input);
  const lines = createInterface({
    input: keys,
    output,
    terminal: true,
    completer: (line: string) => complete(shell.begun, line),
    history: [...history.entries],
    historySize: historyMax,
  });
  /** The line editor's own list, which may be changed. */
  let recalled: string[] = [];
  lines.on("history", (entries: string[]) => {
    recalled = entries;
  });
  const show = (line: string): void => {
    // Clear the line on both sides of the cursor.
    lines.write(null, { ctrl: true, name: "e" });
    lines.write(null, { ctrl: true, name: "u" });
    if (line !== "") lines.write(line);
  };
  const search = new Search(
    {
      get line() {
        return lines.line;
      },
      show(prompt, line) {
        lines.setPrompt(prompt ?? promptOf(shell));
        show(line);
      },
      type: (text) => keys.type(text),
    },
    () => history.entries,
  );
  const decoder = new StringDecoder("utf8");
  const paste = new Paste();
  /** A statement of the text that is being pasted has failed. */
  let spoilt = false;
  input.on("data", (bytes: Buffer) => {
    paste.read(decoder.write(bytes), (text) => search.keys(text));
    spoilt &&= paste.active;
  });
  const isTerminal = (output as Partial<NodeJS.WriteStream>).isTTY === true;
  if (isTerminal) output.write(askForMarks);
  input.on("end", () => keys.push(null));
  // Lines that were typed while an earlier one is executed wait here, where Ctrl-C reaches them.
  const typed: string[] = [];
  let working: Promise<void> | null = null;
  let closed = false;
  let leaving = false;
  let patience: NodeJS.Timeout | undefined;
  const limitPatience = (): void => {
    clearTimeout(patience);
    if (leaving) patience = setTimeout(() => shell.abandon(), leaveAfterMs);
  };
  const leave = (): void => {
    leaving = true;
    if (working !== null) limitPatience();
  };
  const work = async (): Promise<void> => {
    while (typed.length > 0 && !shell.ended) {
      limitPatience();
      const { failures } = shell;
      await shell.line(typed.shift()!);
      if (shell.failures > failures) {
        dropPasted(typed, terminal);
        // Also drop a statement that began after the failed one, on the same line.
        shell.drop();
        history.drop();
        spoilt = paste.active;
      }
    }
    clearTimeout(patience);
    working = null;
    leaving = closed;
    if (shell.ended) lines.close();
    else if (!closed && !search.active) prompt(lines, shell);
  };
  lines.on("SIGINT", () => {
    typed.length = 0;
    shell.drop();
    history.drop();
    show("");
    terminal.out("\n");
    prompt(lines, shell);
  });
  terminal.out("Type 'help;' for examples, 'exit;' to leave.\n");
  prompt(lines, shell);
  await new Promise<void>((resolve, reject) => {
    lines.on("line", (line) => {
      if (spoilt) return;
      history.add(line);
      recalled.splice(0, recalled.length, ...history.entries);
      typed.push(line);
      if (isExit(line)) leave();
      working ??= work();
      working.catch(reject);
    });
    lines.on("close", () => {
      closed = true;
      input.pause();
      if (isTerminal) output.write(endMarks);
      leave();
      resolve();
    });
  });
  await working;
  writeHistory(history);
}

/**
 * Drops the lines that arrived before a refusal, such as pasted statements: the user wrote them without seeing it.
 * Keeps a request to exit.
 */
function dropPasted(typed: string[], terminal: Terminal): void {
  const kept = typed.filter(isExit).slice(0, 1);
  const dropped = typed.filter((line) => line.trim() !== "").length - kept.length;
  typed.splice(0, typed.length, ...kept.map(() => "exit"));
  if (dropped > 0) {
    const lines = dropped === 1 ? "line" : `${dropped} lines`;
    terminal.error(`Skipped the ${lines} entered after the failed statement.\n`);
  }
}

const promptOf = (shell: Shell): string => (shell.begun.trim() === "" ? "pacioli> " : "     ... ");

function prompt(lines: Interface, shell: Shell): void {
  lines.setPrompt(promptOf(shell));
  lines.prompt();
}

/** The line editor's input: the terminal's keys that the search does not consume. */
class Keys extends Readable {
  constructor(private readonly terminal: Readable & { setRawMode?(mode: boolean): unknown }) {
    super();
  }

  override _read(): void {}

  /** Synchronous, because the search then reads the line editor's result. */
  type(text: string): void {
    this.emit("data", Buffer.from(text));
  }

  /** The line editor wants each key as it is pressed. */
  setRawMode(mode: boolean): void {
    this.terminal.setRawMode?.(mode);
  }
}
