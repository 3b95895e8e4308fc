/**
 * The gate between the connections and the replica. Every message passes it, in both directions.
 *
 * Invariants:
 * - The replica receives a client's message only with a bound id (client-ids.ts), and a request only if the caller's
 *   rights allow it. Rights end here: nothing that is replicated depends on them.
 * - A connection of the clients' channel is never a replica, and one of the replicas' channel is never a client. A
 *   request that arrives from a replica was checked by that replica, and its id names the real caller.
 * - A replica speaks only for an index that its certificate names.
 * - A reply reaches a client only after the filter, by that connection's current rights.
 */
import type { X509Certificate } from "node:crypto";
import { CloseCause } from "../../bus/causes.ts";
import { type Connection, Peer } from "../../bus/connection.ts";
import type { Gate } from "../../bus/gate.ts";
import { chooseToEnd } from "../../bus/giving-way.ts";
import { type Message, smallMessageSize } from "../../bus/message-pool.ts";
import { namesSender } from "../../bus/peer-directory.ts";
import { assert } from "../../core/assert.ts";
import type { Counters } from "../../core/counters.ts";
import { headerSize, messageBodySizeMax, messageSizeMax } from "../../core/limits.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import type { SocketHandle } from "../../io/io.ts";
import type { SecurePeer } from "../../io/tls/secure-sockets.ts";
import { validateBody } from "../../protocol/body.ts";
import { isOfBooks, Operation } from "../../protocol/operations.ts";
import { EvictionReason } from "../../protocol/status.ts";
import {
  AccessCommand,
  helloHeader,
  helloRuleHolds,
  helloTakesRejections,
  pingTakesRejections,
} from "../../wire/access-messages.ts";
import { resealHeader, sealHeader } from "../../wire/build.ts";
import { replicaName } from "../../wire/credentials.ts";
import { HeaderRule, headerRule } from "../../wire/frame-check.ts";
import { Command, evictionHeader, frame, replyHeader, requestHeader } from "../../wire/header.ts";
import { Introduction, introductionKind } from "../../wire/introduction.ts";
import { readHandoverRequest, statusCommand } from "../../wire/status-message.ts";
import type { AccessLog } from "./access-log.ts";
import { Answers, type AnswersOptions, clientAtOf } from "./answers.ts";
import { bookDenial, bookRequestsOf, filterBookReply } from "./book-rules.ts";
import { Binding } from "./client-ids.ts";
import { type Caller, quoted } from "./identity.ts";
import { type Policy, tokenDigest, verifiedName } from "./policy.ts";
import { Filtered, ReplyRules } from "./reply-rules.ts";
import { Denied, denialText, RequestRules } from "./request-rules.ts";
import { Visitor } from "./visitor.ts";

/** Connections that have shown no identity. One more closes the oldest, so strangers cannot take all places. */
export const strangersMax = 32;
/** The time that such a connection has to show one. Ticks of 10 ms. */
export const strangerTicks = 1000;
/** The time that a refused connection stays, so that the reason can arrive. Ticks. */
export const refusedTicks = 100;
/** Connections that an identity may have beyond its sessions: for clients that start, and for `status`. */
export const connectionsSpare = 32;
/** Between two checks for expired certificates. Ticks. */
export const expiryTicks = 100;

export interface AccessGateOptions extends AnswersOptions {
  readonly peerOf: (socket: SocketHandle) => SecurePeer;
  readonly log: AccessLog;
  readonly counters: Counters;
  /** Entries of the session table. */
  readonly clientsMax: number;
  /** Both take a bound id. */
  readonly hasSession: (words: Uint32Array, clientAt: number) => boolean;
  readonly connectionOf: (words: Uint32Array, clientAt: number) => Connection | null;
  /** Milliseconds since 1970. */
  readonly nowMs: () => number;
}

export class AccessGate implements Gate {
  /** By the index of the connection. */
  private readonly visitors: (Visitor | undefined)[] = [];
  /** Oldest first. */
  private readonly strangers = new Set<Visitor>();
  /** The admitted connections, by the name of their identity. */
  private readonly admitted = new Map<string, Set<Connection>>();
  private readonly answers: Answers;
  private readonly requestRules = new RequestRules();
  private readonly replyRules = new ReplyRules();
  private ticks = 0;

  constructor(
    private policy: Policy,
    private readonly options: AccessGateOptions,
  ) {
    this.answers = new Answers(options);
  }

