/** The log of a command that runs until it is stopped: one line per event on the error stream, as text or JSON. */

import type { LogCode, LogLevel } from "../core/log.ts";
import { version } from "../core/version.ts";
import { leftOutText } from "./server-output.ts";

export const logLevels = ["error", "warn", "info", "debug"] as const satisfies LogLevel[];
export const logFormats = ["pretty", "json"] as const;
export type LogFormat = (typeof logFormats)[number];

export interface LogOutput {
  error(text: string): void;
  /**
   * Marks all further output as a running server's log, which never waits for a stalled reader. Texts on the error
   * stream beyond a limit are then dropped.
   * @param leftOut - Builds the text that reports how many were dropped.
   */
  beginServing?(leftOut: (count: number) => string): void;
}

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
}

/** Where a replica is when it logs. `op` is the head of its log. */
export interface LogPosition {
  readonly replica: number;
  readonly view: number;
  readonly op: number;
}

/**
 * From now on, the terminal never waits for a stalled reader. The first line names the version. It waits for the
 * second, so that a command that cannot start prints only its error.
 * @returns The function that logs.
 */
export function beginLog(
  logging: LogOptions,
  terminal: LogOutput,
  position: () => LogPosition | null = () => null,
  namesVersion = true,
): (level: LogLevel, text: string, code?: LogCode) => void {
  const shows = (level: LogLevel): boolean =>
    logLevels.indexOf(level) <= logLevels.indexOf(logging.level);
  function line(level: LogLevel, message: string, code?: LogCode): string {
    const time = new Date().toISOString();
    return logging.format === "json"
      ? `${JSON.stringify({ time, level, message, code, ...position() })}\n`
      : `${time} ${level.padEnd(5)} ${message}${code === undefined ? "" : ` [${code}]`}\n`;
  }
  terminal.beginServing?.((count) => line("warn", leftOutText(count), "log_dropped"));
  namesVersion &&= shows("info");
  return (level, text, code) => {
    if (!shows(level)) return;
    if (namesVersion)
      terminal.error(line("info", `pacioli ${version} on Node.js ${process.version}`));
    namesVersion = false;
    terminal.error(line(level, text, code));
  };
}
