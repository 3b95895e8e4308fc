/** The log of a command that runs until it is stopped: one line per event on the error stream, as text or JSON. */
import { leftOutText } from "./server-output.ts";

export const logLevels = ["error", "warn", "info", "debug"] as const;
export const logFormats = ["pretty", "json"] as const;
export type LogLevel = (typeof logLevels)[number];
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

/** From now on, the terminal never waits for a stalled reader. @returns The function that logs. */
export function beginLog(
  logging: LogOptions,
  terminal: LogOutput,
): (level: LogLevel, text: string) => void {
  const levelMax = logLevels.indexOf(logging.level);
  const line = logging.format === "json" ? jsonLine : prettyLine;
  terminal.beginServing?.((count) => line("warn", leftOutText(count)));
  return (level, text) => {
    if (logLevels.indexOf(level) <= levelMax) terminal.error(line(level, text));
  };
}

function prettyLine(level: LogLevel, text: string): string {
  return `${new Date().toISOString()} ${level.padEnd(5)} ${text}\n`;
}

/** For programs that gather logs: one object a line. */
function jsonLine(level: LogLevel, message: string): string {
  return `${JSON.stringify({ time: new Date().toISOString(), level, message })}\n`;
}
