/**
 * Lines of a log that are about something, few enough to be read: the whole life of ops and requests, in which
 * nothing decisive is left out, or only how it ended. `…` stands for lines that are left out.
 */
import { type LogEvent, logLine } from "./trace.ts";

/** How it began, and how it ended. */
const firstLines = 8;
const lastLines = 24;
/** Of those between: what decides the fate of an op, and the first line of each kind. */
const decisiveLines = 40;

export interface Line {
  readonly event: LogEvent;
  /** Several may have done the same one after the other. */
  who: string;
}

/** What it is about, with the names of clients before the first digits of their sessions' ids. */
function headOf(head: string, about: string, clients: ReadonlyMap<string, string>): string {
  const named = about.replace(/\b[0-9a-f]{8}\b/g, (id) => {
    const client = clients.get(id);
    return client === undefined ? id : `${client} ${id}`;
  });
  return `${head} ${named}:\n`;
}

export function addWho(line: Line, who: string): void {
  if (!line.who.split(" ").includes(who)) line.who += ` ${who}`;
}

/** The last lines about something. */
export class Ending {
  private readonly lines: Line[] = [];

  constructor(
    /** What they are about; empty: nothing. */
    private readonly about: string,
    private readonly concerns: (event: LogEvent) => boolean,
  ) {}

  get empty(): boolean {
    return this.lines.length === 0;
  }

  take(event: LogEvent): void {
    if (this.about === "" || !this.concerns(event)) return;
    this.lines.push({ event, who: event.who });
    if (this.lines.length > 2 * lastLines) this.lines.splice(0, lastLines);
  }

  /** @param clients - By the first digits of their sessions' ids. */
  text(head: string, clients: ReadonlyMap<string, string>): string {
    return headOf(head, this.about, clients) + linesText(this.lines.slice(-lastLines));
  }
}

interface Repeated extends Line {
  readonly decisive: boolean;
  times: number;
  untilUs: number;
}

/** All lines about one subject, from the first to the last. Repetitions become one line. */
export class Life {
  private readonly lines: Repeated[] = [];
  private readonly alike = new Map<string, Repeated>();
  private readonly kinds = new Set<string>();

  constructor(
    private readonly about: string,
    private readonly concerns: (event: LogEvent, begun: boolean) => boolean,
  ) {}

  get empty(): boolean {
    return this.lines.length === 0;
  }

  take(event: LogEvent): void {
    if (this.about === "" || !this.concerns(event, !this.empty)) return;
    const likeness = likenessOf(event);
    const known = this.alike.get(likeness);
    if (known !== undefined) {
      known.times += 1;
      known.untilUs = event.timeUs;
      addWho(known, event.who);
      return;
    }
    const kind = kindOf(event);
    const decisive = !this.kinds.has(kind) || always.has(kind);
    this.kinds.add(kind);
    const line = { event, who: event.who, decisive, times: 1, untilUs: event.timeUs };
    this.alike.set(likeness, line);
    this.lines.push(line);
  }

  /** @param clients - By the first digits of their sessions' ids. */
  text(head: string, clients: ReadonlyMap<string, string>): string {
    const { lines } = this;
    const shown: (Line | null)[] = [];
    let decisive = 0;
    for (const [index, line] of lines.entries()) {
      const between = index >= firstLines && index < lines.length - lastLines;
      if (between && line.decisive) decisive += 1;
      if (!between || (line.decisive && decisive <= decisiveLines)) shown.push(withTimes(line));
      else if (shown.at(-1) !== null) shown.push(null);
    }
    return headOf(head, this.about, clients) + linesText(shown);
  }
}

/** Which replicas have an op on disk, and which executes it first. */
const always = new Set(["receive prepare_ok", "execute"]);

/** `receive join_view`, `execute again`, `send`. */
function kindOf({ event, detail }: LogEvent): string {
  if (event === "receive" || event === "misses") return `${event} ${detail.split(" ", 1)[0]}`;
  return event === "execute" && / again\b/.test(detail) ? "execute again" : event;
}

/** A broadcast becomes one line, even if the replica reports the same log for several views in a row. */
function likenessOf(event: LogEvent): string {
  const { who, detail } = event;
  const kind = kindOf(event);
  if (!/^receive (join_view|view|commit)$/.test(kind)) return `${who} ${kind} ${detail}`;
  return `${kind} ${detail.replace(/^(join_view|view) view \d+/, "")}`;
}

function withTimes({ event, who, times, untilUs }: Repeated): Line {
  if (times === who.split(" ").length) return { event, who };
  const repeated = `(${times} times, until ${(untilUs / 1e6).toFixed(6)})`;
  return { event: { ...event, detail: `${event.detail} ${repeated}` }, who };
}

/** Null stands for lines that are left out. */
export function linesText(lines: readonly (Line | null)[]): string {
  const widest = (least: number, textOf: (line: Line) => string): number =>
    Math.max(least, ...lines.map((line) => (line === null ? 0 : textOf(line).length)));
  const whoWidth = widest(4, ({ who }) => who);
  const eventWidth = widest(14, ({ event }) => event.event);
  const text = lines.map((line) => {
    if (line === null) return "           …";
    return logLine({ ...line.event, who: line.who }, whoWidth, eventWidth);
  });
  return `${text.join("\n")}\n`;
}
