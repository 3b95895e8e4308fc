/**
 * The way to the cluster for one token, or for everybody if the cluster has no TLS.
 *
 * Invariants:
 * - The gateway judges no token and knows no rights. Each connection presents the caller's token, and tells the replica
 *   that the certificate must not stand in for it.
 * - Charts are cached within one session of one token. No answer rests on the cache alone.
 * - After an eviction, a call is repeated in a new session. Once a write may have taken effect, only a success of the
 *   repetition says more than "unknown".
 */

import type { Books } from "../../books/types.ts";
import { createClient, type ExtendedClient } from "../../client/client.ts";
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
}

const attemptsMax = 3;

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
    this.security = token === null ? {} : { tls: options.tls, token, tokenOnly: true };
  }

  /** @param use - Only reads. Like those below, it may be called again. */
  withClient<T>(use: (client: ExtendedClient) => Promise<T>): Promise<T> {
    return this.attempt(false, ({ client }) => use(client));
  }

  read<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    return this.attempt(false, (session) => session.books.with(book, this.confirming(use)));
  }

  write<T>(book: string, use: (books: Books) => Promise<T>): Promise<T> {
    return this.attempt(true, (session) => session.books.with(book, this.confirming(use)));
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

  private async attempt<T>(writes: boolean, use: (session: Session) => Promise<T>): Promise<T> {
    let uncertain = false;
    for (let attempt = 1; ; attempt += 1) {
      if (this.closed) throw uncertain ? outcomeUnknown : unavailable;
      this.session ??= this.connect();
      const { session } = this;
      try {
        return await use(session);
      } catch (error) {
        if (failedWith(error, ErrorCodes.ERR_FORBIDDEN)) this.known = true;
        if (failedWith(error, ErrorCodes.ERR_UNAUTHENTICATED)) this.refuse();
        const ended =
          failedWith(error, ErrorCodes.ERR_CLIENT_EVICTED) ||
          failedWith(error, ErrorCodes.ERR_CLIENT_CLOSED);
        if (ended) session.books.close();
        if (ended && this.session === session) this.session = null;
        if (!ended || attempt === attemptsMax) throw uncertain ? outcomeUnknown : error;
        uncertain ||= writes && (error as RequestError).outcome === "unknown";
      }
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
    return createClient({
      ...this.security,
      cluster_id: cluster,
      replica_addresses: addresses.map(({ host, port }) => formatAddress(host, port)),
      timeoutMs,
      // This error comes first, because it says why.
      connectTimeoutMs: Math.ceil(0.9 * timeoutMs),
      onRequest: () => {
        this.known = true;
      },
    });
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
