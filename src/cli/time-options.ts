/** Options that are times. They stay text until all options are parsed, because `--zone` may follow them. */

import type { Terminal } from "../formats/terminal/terminal.ts";
import { otherUnitText, readTime, TimeError, type TimeRules } from "../formats/timestamps.ts";
import { readZone, type Zone } from "../formats/zones.ts";
import { CommandError } from "./command-error.ts";
import type { Option } from "./options.ts";

export const zoneOption: Option<Zone | undefined> = {
  valueName: "ZONE",
  help: "Zone of times that name none: UTC, Europe/Berlin, +01:00, or local",
  defaultText: "",
  required: false,
  initial: undefined,
  parse(given) {
    const zone = readZone(given);
    if (zone !== undefined) return zone;
    throw new CommandError(
      `--zone must be UTC, a name such as Europe/Berlin, an offset such as +01:00, or local, not '${given}'.`,
    );
  },
};

/** The value of `--name` in nanoseconds. @throws {CommandError} */
export function timeOf(name: string, given: string, rules: TimeRules): bigint {
  try {
    const ns = readTime(given, rules);
    if (ns < 2n ** 63n) return ns;
    throw new TimeError("is too far in the future; give an earlier time");
  } catch (error) {
    if (!(error instanceof TimeError)) throw error;
    throw new CommandError(
      `--${name} must be a time with a zone, but '${given}' ${error.message}.`,
    );
  }
}

/** The value of an `--until` that may also be an op. @throws {CommandError} */
export function timeOrOpOf(
  { until, zone }: { readonly until: string | undefined; readonly zone: Zone | undefined },
  terminal: Terminal,
): { time: bigint } | { op: number } | null {
  if (until === undefined) return null;
  if (!/^\d{1,15}$/.test(until)) return { time: timeOf("until", until, { zone, isEnd: true }) };
  // A busy cluster does reach such ops, so this is no error.
  const doubt = until.length < 10 ? undefined : otherUnitText(BigInt(until));
  if (doubt !== undefined)
    terminal.error(`pacioli: --until=${until} is read as an op, but ${doubt}.\n`);
  return { op: Number(until) };
}