  onOpen(connection: Connection, socket: SocketHandle): void {
    const peer = this.options.peerOf(socket);
    const visitor = new Visitor(connection, peer, this.ticks + strangerTicks);
    this.visitors[connection.index] = visitor;
    assert(visitor.isReplica || !connection.dialled, "a replica dials only replicas");
    if (visitor.isReplica) {
      if (connection.dialled) this.mayActAs(visitor, connection.replica);
      else if (visitor.replicas === 0) this.close(visitor, "its certificate names no replica");
      return;
    }
    // A known certificate is admitted before it speaks, so that even silent connections count against its identity.
    const caller = this.policy.identify(visitor);
    if (typeof caller !== "string" && this.hasRoom(caller)) this.admit(visitor, caller);
    else this.keepWaiting(visitor);
  }

  onClosing(connection: Connection): void {
    const visitor = this.visitorOf(connection);
    this.dismiss(visitor);
    this.strangers.delete(visitor);
    this.visitors[connection.index] = undefined;
  }

  tick(): void {
    this.ticks += 1;
    if (this.strangers.size > 0) {
      for (const stranger of this.strangers) {
        if (this.ticks >= stranger.closeTick) this.closeStranger(stranger);
      }
    }
    if (this.ticks % expiryTicks !== 0) return;
    const nowMs = this.options.nowMs();
    for (const visitor of this.visitors) {
      if (visitor === undefined || nowMs <= visitor.expiresMs) continue;
      this.close(visitor, "its certificate has expired");
    }
  }

  /**
   * New rights apply at once. A connection closes only if it has lost its identity or its CA.
   * @param trusts - Whether a certificate that was verified on this channel may stay.
   */
  reload(
    policy: Policy,
    trusts: (peer: SecurePeer, certificate: X509Certificate) => boolean,
  ): void {
    this.policy = policy;
    for (const visitor of this.visitors) {
      if (visitor === undefined) continue;
      const { peer, caller } = visitor;
      if (peer.certificate !== null && !trusts(peer, peer.certificate)) {
        this.close(visitor, "a CA was removed, so it must show its certificate again");
      } else if (caller !== null) {
        const now = policy.identify(visitor);
        if (typeof now !== "string" && now.name === caller.name) visitor.caller = now;
        else this.close(visitor, `it no longer has the identity ${quoted(caller.name)}`);
      }
    }
  }

  // Incoming messages.

  admits(connection: Connection, message: Message): boolean {
    const visitor = this.visitorOf(connection);
    if (visitor.isReplica) return this.admitsFromReplica(visitor, message);
    const { command } = message;
    if (command === AccessCommand.hello) {
      this.onHello(visitor, message);
      return false;
    }
    // Any identity may ask, as any may ping. A stranger is ignored.
    if (command === statusCommand || command === Command.backup) {
      if (visitor.caller === null) {
        this.countStranger(visitor);
        return false;
      }
      // A backup reads the raw log and blocks, which no filter can limit to some ledgers.
      if (command === Command.backup) return this.isAdmin(visitor, visitor.caller, "take backups");
      if (readHandoverRequest(message) === null) return true;
      return this.isAdmin(visitor, visitor.caller, "move the primary");
    }
    if (command !== Command.request && command !== Command.pingClient) {
      this.close(visitor, "it sent a replica's message on a client's connection");
      return false;
    }
    if (headerRule(message.bytes, message.words, 0) !== HeaderRule.ok) return false;
    if (command === Command.pingClient && pingTakesRejections(message))
      visitor.takesRejections = true;
    const caller = visitor.caller ?? this.identifyWithoutHello(visitor, message);
    if (caller === null) return false;
    const clientAt = clientAtOf(message);
    visitor.binding ??= new Binding(caller.name, message.words, clientAt);
    if (!visitor.binding.isFor(message.words, clientAt)) {
      this.close(visitor, "it used a second client id on one connection");
      return false;
    }
    if (command === Command.pingClient) visitor.binding.bind(message, clientAt);
    else if (this.allows(visitor, caller, message)) visitor.binding.bindRequest(message);
    else return false;
    return true;
  }

  /** Refuses the connection if not. */
  private isAdmin({ connection, address }: Visitor, caller: Caller, toDo: string): boolean {
    if (caller.admin.isAll) return true;
    this.options.counters.refusals.forbidden += 1;
    const why = `identity ${quoted(caller.name)} may not ${toDo}; give it "admin": "all"`;
    this.answers.rejectConnection(connection, why);
    this.options.log.rejected(address, why);
    return false;
  }

