/** `pacioli/client`: a client for Pacioli and other servers of its protocol. See docs/client.md. */

export {
  ErrorCodes,
  HistoryChanged,
  type Outcome,
  type Reason,
  RequestError,
} from "../core/request-error.ts";
export { formatAmount, parseAmount } from "./amounts.ts";
export type { CallOptions } from "./call.ts";
export { type Client, type ClientInitArgs, createClient, type ExtendedClient } from "./client.ts";
export type { FeedEvent, FeedOptions, FeedPage } from "./feed/types.ts";
export { id } from "./id.ts";
export { inBatches } from "./in-batches.ts";
export type { RequestReport } from "./queue.ts";
export * from "./records.ts";
export {
  batchEventsMax,
  type NewAccount,
  type NewAccountFilter,
  type NewChangeEventsFilter,
  type NewQueryFilter,
  type NewTransfer,
} from "./schema.ts";
export type { TlsOptions } from "./tls-options.ts";
export { CreateResults, TransferBatch } from "./transfer-batch.ts";
