/** What carries the calls of one client to the cluster, from this process or another. */
import { type ClientInitArgs, createClient } from "../../src/client/index.ts";
import { defineBook, isOfBook, sendToBook } from "./entries.ts";
import type { Request, Row } from "./history.ts";

export interface Caller {
  send(request: Request): Promise<readonly Row[]>;
  /** Only our client has it. */
  defineBook?(book: string): Promise<bigint[]>;
  close(): void;
}

export type OwnOptions = Omit<ClientInitArgs, "cluster_id">;

export function ownCaller(options: OwnOptions): Caller {
  const client = createClient({ cluster_id: 0n, connectTimeoutMs: 600_000, ...options });
  return {
    send: (request) =>
      isOfBook(request)
        ? sendToBook(client, request)
        : client[request.method](request.argument as never),
    defineBook: (book) => defineBook(client, book),
    close: () => client.destroy(),
  };
}
