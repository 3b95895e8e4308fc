/**
 * Decides which requests get room, before their bodies are read. What does not fit is refused at once.
 *
 * Invariants:
 * - A request counts until its handler has finished and its response has left. So neither hanging up nor reading slowly
 *   gets a caller more room.
 * - A session is closed only while it has no request, and never for a token that the cluster has not accepted.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Caller, type ClusterOptions } from "./caller.ts";
import { limits } from "./limits.ts";
import { overloaded, Problem } from "./problem.ts";
import { dropSlowest, Pace } from "./slow-readers.ts";

const hungUp = new Problem(408, "timeout", "the connection has closed");

/** An admitted request. */
export class Visit {
  /** The response has left, or never will. */
  ended = false;
  readonly pace = new Pace();
  private holds = 1;
  private ending: AbortController | undefined;

  constructor(
    private readonly admission: Admission,
    readonly caller: Caller,
    public weight: number,
    readonly response: ServerResponse,
  ) {}

  /** Aborts once nobody waits for the answer. It is made at first use, because most requests need none. */
  get signal(): AbortSignal {
    this.ending ??= new AbortController();
    if (this.ended) this.ending.abort(hungUp);
    return this.ending.signal;
  }

  /** @throws {Problem} that nobody will read. */
  checkWanted(): void {
    if (this.ended) throw hungUp;
  }

  async during<T>(work: () => Promise<T>): Promise<T> {
    this.checkWanted();
    this.holds += 1;
    try {
      return await work();
    } finally {
      this.release();
    }
  }

  /** False if too many large answers wait for their readers already. They may fill the room a second time. */
  holdAnswer(bytes: number): boolean {
    const more = Math.min(bytes, limits.answerBytes) - this.weight;
    if (more <= 0 || this.ended) return true;
    if (this.admission.workBytes + more > 2 * limits.workBytes) return false;
    this.admission.workBytes += more;
    this.caller.workBytes += more;
    this.weight += more;
    return true;
  }

  /** Waits for one of the few places for reports. It is free again after the visit, or by the returned function. */
  async placeForReport(): Promise<() => void> {
    await this.admission.reports.take(this);
    return () => this.admission.reports.free(this);
  }

  /** Takes a place until the visit is over. @throws {Problem} */
  placeForStream(): void {
    this.admission.addStream(this);
  }

  end(): void {
    if (this.ended) return;
    this.ended = true;
    this.ending?.abort(hungUp);
    this.release();
  }

  disconnect(): void {
    this.response.req.socket.destroy();
    this.end();
  }

  private release(): void {
    this.holds -= 1;
    if (this.holds === 0) this.admission.leave(this);
  }
}

class Places {
  private readonly holders = new Set<Visit>();
  private readonly waiting = new Set<() => void>();

  constructor(private readonly waitMs: number) {}

  take(visit: Visit): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.waiting.delete(enter);
        reject(overloaded("reports in progress"));
      }, this.waitMs);
      const enter = (): void => {
        clearTimeout(timer);
        this.waiting.delete(enter);
        this.holders.add(visit);
        resolve();
      };
      if (this.holders.size < limits.reports) enter();
      else {
        this.waiting.add(enter);
        dropSlowest(this.holders);
      }
    });
  }

  free(visit: Visit): void {
    if (this.holders.size > 0 && this.holders.delete(visit)) this.waiting.values().next().value?.();
  }
}

const tooMany = (what: string): Problem =>
  new Problem(429, "too_many_requests", `${what}; repeat the request later`);

export class Admission {
  workBytes = 0;
  readonly callers = new Map<string | null, Caller>();
  readonly reports: Places;
  private readonly streams = new Set<Visit>();
  /** Node.js emits no "close" for the responses to pipelined requests whose connection has ended. */
  private readonly pipelined = new WeakMap<Socket, Set<Visit>>();
  private readonly sweeper = setInterval(() => this.closeIdle(), limits.sessionIdleMs).unref();

  constructor(private readonly options: ClusterOptions & { readonly sessionsMax: number }) {
    this.reports = new Places(options.timeoutMs);
  }

  /** @throws {Problem} */
  enter(token: string | null, weight: number, response: ServerResponse): Visit {
    if (this.workBytes + weight > limits.workBytes) throw overloaded("requests in progress");
    const caller = this.callers.get(token) ?? this.add(token);
    if (token !== null && caller.workBytes + weight > limits.workBytes / 2) {
      throw tooMany("this token has too many requests in progress");
    }
    this.workBytes += weight;
    caller.workBytes += weight;
    const visit = new Visit(this, caller, weight, response);
    const queue = response.socket === null ? this.queueOf(response.req.socket).add(visit) : null;
    response.on("close", () => {
      queue?.delete(visit);
      visit.end();
    });
    return visit;
  }

  /** A stream keeps its session in use for ever, so streams may hold only half of the sessions. */
  addStream(visit: Visit): void {
    const callers = [visit, ...this.streams].map(({ caller }) => caller);
    if (
      callers.length > limits.streams ||
      new Set(callers).size > Math.ceil(this.options.sessionsMax / 2)
    )
      throw overloaded("streams of events");
    const own = callers.filter((caller) => caller === visit.caller).length;
    if (visit.caller.token !== null && own > limits.streams / 2)
      throw tooMany("this token has too many streams of events");
    this.streams.add(visit);
  }

  leave(visit: Visit): void {
    const { caller, weight } = visit;
    this.reports.free(visit);
    this.streams.delete(visit);
    this.workBytes -= weight;
    caller.workBytes -= weight;
    if (caller.workBytes > 0) return;
    caller.usedAtMs = performance.now();
    if (!caller.known) this.remove(caller);
    else if (this.callers.size > this.options.sessionsMax) this.trim(this.options.sessionsMax);
  }

  close(): void {
    clearInterval(this.sweeper);
    for (const caller of this.callers.values()) this.remove(caller);
  }

  private queueOf(socket: Socket): Set<Visit> {
    const known = this.pipelined.get(socket);
    if (known !== undefined) return known;
    const queue = new Set<Visit>();
    this.pipelined.set(socket, queue);
    socket.once("close", () => {
      for (const visit of queue) visit.end();
    });
    return queue;
  }

  private add(token: string | null): Caller {
    const { sessionsMax } = this.options;
    this.trim(sessionsMax);
    const all = [...this.callers.values()];
    if (all.filter(({ known }) => !known).length >= limits.strangers) {
      throw tooMany("too many new tokens are being checked");
    }
    if (all.filter(({ known, workBytes }) => known && workBytes > 0).length >= sessionsMax) {
      throw overloaded("tokens in use");
    }
    const caller = new Caller(this.options, token);
    this.callers.set(token, caller);
    return caller;
  }

  /** Closes the least recently used sessions beyond this number. */
  private trim(sessions: number): void {
    const accepted = [...this.callers.values()].filter(({ known }) => known);
    if (accepted.length <= sessions) return;
    const idle = accepted.filter(({ workBytes }) => workBytes === 0);
    idle.sort((a, b) => a.usedAtMs - b.usedAtMs);
    for (const caller of idle.slice(0, accepted.length - sessions)) this.remove(caller);
  }

  /** Otherwise the client of a revoked token would try to reconnect for ever. */
  private closeIdle(): void {
    const sinceMs = performance.now() - limits.sessionIdleMs;
    for (const caller of this.callers.values()) {
      const isIdle = caller.workBytes === 0 && caller.usedAtMs < sinceMs;
      if (isIdle && caller.token !== null) this.remove(caller);
    }
  }

  private remove(caller: Caller): void {
    this.callers.delete(caller.token);
    caller.close();
  }
}