  private admitsFromReplica(visitor: Visitor, message: Message): boolean {
    const { command } = message;
    if (command === Command.pingClient || command === Command.backup) {
      this.close(visitor, "it sent a client's message on a replica's connection");
      return false;
    }
    if (namesSender(command) || introductionKind(message) !== Introduction.none)
      return this.mayActAs(visitor, message.bytes[frame.at.replica]!);
    // The bus would take the sender of an early request for the client. A replica pings as soon as it connects.
    if (visitor.connection.peer !== Peer.replica) return false;
    if (
      command === Command.request &&
      headerRule(message.bytes, message.words, 0) === HeaderRule.ok
    ) {
      const route = this.options.connectionOf(message.words, requestHeader.word.client);
      if (route !== null) this.visitorOf(route).binding?.noteForwarded(message);
    }
    return true;
  }

  private mayActAs(visitor: Visitor, replica: number): boolean {
    if (visitor.mayBe(replica)) return true;
    const name = replicaName(replica);
    this.close(visitor, `its certificate lacks the DNS name ${name}, which that replica needs`);
    return false;
  }

  private onHello(visitor: Visitor, hello: Message): void {
    if (visitor.connection.messages > 1 || !helloRuleHolds(hello)) {
      this.close(visitor, "its hello is repeated, late or invalid, or its token is too long");
      return;
    }
    visitor.takesRejections = (hello.words[helloHeader.word.flags]! & helloTakesRejections) !== 0;
    visitor.tokenOnly = hello.words[helloHeader.word.tokenOnly] === 1;
    if (hello.size > headerSize) {
      visitor.token = tokenDigest(hello.bytes.subarray(headerSize, hello.size));
      hello.bytes.fill(0, headerSize, hello.size); // The buffer is reused, and the journal writes whole sectors.
    }
    this.dismiss(visitor);
    const why = this.identify(visitor);
    if (why === null) return;
    this.keepWaiting(visitor);
    // An eviction must name a client id, so any other client is refused at its first request.
    if (visitor.takesRejections) this.reject(visitor, why);
  }

  private reject(visitor: Visitor, why: string): void {
    this.answers.rejectConnection(visitor.connection, why);
    this.options.log.rejected(visitor.address, why);
    this.refuse(visitor);
  }

  private identifyWithoutHello(visitor: Visitor, message: Message): Caller | null {
    const why = this.identify(visitor);
    if (why === null) return visitor.caller;
    if (typeof this.policy.identify(visitor) !== "string") {
      // Only room is lacking. An eviction would end the client for good.
      this.close(visitor, why);
      return null;
    }
    this.countStranger(visitor);
    if (visitor.takesRejections) {
      this.reject(visitor, why);
      return null;
    }
    // Clients ping every replica, also one that has not reloaded yet and that they do not need.
    if (message.command === Command.pingClient) return null;
    this.evict(visitor, message, EvictionReason.noSession, why);
    this.refuse(visitor);
    return null;
  }

  /** Admits the visitor, or returns why not. */
  private identify(visitor: Visitor): string | null {
    const caller = this.policy.identify(visitor);
    if (typeof caller === "string") return caller;
    if (!this.hasRoom(caller)) {
      return `identity ${quoted(caller.name)} has too many connections; raise its "sessions"`;
    }
    this.admit(visitor, caller);
    return null;
  }

  private allows(visitor: Visitor, caller: Caller, request: Message): boolean {
    const operation = request.bytes[requestHeader.at.operation]!;
    const toBooks = bookRequestsOf(request);
    if (toBooks !== null) {
      const denial = bookDenial(caller, verifiedName(visitor, caller), toBooks);
      if (denial !== null) this.deny(visitor, request, denial.why, denial.sections, false);
      return denial === null;
    }
    if (caller.admin.isAll) return true;
    const isControl = operation === Operation.register || operation === Operation.noop;
    const bodySize = request.size - headerSize;
    const fault = isControl
      ? 0
      : validateBody(operation, request.bytes, headerSize, bodySize, messageBodySizeMax);
    if (fault !== 0) {
      this.evict(
        visitor,
        request,
        fault,
        `identity ${quoted(caller.name)} sent an invalid request`,
      );
      return false;
    }
    const reasons = this.requestRules.judge(caller, request);
    if (reasons === 0) return true;
    const whole = (reasons & (Denied.read | Denied.write | Denied.changes)) !== 0;
    this.deny(visitor, request, denialText(caller, reasons), this.requestRules.denied, whole);
    return false;
  }

  /** @param whole - The caller may never use the operation. */
  private deny(
    visitor: Visitor,
    request: Message,
    why: string,
    subBatches: Uint8Array,
    whole: boolean,
  ): void {
    const { connection, address } = visitor;
    this.options.counters.refusals.forbidden += 1;
    if (visitor.takesRejections) {
      this.answers.rejectRequest(connection, request, why, subBatches);
      this.options.log.rejected(address, why);
    } else {
      const { invalidRequestOperation, invalidRequestBody } = EvictionReason;
      this.evict(visitor, request, whole ? invalidRequestOperation : invalidRequestBody, why);
    }
  }

