/**
 * The terminal that shows results: its width, and a pager for output taller than the screen. As in other tools, the
 * pager is $PAGER, or else `less`, which exits by itself when there is nothing to scroll. An empty $PAGER disables
 * paging, which is the default on Windows.
 */

import { spawn } from "node:child_process";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { platform } from "../../native/system/platform.ts";

export interface Screen {
  /** Characters in a line. */
  readonly width: number;
  /** Resolves when the reader has seen it. */
  show(text: string): Promise<void>;
}

/** The system shell's exit codes for a program that does not exist. cmd.exe has 9009 in batch files. */
const notFound = platform.posixShell ? [127] : [1, 9009];
const defaultPager = platform.posixShell
  ? `command -v less > /dev/null 2>&1 || exit ${notFound[0]}; exec less`
  : "";

/** @param terminal - Where to write what needs no pager. */
export function openScreen(terminal: Terminal, stdout: NodeJS.WriteStream): Screen {
  // Some terminals do not know their size, or say that it is 0.
  return {
    get width() {
      return stdout.columns || 80;
    },
    async show(text) {
      const lines = text.split("\n").reduce((sum, line) => {
        return sum + Math.max(1, Math.ceil(line.length / (stdout.columns || 80)));
      }, 0);
      const pager = process.env["PAGER"] ?? defaultPager;
      const fits = lines <= (stdout.rows || Number.POSITIVE_INFINITY);
      if (fits || pager.trim() === "" || !process.stdin.isTTY) terminal.out(text);
      else if (!(await page(pager, text))) terminal.out(text);
    },
  };
}

/** Resolves with false when there is no such pager. */
async function page(pager: string, text: string): Promise<boolean> {
  const { stdin } = process;
  const wasRaw = stdin.isRaw;
  const wasPaused = stdin.isPaused();
  // The pager reads the same keys.
  stdin.pause();
  if (wasRaw) stdin.setRawMode(false);
  // Ctrl-C reaches both processes; leave it to the pager.
  const ignore = (): void => {};
  process.on("SIGINT", ignore);
  try {
    return await new Promise<boolean>((resolve) => {
      const child = spawn(pager, {
        shell: true,
        stdio: ["pipe", "inherit", "inherit"],
        env: { LESS: "FRX", LV: "-c", ...process.env },
      });
      child.on("error", () => resolve(false));
      child.on("close", (code) => resolve(!notFound.includes(code ?? 0)));
      // The user may quit the pager before it has read everything.
      child.stdin!.on("error", () => {});
      child.stdin!.end(text);
    });
  } finally {
    process.off("SIGINT", ignore);
    if (wasRaw) stdin.setRawMode(true);
    if (!wasPaused) stdin.resume();
  }
}
