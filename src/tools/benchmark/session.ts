/**
 * One client of the benchmark: the session of `pacioli/client`, without its queue and promises, and less patient.
 *
 * An application's client outlasts everything. This one ends the benchmark when its figures would mean nothing: after an
 * invalid reply, when no replica can be reached at the start, when its only server goes away, or after a minute without
 * a reply. With several addresses, it follows a failover like every client.
 */
import { Connection } from "../../client/connection.ts";
import { allocateMemory, type Memory, put128 } from "../../client/fields.ts";
import type { Link, LinkOwner, Rejection } from "../../client/link.ts";
import { nodePlatform } from "../../client/platform.ts";
import type { Security } from "../../client/security.ts";
import { Session } from "../../client/session.ts";
import type { SessionOwner } from "../../client/session-owner.ts";
import { headerSize } from "../../core/limits.ts";
import { multiBatchCheck, multiBatchElementsTotal } from "../../protocol/multi-batch.ts";
import { operationResultSize } from "../../protocol/operations.ts";
import { EvictionReason } from "../../protocol/status.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import { evictionHeader, replyHeader } from "../../wire/header.ts";
import type { RequestBuffer } from "./request-buffer.ts";

const giveUpAfterMs = 60_000;

export const tooManyClients =
  "the server, or this identity, has too few sessions for the benchmark and its other clients; give fewer --clients.";

export interface Target {
  /** Addresses of the cluster's replicas, by index. */
  readonly addresses: readonly SocketAddress[];
  readonly cluster: bigint;
  /** Absent without TLS. */
  readonly security?: Security | undefined;
}

export interface SessionEvents {
  /** `batchSizeLimit` is known, and requests may be sent. */
  onRegistered(): void;
  /** The reply to the request in flight lies in `reply`, valid until this returns. */
  onReply(session: LoadSession): void;
  onFailure(sentence: string): void;
}

export class LoadSession implements SessionOwner {
  /** Maximum size of a request's body, as reported by the server. */
  batchSizeLimit = 0;
  /** Requests sent again because no reply came. */
  retries = 0;
  /** When the last request was sent, by `performance.now`. */
  sentAtMs = performance.now();
  /** From sending the last request to its whole reply. Milliseconds. */
  latencyMs = 0;
  /** The last message that arrived. */
  reply: Memory = allocateMemory(0);
  private replySize = 0;
  private waits = true;
  private closed = false;
  private links: readonly Link[] = [];
  private readonly session: Session;

  /** Connects and registers. @param index - For the owner: which of its sessions this is. */
  constructor(
    readonly index: number,
    { addresses, cluster, security }: Target,
    private readonly events: SessionEvents,
  ) {
    const id = allocateMemory(16);
    put128(id.wide, 0, cluster);
    const makeLinks = (session: LinkOwner): readonly Link[] => {
      const owner = this.between(session);
      this.links = addresses.map(
        (address, replica) =>
          new Connection(replica, address, id.words, owner, undefined, nodePlatform, security),
      );
      return this.links;
    };
    this.session = new Session(makeLinks, id.words, this);
    this.session.hold(true);
  }

  /** The session does not tell its owner of a lost link, nor why it was evicted. */
  private between(session: LinkOwner): LinkOwner {
    return {
      opened: (link) => session.opened(link),
      rejected: (link, rejection) => session.rejected?.(link, rejection),
      arrived: (link, memory, size) => {
        this.reply = memory;
        this.replySize = size;
        session.arrived(link, memory, size);
      },
      lost: (link) => {
        if (this.isFatal(link)) this.failWith(this.links.filter(({ trouble }) => trouble !== ""));
        else session.lost(link);
      },
    };
  }

  /** The buffer must stay untouched until its reply. */
  send(buffer: RequestBuffer): void {
    this.waits = true;
    this.sentAtMs = performance.now();
    this.session.send(buffer);
  }

  /** To be called now and then. */
  checkWait(nowMs: number): void {
    if (!this.waits || nowMs - this.sentAtMs <= giveUpAfterMs) return;
    this.fail(`no reply came from ${addressesOf(this.links)} for a minute.`);
  }

  /** Elements of the reply's body, or −1 if it is not one well-formed sub-batch. */
  replyElements(): number {
    const { bytes } = this.reply;
    const length = this.replySize - headerSize;
    const size = operationResultSize[bytes[replyHeader.at.operation]!]!;
    return multiBatchCheck(bytes, headerSize, length, size) === 1
      ? multiBatchElementsTotal(bytes, headerSize, length, size)
      : -1;
  }

  close(): void {
    this.closed = true;
    this.session.close();
  }

  registered(batchSizeLimit: number): void {
    this.waits = false;
    this.batchSizeLimit = batchSizeLimit;
    this.events.onRegistered();
  }

  replied(): void {
    this.waits = false;
    this.retries += this.session.sends - 1;
    this.latencyMs = performance.now() - this.sentAtMs;
    this.events.onReply(this);
  }

  rejected({ text }: Rejection): void {
    this.fail(`${addressesOf(this.links)} rejected the benchmark: ${text}.`);
  }

  refused(_code: string, detail: string): void {
    this.fail(`${detail}.`);
  }

  evicted(): void {
    const reason = this.reply.bytes[evictionHeader.at.reason];
    if (reason === EvictionReason.noSession && this.session.established) {
      this.fail(tooManyClients);
      return;
    }
    const name = Object.entries(EvictionReason).find(([, value]) => value === reason)?.[0];
    this.fail(`the server evicted the session: ${name ?? `reason ${reason}`}.`);
  }

  private isFatal({ trouble }: Link): boolean {
    if (/^\S+ sent /.test(trouble)) return true;
    if (trouble.endsWith("no longer answers")) return false;
    if (this.links.length === 1) return true;
    return !this.session.established && this.links.every((link) => link.attempts?.failed);
  }

  /** Reports the links' troubles with the options that may help. */
  private failWith(links: readonly Link[]): void {
    const texts = links.map(({ trouble }) =>
      trouble
        .replace(/requires TLS, .*/, "requires TLS; add --tls-ca=FILE")
        .replace(/serves another cluster$/, "$&; give --cluster=N"),
    );
    const nobody = `nothing is listening on ${addressesOf(links)}; start a server there first, or leave out --addresses`;
    this.fail(
      `${texts.every((text) => text.includes("ECONNREFUSED")) ? nobody : texts.join("; ")}.`,
    );
  }

  private fail(sentence: string): void {
    if (this.closed) return;
    this.close();
    this.events.onFailure(sentence);
  }
}

function addressesOf(links: readonly Link[]): string {
  return links.map(({ addressText }) => addressText).join(", ");
}
