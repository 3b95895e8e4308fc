/** `pacioli/client-0.16`: the names, types and results of tigerbeetle-node 0.16. See docs/client.md. */

export { id } from "../client/id.ts";
export {
  type Account,
  type AccountBalance,
  type AccountFilter,
  AccountFilterFlags,
  AccountFlags,
  type AccountID,
  amount_max,
  type Context,
  type Event,
  type QueryFilter,
  QueryFilterFlags,
  type Transfer,
  TransferFlags,
  type TransferID,
} from "../client/records.ts";
export { adaptClient, createClient } from "./adapter.ts";
export * from "./errors.ts";
export * from "./types.ts";
