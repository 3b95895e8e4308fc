/** The log of a command that runs until it is stopped: one line per event on the error stream, as text or JSON. */
import type { Terminal } from "./command.ts";
import { type LogFormat, type LogLevel, logLevels } from "./server-options.ts";
import { leftOutText } from "./server-output.ts";

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
}

/** From now on, the terminal never waits for a stalled reader. @returns The function that logs. */
export function beginLog(
  logging: LogOptions,
  terminal: Terminal,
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
