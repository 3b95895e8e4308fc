/** A child process that dies fails its test at once, with its last words. Otherwise the test would wait for its timeout. */
import type { ChildProcess } from "node:child_process";
import { channel } from "node:diagnostics_channel";

/** An error that is published here fails the running tests (runner.ts). A channel survives `vi.resetModules`. */
export const unexpectedDeaths = channel("pacioli.test.unexpected-deaths");

/** The exit code or the signal, and null while it runs. */
export const endOf = (child: ChildProcess) => child.exitCode ?? child.signalCode;

/** It has ended, and its last output has arrived. */
export function hasEnded(child: ChildProcess): boolean {
  return endOf(child) !== null && !child.stdout?.readable && !child.stderr?.readable;
}

/** What the child prints next. Rejects if it ends first. */
export function nextOutput(child: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    let said = "";
    const ended = (): void => reject(new Error(`the child ended with ${endOf(child)}:\n${said}`));
    if (hasEnded(child)) ended();
    child.stderr?.on("data", (chunk) => {
      said += chunk;
    });
    child.stdout!.once("data", (chunk) => resolve(String(chunk)));
    child.once("error", reject).once("close", ended);
  });
}
