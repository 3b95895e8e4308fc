/**
 * Sessions are exactly-once: of every session the requests 1, 2, 3, … are executed in order, each
 * once, whatever clients repeat and replicas forget.
 *
 * The session table is followed op by op, with its own implementation of eviction from a full table: the session whose
 * latest reply has the smallest op, then the smallest session number. So the checker knows which clients a replica may
 * evict. A request that was accepted before its session was evicted still executes, as the last one of that session.
 *
 * Once reads skip the log, numbers have gaps, and a registration may name its victims. It must not evict a client
 * that was connected to its primary, while one that was not keeps its session.
 */
import { Operation } from "../../reference/operations.ts";
import { operationName } from "../words.ts";
import type { ConnectedClients } from "./connected-clients.ts";
import type { Fail } from "./history.ts";
import { type ObservedPrepare, type ObservedRequest, operationUpgrade } from "./prepare.ts";

export interface Session {
  readonly client: string;
  /** The op that registered it. */
  readonly session: number;
  /** Number of the request executed last. */
  request: number;
  /** Op of that request, and its checksum. */
  replyOp: number;
  checksum: string;
}

export class Sessions {
  evictions = 0;
  /** Evictions that passed over an idler client because it was connected. */
  spared = 0;
  /** By the checksum of a `register`'s prepare. */
  readonly connected = new Map<string, ConnectedClients>();
  private readonly table = new Map<string, Session>();
  /** The latest session of every client, also when it is gone. */
  private readonly latest = new Map<string, Session>();

  constructor(
    private readonly clientsMax: number,
    private readonly fail: Fail,
  ) {}

  /** The table's sessions, in no particular order. */
  get present(): Iterable<Session> {
    return this.table.values();
  }

  get count(): number {
    return this.table.size;
  }

  execute(prepare: ObservedPrepare): void {
    for (const request of prepare.requests) {
      if (request.client === "") {
        if (request.operation !== Operation.pulse && request.operation !== operationUpgrade) {
          this.fail(`op ${prepare.op} is ${operationName(request.operation)} without a client`);
        }
      } else if (request.operation === Operation.register) {
        this.register(request, prepare);
      } else {
        this.advance(request, prepare);
      }
    }
  }

  private register(request: ObservedRequest, prepare: ObservedPrepare): void {
    const { op } = prepare;
    const { client } = request;
    const before = this.table.get(client);
    if (before !== undefined) {
      this.fail(`op ${op} registers client ${client}, which has session ${before.session}`);
    }
    if (this.table.size === this.clientsMax) this.evict(request.body, prepare);
    const { checksum } = request;
    const session = { client, session: op, request: 0, replyOp: op, checksum };
    this.table.set(client, session);
    this.latest.set(client, session);
  }

  private evict(body: Uint8Array, prepare: ObservedPrepare): void {
    let oldest: Session | null = null;
    for (const session of this.table.values()) {
      if (oldest === null || isOlder(session, oldest)) oldest = session;
    }
    const view = new DataView(body.buffer, body.byteOffset);
    let named: Session | undefined;
    for (let at = 8; at < 128; at += 8) {
      const isAbsent = at / 8 <= view.getUint32(248, true);
      named ??= [...this.present].find(
        ({ session, replyOp }) =>
          session === view.getUint32(at, true) &&
          (isAbsent || replyOp === view.getUint32(at + 4, true)),
      );
    }
    this.table.delete((named ?? oldest!).client);
    this.evictions += 1;
    this.judgeVictim(named ?? oldest!, oldest!, prepare);
  }

  private judgeVictim(victim: Session, oldest: Session, { op, checksum }: ObservedPrepare): void {
    const known = this.connected.get(checksum);
    if (known === undefined) return;
    if (!known.sessions.get(victim.session)?.connected) {
      if (known.sessions.get(oldest.session)?.connected) this.spared += 1;
      return;
    }
    for (const { client, session, replyOp } of this.present) {
      const then = known.sessions.get(session);
      if (then?.connected === false && (known.isFinal || then.replyOp === replyOp))
        this.fail(
          `op ${op} evicts the connected client ${victim.client}, although ${client} has no connection`,
        );
    }
  }

  private advance(request: ObservedRequest, { op, readsSkipLog }: ObservedPrepare): void {
    const { client } = request;
    const session = this.latest.get(client);
    if (session === undefined) {
      this.fail(`op ${op} is a request of client ${client}, which has never registered`);
    }
    const named = request.session;
    if (named !== null && named !== session.session) {
      this.fail(`op ${op} names session ${named} of client ${client}, not ${session.session}`);
    }
    const name = (): string =>
      `request ${request.request} (${operationName(request.operation)}) of client ${client}, ` +
      `session ${session.session},`;
    if (request.request <= session.request) {
      this.fail(
        `${name()} was executed before (the last one as op ${session.replyOp}), now as op ${op}`,
      );
    }
    if (request.request !== session.request + 1 && !readsSkipLog) {
      this.fail(`${name()} was executed as op ${op} after request ${session.request}`);
    }
    session.request = request.request;
    session.replyOp = op;
    session.checksum = request.checksum;
  }

  knows(client: string): boolean {
    return this.table.has(client);
  }

  /** Whether the client's session with this number is in the table. */
  has(client: string, session: number): boolean {
    return this.table.get(client)?.session === session;
  }
}

function isOlder(a: Session, b: Session): boolean {
  return a.replyOp !== b.replyOp ? a.replyOp < b.replyOp : a.session < b.session;
}
