/**
 * The shell's history, newest first. Each statement is one entry, even if typed over several lines, because the arrow
 * keys recall one line. The history persists across runs if there is a folder for it.
 */
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { isShellWord } from "./parse.ts";
import { endOfStatements, inOneLine, isBlank } from "./scan.ts";

export const historyMax = 1000;

export class History {
  private readonly newestFirst: string[];
  /** Lines of the statement being typed. The newest entry contains them. */
  private begun: string[] = [];

  constructor(entries: readonly string[]) {
    this.newestFirst = entries.slice(0, historyMax);
  }

  get entries(): readonly string[] {
    return this.newestFirst;
  }

  add(line: string): void {
    if (isBlank(line)) return;
    // A shell command inside a statement is not part of it.
    if (this.begun.length > 0 && isShellWord(line)) return;
    if (this.begun.length > 0) this.newestFirst.shift();
    const alone = isShellWord(line);
    this.begun.push(line);
    const entry = inOneLine(this.begun);
    const earlier = this.newestFirst.indexOf(entry);
    if (earlier >= 0) this.newestFirst.splice(earlier, 1);
    this.newestFirst.unshift(entry);
    this.newestFirst.length = Math.min(this.newestFirst.length, historyMax);
    const end = endOfStatements(line);
    if (alone || (end > 0 && isBlank(line.slice(end)))) this.begun = [];
  }

  /** Abandons the current statement. Its text stays in the history. */
  drop(): void {
    this.begun = [];
  }
}

/** The history file, placed according to the XDG Base Directory Specification; null for users without a home. */
function historyFile(): string | null {
  try {
    const state = process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
    return join(state, "pacioli", "repl-history");
  } catch {
    return null; // The user has no passwd entry, as in a container with a numeric user id.
  }
}

export function readHistory(): History {
  const file = historyFile();
  try {
    return new History(file === null ? [] : readFileSync(file, "utf8").split("\n").filter(Boolean));
  } catch {
    // The file does not exist on the first run, and an unreadable one is not worth a message.
    return new History([]);
  }
}

export function writeHistory({ entries }: History): void {
  const file = historyFile();
  if (file === null || entries.length === 0) return;
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, `${entries.join("\n")}\n`);
    // Statements contain accounts and amounts, so keep the file private.
    chmodSync(file, 0o600);
  } catch {
    // If the home directory is not writable, only the history is lost.
  }
}
