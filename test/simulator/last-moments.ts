/**
 * Selects the lines of a long log to show when a seed has failed for a known reason: the cluster's main events (faults,
 * starts, view changes, checkpoints), the history of the ops and requests that the reason names, and the last actions
 * of the replicas and clients that it names. Heartbeats are left out.
 */
import { addWho, Ending, Life, type Line, linesText } from "./excerpts.ts";
import type { LogEvent } from "./trace.ts";

/** Of the course: the last lines, and the last ones of each kind, however long ago. */
const courseLines = 24;
const courseLinesOfKind = 2;

/** These are the life of a healthy cluster; everything else makes up its course. */
const everyday = new Set(["receive", "misses", "send", "send again", "execute", "end", "bus"]);

const heartbeat = /^(ping|pong|ping_client|pong_client|levels (question|answer))\b/;
const commit = /^commit op/;

export class LastMoments {
  private readonly course: Line[] = [];
  /** The highest commit number that each has heard of. */
  private readonly commits = new Map<string, string>();
  private readonly things: Life;
  private readonly parties: Ending;
  private readonly everybody = new Ending("everybody", () => true);
  /** Whose session begins with these digits. */
  private readonly clients = new Map<string, string>();

  /** @param reason - Why the seed fails. It names the replicas, clients and ops to show. */
  constructor(reason: string) {
    this.things = thingsIn(reason);
    this.parties = partiesIn(reason);
  }

  take(event: LogEvent): void {
    if (!everyday.has(event.event)) this.addToCourse(event);
    if (["receive", "misses"].includes(event.event) && this.isHeartbeat(event)) return;
    if (event.event === "send") this.clients.set(event.detail.slice(0, 8), event.who);
    for (const excerpt of [this.things, this.parties, this.everybody]) excerpt.take(event);
  }

  /** A primary repeats the commit number when it has nothing else to say. */
  private isHeartbeat({ who, detail }: LogEvent): boolean {
    if (heartbeat.test(detail)) return true;
    if (!commit.test(detail)) return false;
    const known = this.commits.get(who) === detail;
    this.commits.set(who, detail);
    return known;
  }

  private addToCourse(event: LogEvent): void {
    const last = this.course.at(-1);
    if (last?.event.event !== event.event || last.event.detail !== event.detail) {
      this.course.push({ event, who: event.who });
    } else {
      addWho(last, event.who);
    }
  }

  text(): string {
    const { things, parties, everybody } = this;
    const sections = [this.courseText()];
    if (!things.empty) sections.push(things.text("What became of", this.clients));
    const last = parties.empty ? everybody : parties;
    sections.push(last.text("The last moments, heartbeats left out, of", this.clients));
    return sections.join("\n");
  }

  private courseText(): string {
    const { course } = this;
    const counts = new Map<string, number>();
    const shown: (Line | null)[] = [];
    for (let index = course.length - 1; index >= 0; index -= 1) {
      const line = course[index]!;
      const count = counts.get(line.event.event) ?? 0;
      counts.set(line.event.event, count + 1);
      if (course.length - index <= courseLines || count < courseLinesOfKind) shown.unshift(line);
      else if (shown[0] !== null) shown.unshift(null);
    }
    return `Faults, starts, view changes and checkpoints:\n${linesText(shown)}`;
  }
}

/**
 * Ops, also that with which a session began that is gone; and requests, as `9e0f01d3/7` or as
 * `request 7 (create_transfers) of client 9e0f01d3…`.
 */
function thingsIn(reason: string): Life {
  const ops = found(reason, /\b(?:op |session (?=\d+ is))(\d+)/g).map((op) => `op ${op}`);
  const requests = found(reason, /\b([0-9a-f]{8}\/\d+)\b/g);
  for (const [, number, session] of reason.matchAll(
    /request (\d+)[ ()a-z_]* of client ([0-9a-f]{8})/g,
  )) {
    requests.push(`${session}/${number}`);
  }
  const things = [...new Set([...ops, ...requests])];
  const pattern = new RegExp(`\\b(${things.join("|")})\\b`);
  const numbers = ops.map((op) => Number(op.slice(3)));
  return new Life(things.join(", "), ({ detail }, begun) => {
    return pattern.test(detail) || (begun && mayDecide(detail, numbers));
  });
}

/** A replica tells of its log for a new view, and does not know that the op is committed: it may lack it, or deny it. */
function mayDecide(detail: string, ops: readonly number[]): boolean {
  const committed = /^join_view .* committed (\d+)/.exec(detail)?.[1];
  return committed !== undefined && ops.some((op) => op > Number(committed));
}

/** Replicas and clients by their number, and sessions by their id. */
function partiesIn(reason: string): Ending {
  const replicas = found(reason, /\b(?:replica |[rs])(\d)\b/g);
  const clients = found(reason, /\b(?:client |c)(\d{1,3})\b/g).map((client) => `c${client}`);
  const sessions = found(reason, /\bclient ([0-9a-f]{8})[0-9a-f]{24}\b/g);
  const names = new Set([...replicas.flatMap((index) => [`r${index}`, `s${index}`]), ...clients]);
  const about = [...replicas.map((index) => `replica ${index}`), ...clients, ...sessions];
  const pattern = new RegExp(`\\b(${sessions.join("|")})\\b`);
  return new Ending(about.join(", "), ({ who, detail }) => {
    return names.has(who) || (sessions.length > 0 && pattern.test(detail));
  });
}

function found(reason: string, pattern: RegExp): string[] {
  return [...new Set([...reason.matchAll(pattern)].map(([, name]) => name!))];
}
