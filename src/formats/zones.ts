/**
 * Time zones, from the database in Node.js. A wall time is what the clocks of a zone show, counted as if it were UTC.
 * Times and offsets are in milliseconds, and offsets are positive east of Greenwich.
 */

import { isZoneAbbreviation } from "../protocol/books/chart.ts";

const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;

export class Zone {
  /** The offsets before and after one day. A look-up takes microseconds, and the rows of a file share their days. */
  private around = { day: Number.NaN, before: 0, after: 0 };

  constructor(
    readonly name: string,
    private readonly offsetAt: (ms: number) => number,
  ) {}

  /** The offsets with which the clocks showed this time: none if they skipped it, two if they repeated it. */
  offsetsOf(wallMs: number): number[] {
    const day = Math.floor(wallMs / dayMs);
    if (day !== this.around.day) {
      this.around = {
        day,
        before: this.offsetAt((day - 1) * dayMs),
        after: this.offsetAt((day + 2) * dayMs),
      };
    }
    const { before, after } = this.around;
    if (before === after) return [before];
    return [before, after].filter((offset) => this.offsetAt(wallMs - offset) === offset);
  }

  /** The first moment of a day, also where the clocks skip or repeat midnight. */
  startOfDay(wallMs: number): number {
    return wallMs - (this.offsetsOf(wallMs)[0] ?? this.around.before);
  }
}

export const utc = new Zone("UTC", () => 0);

/** `Z`, `UTC`, `+01`, `-0330`, `+05:30` or `GMT+1`. */
export function readOffset(text: string): number | undefined {
  if (/^(z|utc?|gmt)$/i.test(text)) return 0;
  const match = /^(?:utc|gmt)?([+-])(\d\d?)(?::?([0-5]\d)(?::([0-5]\d))?)?$/i.exec(text);
  if (match === null || Number(match[2]) > 23) return undefined;
  const [, sign, hours, minutes = 0, seconds = 0] = match;
  return (
    (sign === "-" ? -1000 : 1000) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds))
  );
}

export function formatOffset(offset: number): string {
  return (offset < 0 ? "-" : "+") + new Date(Math.abs(offset)).toISOString().slice(11, 16);
}

/** An offset, a name such as `Europe/Berlin`, or `local` for this machine's zone. */
export function readZone(name: string): Zone | undefined {
  const offset = readOffset(name);
  if (offset !== undefined) return new Zone(name, () => offset);
  if (name === "local")
    return new Zone("the local zone", (ms) => -60_000 * new Date(ms).getTimezoneOffset());
  return isZoneAbbreviation(name) ? undefined : zoneOfChart({ zone: name });
}

/** A stored chart may have an abbreviation, which keeps the meaning that the library gives it. */
export function zoneOfChart({ zone: name }: { readonly zone: string }): Zone | undefined {
  if (name === utc.name) return utc;
  try {
    const format = new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
    return new Zone(name, (ms) => readOffset(format.formatToParts(ms).at(-1)!.value)!);
  } catch {
    return undefined;
  }
}

/** What `date` and databases print, by hours of offset. Some names are used in several parts of the world. */
// biome-ignore format: a table
const abbreviations: readonly (readonly [hours: number, names: string])[] = [
  [-10, "hst"], [-9, "akst hdt"], [-8, "pst akdt"], [-7, "mst pdt"], [-6, "cst mdt"], [-5, "est cdt cst"],
  [-4, "ast edt cdt"], [-3.5, "nst"], [-3, "adt"], [-2.5, "ndt"], [0, "wet"], [1, "cet west wat bst ist"],
  [2, "eet cest cat sast ist"], [3, "eest eat idt msk ast"], [4, "msk"], [5, "pkt"], [5.5, "ist"], [6, "bst"],
  [7, "wib"], [8, "awst hkt sgt wita cst pst"], [9, "jst kst wit"], [9.5, "acst"], [10, "aest"], [10.5, "acdt"],
  [11, "aedt"], [12, "nzst"], [13, "nzdt"],
];

/** The offsets that an abbreviation in lower case can mean. */
export function offsetsNamed(name: string): number[] {
  return abbreviations
    .filter(([, names]) => names.split(" ").includes(name))
    .map(([hours]) => hours * hourMs);
}
