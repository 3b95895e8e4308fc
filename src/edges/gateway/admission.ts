/**
 * Decides which requests get room, before their bodies are read. A request asks for more when its body turns out to
 * need it. What does not fit takes the room of a slow reader, or is refused. Only new tokens and reports wait for their
 * turn.
 *
 * Invariants:
 * - A request counts until its handler has finished and its response has left. So neither hanging up nor reading slowly
 *   gets a caller more room.
 * - Neither one token nor all unknown tokens together can fill any kind of room.
 * - A session is closed only while it has no request, and never for a token that the cluster has not accepted.
 */
import { createHash } from "node:crypto";
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Bearer, type ClusterOptions } from "./bearer.ts";
import { limits } from "./limits.ts";
import { BookBudget, booksForHeap } from "./open-books.ts";
import { overloaded, Problem } from "./problem.ts";
import { dropSlowest, Pace } from "./slow-readers.ts";
import { Turns } from "./turns.ts";

const hungUp = new Problem(408, "timeout", "the connection has closed");

/** An admitted request. */
export class Visit {
  /** The response has left, or never will. */
  ended = false;
  /** In `Admission.visits`. */
  place = 0;
  readonly pace = new Pace();
  private holds = 1;
  private ending: AbortController | undefined;

  constructor(
    private readonly admission: Admission,
    readonly bearer: Bearer,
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

  /** False if too many large answers wait for their readers already. They may fill the room twice, but not for one token. */
  holdAnswer(bytes: number): boolean {
    this.pace.sending(bytes);
    const more = Math.min(bytes, limits.answerBytes) - this.weight;
    if (more <= 0 || this.ended) return true;
    const { token, workBytes } = this.bearer;
    if (token !== null && workBytes + more > 0.75 * limits.workBytes) return false;
    if (!this.admission.makeRoom(more, 2 * limits.workBytes)) return false;
    this.add(more);
    return true;
  }

  /** Takes more room, by the rules for a new request. @throws {Problem} */
  grow(bytes: number): void {
    this.checkWanted();
    this.admission.checkRoom(this.bearer.token, bytes);
    this.add(bytes);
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

  private add(bytes: number): void {
    this.admission.workBytes += bytes;
    this.bearer.workBytes += bytes;
    this.weight += bytes;
  }

  private release(): void {
    this.holds -= 1;
    if (this.holds === 0) this.admission.leave(this);
  }
}

/** If one token has all places for reports, there is one more for the others. */
class Places {
  private readonly holders = new Set<Visit>();
  private readonly turns: Turns;

  constructor(waitMs: number) {
    this.turns = new Turns(waitMs, overloaded("reports in progress"));
  }

  async take(visit: Visit): Promise<void> {
    await this.turns.wait(visit.bearer, () => {
      visit.checkWanted();
      const holders = [...this.holders];
      const bearers = new Set(holders.map(({ bearer }) => bearer));
      const getsSpare = bearers.size === 1 && !bearers.has(visit.bearer);
      if (holders.length < limits.reports || getsSpare) return this.holders.add(visit);
      // A visit that has ended is about to free its place.
      if (!holders.some(({ ended }) => ended)) dropSlowest(holders);
      return null;
    });
  }

  free(visit: Visit): void {
    if (this.holders.size > 0 && this.holders.delete(visit)) this.turns.serve();
  }
}

const digestOf = (token: string): string => createHash("sha256").update(token).digest("base64");

const tooMany = (what: string): Problem =>
  new Problem(429, "too_many_requests", `${what}; repeat the request later`);

export class Admission {
  workBytes = 0;
  readonly bearers = new Map<string | null, Bearer>();
  readonly reports: Places;
  /** In no order. The tables that a busy `Set` discards would keep finished requests alive until a full collection. */
  readonly visits: Visit[] = [];
  private readonly books: BookBudget;
  private readonly checks: Turns;
  /** Digests, oldest first. They decide about the order of checks, never about their results. */
  private readonly formerTokens = new Set<string>();
  private readonly streams = new Set<Visit>();
  /** Node.js emits no "close" for the responses to pipelined requests whose connection has ended. */
  private readonly pipelined = new WeakMap<Socket, Set<Visit>>();
  private readonly sweeper = setInterval(() => this.closeIdle(), limits.sessionIdleMs).unref();

  constructor(private readonly options: ClusterOptions & { readonly sessionsMax: number }) {
    this.books = new BookBudget(booksForHeap() + limits.books * options.sessionsMax);
    this.reports = new Places(options.timeoutMs);
    this.checks = new Turns(options.timeoutMs, tooMany("too many new tokens are being checked"));
  }

  /** Like `enter`, but a new token waits until the cluster can check it. Network addresses take turns. */
  enterInTurn(
    token: string | null,
    weight: number,
    response: ServerResponse,
  ): Visit | Promise<Visit> {
    if (token === null || this.bearers.get(token)?.known)
      return this.enter(token, weight, response);
    const { socket } = response.req;
    // A revoked token may wait long for its earlier requests to end, and must not hold up its address.
    const waitsAlone = this.bearers.get(token)?.refused || this.formerTokens.has(digestOf(token));
    const group = waitsAlone ? token : `from ${socket.remoteAddress}`;
    return this.checks.wait(group, () => {
      if (socket.destroyed) throw hungUp;
      return this.canCheck(token, weight) ? this.enter(token, weight, response) : null;
    });
  }

  private canCheck(token: string, weight: number): boolean {
    const own = this.bearers.get(token);
    if (own?.known) return true;
    if ([...this.bearers.values()].some(({ known, refused }) => refused && !known))
      dropSlowest(this.visits.filter(({ bearer }) => !bearer.known));
    const strangers = [...this.bearers.values()].filter(({ known }) => !known);
    const workBytes = strangers.reduce((sum, { workBytes }) => sum + workBytes, weight);
    // A refused token queues again, so that repeating it cannot keep its place.
    const hasPlace = own === undefined ? strangers.length < limits.strangers : !own.refused;
    return hasPlace && workBytes <= limits.workBytes / 8;
  }

  /** Whether so many more bytes fit, if need be in place of slow readers. Their room returns a moment later. */
  makeRoom(bytes: number, bytesMax: number): boolean {
    for (let lacking = this.workBytes + bytes - bytesMax; lacking > 0;) {
      const dropped = dropSlowest(this.visits);
      if (dropped === undefined) return false;
      lacking -= dropped.weight;
    }
    return true;
  }

  /** @throws {Problem} */
  checkRoom(token: string | null, bytes: number): void {
    if (token !== null && (this.bearers.get(token)?.workBytes ?? 0) + bytes > limits.workBytes / 2)
      throw tooMany("this token has too many requests in progress");
    if (!this.makeRoom(bytes, limits.workBytes)) throw overloaded("requests in progress");
  }

  /** @throws {Problem} */
  enter(token: string | null, weight: number, response: ServerResponse): Visit {
    this.checkRoom(token, weight);
    const bearer = this.bearers.get(token) ?? this.add(token);
    this.workBytes += weight;
    bearer.workBytes += weight;
    const visit = new Visit(this, bearer, weight, response);
    visit.place = this.visits.push(visit) - 1;
    const queue = response.socket === null ? this.queueOf(response.req.socket).add(visit) : null;
    response.on("close", () => {
      queue?.delete(visit);
      visit.end();
    });
    return visit;
  }

  /** A stream keeps its session in use for ever, so streams may hold only half of the sessions. */
  addStream(visit: Visit): void {
    for (;;) {
      const bearers = [visit, ...this.streams].map(({ bearer }) => bearer);
      const own = bearers.filter((bearer) => bearer === visit.bearer).length;
      if (visit.bearer.token !== null && own > limits.streams / 2)
        throw tooMany("this token has too many streams of events");
      const sessionsMax = Math.ceil(this.options.sessionsMax / 2);
      if (bearers.length <= limits.streams && new Set(bearers).size <= sessionsMax) break;
      const dropped = dropSlowest(this.streams);
      if (dropped === undefined) throw overloaded("streams of events");
      this.streams.delete(dropped);
    }
    this.streams.add(visit);
  }

  leave(visit: Visit): void {
    const { bearer, weight } = visit;
    this.reports.free(visit);
    this.streams.delete(visit);
    const last = this.visits.pop()!;
    last.place = visit.place;
    if (last !== visit) this.visits[last.place] = last;
    this.workBytes -= weight;
    bearer.workBytes -= weight;
    if (bearer.workBytes > 0) return;
    bearer.usedAtMs = performance.now();
    if (!bearer.known) this.remove(bearer);
    else if (this.bearers.size > this.options.sessionsMax) this.trim(this.options.sessionsMax);
    if (!bearer.known) this.checks.serve();
  }

  close(): void {
    clearInterval(this.sweeper);
    for (const bearer of this.bearers.values()) this.remove(bearer);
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

  private add(token: string | null): Bearer {
    const { sessionsMax } = this.options;
    this.trim(sessionsMax);
    const isBusy = ({ known, workBytes }: Bearer): boolean => known && workBytes > 0;
    while ([...this.bearers.values()].filter(isBusy).length >= sessionsMax) {
      if (dropSlowest(this.visits) === undefined) throw overloaded("tokens in use");
    }
    const bearer = new Bearer(this.options, token, this.books);
    this.bearers.set(token, bearer);
    return bearer;
  }

  /** Closes the least recently used sessions beyond this number. */
  private trim(sessions: number): void {
    const accepted = [...this.bearers.values()].filter(({ known }) => known);
    if (accepted.length <= sessions) return;
    const idle = accepted.filter(({ workBytes }) => workBytes === 0);
    idle.sort((a, b) => a.usedAtMs - b.usedAtMs);
    for (const bearer of idle.slice(0, accepted.length - sessions)) this.remove(bearer);
  }

  /** Otherwise the client of a revoked token would try to reconnect for ever. */
  private closeIdle(): void {
    const sinceMs = performance.now() - limits.sessionIdleMs;
    for (const bearer of this.bearers.values()) {
      const isIdle = bearer.workBytes === 0 && bearer.usedAtMs < sinceMs;
      if (isIdle && bearer.token !== null) this.remove(bearer);
    }
  }

  private remove(bearer: Bearer): void {
    this.bearers.delete(bearer.token);
    bearer.close();
    if (bearer.token === null) return;
    const { formerTokens } = this;
    const digest = digestOf(bearer.token);
    formerTokens.delete(digest);
    if (bearer.known) formerTokens.add(digest);
    if (formerTokens.size > limits.formerTokens)
      formerTokens.delete(formerTokens.values().next().value!);
  }
}