  // Outgoing messages.

  releases(connection: Connection, message: Message): boolean {
    const visitor = this.visitorOf(connection);
    const { isReplica, caller, binding, address } = visitor;
    if (isReplica) return true;
    const { command, bytes, words } = message;
    if (command === statusCommand) return caller !== null;
    if (command === Command.backup) return caller?.admin.isAll === true;
    assert(caller !== null && binding !== null, "the replica knows only admitted clients");
    if (command === Command.pongClient) return true;
    assert(message.references === 1, "a message for a client is not shared");
    if (command === Command.eviction) {
      if (!binding.unbind(words, evictionHeader.word.client)) return false;
      resealHeader(bytes, 0);
      return true;
    }
    assert(command === Command.reply, "clients get pongs, evictions and replies");
    if (!binding.unbindReply(message)) return false;
    const filtered = isOfBooks(bytes[replyHeader.at.operation]!)
      ? filterBookReply(caller, verifiedName(visitor, caller), binding.bookRequests, message)
      : this.replyRules.filter(caller.read, message);
    if (filtered === Filtered.withheld) return false;
    if (filtered === Filtered.changed) sealHeader(bytes, words, 0);
    else resealHeader(bytes, 0);
    if (bytes[replyHeader.at.operation] === Operation.register) {
      this.options.log.session(address, caller.name, u64ReadNumber(words, replyHeader.word.op));
    }
    return true;
  }

  // Places.

  /** At its limit, an identity gives up one of its own idle connections that has no session. */
  private hasRoom(caller: Caller): boolean {
    const { clientsMax, hasSession } = this.options;
    const sessionsMax = this.policy.sessionsMaxOf(caller, clientsMax);
    const own = this.admitted.get(caller.name);
    if (own === undefined || sessionsMax === clientsMax) return true;
    if (own.size < sessionsMax + connectionsSpare) return true;
    const idle = chooseToEnd([...own], ({ client }) => hasSession(client, 0), false);
    idle?.close(CloseCause.idle);
    return idle !== null;
  }

  private admit(visitor: Visitor, caller: Caller): void {
    assert(visitor.caller === null && visitor.binding === null, "an identity is chosen once");
    const { connection } = visitor;
    visitor.caller = caller;
    connection.identity = caller;
    connection.sizeMax = messageSizeMax;
    this.strangers.delete(visitor);
    this.admitted.set(caller.name, (this.admitted.get(caller.name) ?? new Set()).add(connection));
  }

  private dismiss(visitor: Visitor): void {
    const { caller, connection } = visitor;
    if (caller === null) return;
    const own = this.admitted.get(caller.name)!;
    own.delete(connection);
    if (own.size === 0) this.admitted.delete(caller.name);
    visitor.caller = null;
  }

  private keepWaiting(visitor: Visitor): void {
    // The few large messages are not for strangers.
    visitor.connection.sizeMax = smallMessageSize;
    this.strangers.add(visitor);
    if (this.strangers.size <= strangersMax) return;
    const oldest = [...this.strangers].find((other) => other !== visitor)!;
    this.closeStranger(oldest);
  }

  private closeStranger(visitor: Visitor): void {
    this.countStranger(visitor);
    visitor.connection.close(CloseCause.requested);
  }

  private countStranger(visitor: Visitor): void {
    if (!visitor.counted) this.options.counters.refusals.unidentified += 1;
    visitor.counted = true;
  }

  private evict(
    { connection, address }: Visitor,
    cause: Message,
    reason: number,
    why: string,
  ): void {
    this.options.counters.requests.evictions += 1;
    this.answers.evict(connection, cause, reason);
    this.options.log.evicted(address, why);
  }

  private refuse(visitor: Visitor): void {
    assert(visitor.caller === null, "only a stranger is refused");
    this.countStranger(visitor);
    visitor.closeTick = this.ticks + refusedTicks;
    visitor.connection.stopReceiving();
  }

  private close({ connection, address }: Visitor, why: string): void {
    this.options.counters.refusals.disconnected += 1;
    this.options.log.closed(address, why);
    connection.close(CloseCause.requested);
  }

  private visitorOf(connection: Connection): Visitor {
    const visitor = this.visitors[connection.index];
    assert(visitor !== undefined, "the gate has seen every open connection");
    return visitor;
  }
}
