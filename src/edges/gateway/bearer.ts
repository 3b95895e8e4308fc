/**
 * The way to the cluster for one token, or for everybody if the cluster has no TLS.
 *
 * Invariants:
 * - The gateway judges no token and knows no rights. Each connection presents the caller's token, and tells the replica
 *   that the certificate must not stand in for it.
 * - Charts are cached for one token. No answer rests on the cache alone.
 * - The client reconnects after an eviction. A write that may have taken effect is never repeated in a restored ledger.
 */

import { channelOf } from "../../books/book.ts";
import type { Books } from "../../books/types.ts";
import { createClient, type ExtendedClient } from "../../client/client.ts";
import { senderOf } from "../../client/raw-requests.ts";
import type { SecurityOptions } from "../../client/security.ts";
import { ErrorCodes, RequestError } from "../../core/request-error.ts";
import { version } from "../../core/version.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { askCluster, type ReplicaAnswer } from "../../tools/status/cluster-status.ts";
import { type ClusterStatus, judge, type ReplicaStatus } from "../../tools/status/judge.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { type BookBudget, OpenBooks } from "./open-books.ts";
import { outcomeUnknown, unavailable, unknownToken } from "./problem.ts";

export interface ClusterOptions {
  readonly addresses: readonly SocketAddress[];
  readonly cluster: bigint;
  /** A ledger in this process, which replaces the cluster. Its owner closes it. */
  readonly ledger?: ExtendedClient | undefined;
  /** With it, every request needs a token. */
  readonly tls?: SecurityOptions["tls"];
  /** For each answer of the cluster. */
  readonly timeoutMs: number;
  /** A session has found the ledger restored. */
  readonly onRestore?: () => void;
}

/** A ledger in this process that has just answered a read. */
const ownReplica: ReplicaStatus = {
  address: "this process",
  resolved: null,
  replica: 0,
  role: "primary",
  view: null,
  op: null,
  commit: null,
  lag: 0,
  level: null,
  version,
  books: null,
  certificateExpiry: null,
  copyUnfinished: null,
  syncPercent: null,
  addon: null,
  sessions: null,
  health: "ready",
  reason: "",
  ailment: null,
  reaches: null,
  answer: null,
  trouble: "",
};

export const failedWith = (error: unknown, code: ErrorCodes): boolean =>
  error instanceof RequestError && error.code === code;

/** The library repeats only entries after an eviction. This repeats other writes, once the next session has begun. */
async function throughEviction<T>(books: Books, write: (books: Books) => Promise<T>): Promise<T> {
  const { lineage } = channelOf(books).send;
  const before = lineage!();
  try {
    return await write(books);
  } catch (error) {
    if (!failedWith(error, ErrorCodes.ERR_CLIENT_EVICTED)) throw error;
    const isSameLedger = await books.chart().then(
      () => lineage!() === before,
      () => false,
    );
    if (!isSameLedger) throw error;
    // The first attempt may be the reason for a refusal.
    return write(books).catch(() => Promise.reject(outcomeUnknown));
  }
}

interface Session {
  readonly client: ExtendedClient;
  readonly books: OpenBooks;
}

export class Bearer {
  /** The cluster accepted the token when it last judged it. This decides about room in the gateway, not about rights. */
  known: boolean;
  /** The cluster has refused the token at least once. */
  refused = false;
  /** The weight of its requests in progress. */
  workBytes = 0;
  usedAtMs = 0;
  private closed = false;
  private session: Session | null = null;
  private asking: Promise<readonly ReplicaAnswer[]> | null = null;
  private readonly security: SecurityOptions;

  constructor(
    private readonly options: ClusterOptions,
    readonly token: string | null,
    private readonly budget: BookBudget,
  ) {
    this.known = token === null;
    // Without `tokenOnly`, a replica that has no access file would admit any caller by the gateway's certificate.
    this.security = token === null ? {} : { tls: options.tls, token, tokenOnly: true };
  }

  /** @param use - Only reads. Like those below, it may be called again. */
  withClient<T>(use: (client: ExtendedClient) => Promise<T>): Promise<T> {
    return this.inSession(({ client }) => use(client));
  }

  read<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    return this.inSession((session) => session.books.with(book, this.confirming(use)));
  }

  write<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    const write = this.confirming((books) => throughEviction(books, use));
    return this.inSession((session) => session.books.with(book, write));
  }

  /** The library refuses some input by its cached chart, which the caller may have lost the right to read. */
  private confirming<T>(use: (books: Books) => Promise<T>): typeof use {
    if (this.token === null) return use;
    return (books) =>
      use(books).catch(async (error: unknown) => {
        if (error instanceof Refused) await books.chart();
        throw error;
      });
  }

  /** A client closes if the cluster has refused its release or a request. Its successor takes what it has not sent. */
  private async inSession<T>(use: (session: Session) => Promise<T>, isFirst = true): Promise<T> {
    if (this.closed) throw unavailable;
    this.session ??= this.connect();
    const { session } = this;
    try {
      return await use(session);
    } catch (error) {
      if (failedWith(error, ErrorCodes.ERR_FORBIDDEN)) this.known = true;
      if (failedWith(error, ErrorCodes.ERR_UNAUTHENTICATED)) this.refuse();
      if (!failedWith(error, ErrorCodes.ERR_CLIENT_CLOSED)) throw error;
      session.books.close();
      if (this.session === session) this.session = null;
      if ((error as RequestError).outcome !== "none" || !isFirst) throw error;
      return this.inSession(use, false);
    }
  }

  private refuse(): void {
    this.known = this.token === null;
    this.refused = true;
  }

  private connect(): Session {
    const client = this.createClient();
    return { client, books: new OpenBooks(client, this.budget) };
  }

  private createClient(): ExtendedClient {
    const { addresses, cluster, ledger, timeoutMs } = this.options;
    if (ledger !== undefined) return { ...ledger, destroy: () => {} };
    let restores = 0;
    const client = createClient({
      ...this.security,
      cluster_id: cluster,
      replica_addresses: addresses.map(({ host, port }) => formatAddress(host, port)),
      timeoutMs,
      reconnect: true,
      // This error comes first, because it says why.
      connectTimeoutMs: Math.ceil(0.9 * timeoutMs),
      onRequest: () => {
        this.known = true;
        const noticed = senderOf(client)!.lineage!();
        if (noticed > restores) this.options.onRestore?.();
        restores = noticed;
      },
    });
    return client;
  }

  /** Asks every replica, without a session. A stranger learns nothing, not even their addresses. */
  async status(): Promise<Pick<ClusterStatus, "healthy" | "replicas">> {
    const { addresses, cluster, ledger } = this.options;
    if (ledger !== undefined) {
      await ledger.lookupAccounts([1n]);
      return { healthy: true, replicas: [ownReplica] };
    }
    this.asking ??= askCluster(addresses, cluster, this.security).finally(() => {
      this.asking = null;
    });
    const replies = await this.asking;
    if (replies.some(({ answer, report }) => answer !== null || report !== undefined)) {
      this.known = true;
    } else if (this.token !== null && replies.some(({ unidentified }) => unidentified)) {
      this.refuse();
      throw unknownToken;
    }
    if (!this.known) throw unavailable;
    return judge(replies);
  }

  close(): void {
    this.closed = true;
    this.session?.books.close();
    this.session?.client.destroy();
  }
}
