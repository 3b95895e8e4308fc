/**
 * Describes where two replies to one request differ: the first row and field, with both values. Replies without rows
 * are described by bytes and offsets.
 */
import { BundleOperation, decodeBundle } from "../../reference/books/bundles.ts";
import { resultsText } from "../../reference/books/reads.ts";
import { isOfBooks } from "../../reference/books/wire.ts";
import {
  accountBalanceCodec,
  accountCodec,
  accountFilterCodec,
  type Codec,
  changeEventCodec,
  changeEventsFilterCodec,
  createResultCodec,
  errorResultCodec,
  queryFilterCodec,
  transferCodec,
} from "../../reference/codec.ts";
import { CopyOperation } from "../../reference/copies.ts";
import { isKnownOperation, Operation, splitReply } from "../../reference/operations.ts";
import { AccountStatus, TransferStatus } from "../../reference/records.ts";
import { operationName } from "../words.ts";

type Row = Readonly<Record<string, bigint | number>>;

interface Table {
  readonly name: string;
  /** The field that identifies a row. If empty, the position does. */
  readonly key: string;
  readonly codec: Codec<object>;
}

const accounts: Table = { name: "account", key: "id", codec: accountCodec };
const transfers: Table = { name: "transfer", key: "id", codec: transferCodec };
const balances: Table = { name: "balance at", key: "timestamp", codec: accountBalanceCodec };
const changes: Table = { name: "change at", key: "timestamp", codec: changeEventCodec };
const results: Table = { name: "result", key: "", codec: createResultCodec };
const errors: Table = { name: "error of event", key: "index", codec: errorResultCodec };

const tables = new Map<number, Table>([
  [Operation.createAccountsUnbatched, errors],
  [Operation.createTransfersUnbatched, errors],
  [Operation.lookupAccountsUnbatched, accounts],
  [Operation.lookupTransfersUnbatched, transfers],
  [Operation.getAccountTransfersUnbatched, transfers],
  [Operation.getAccountBalancesUnbatched, balances],
  [Operation.queryAccountsUnbatched, accounts],
  [Operation.queryTransfersUnbatched, transfers],
  [Operation.getChangeEvents, changes],
  [Operation.createAccountsSparse, errors],
  [Operation.createTransfersSparse, errors],
  [Operation.lookupAccounts, accounts],
  [Operation.lookupTransfers, transfers],
  [Operation.getAccountTransfers, transfers],
  [Operation.getAccountBalances, balances],
  [Operation.queryAccounts, accounts],
  [Operation.queryTransfers, transfers],
  [Operation.createAccounts, results],
  [Operation.createTransfers, results],
  [CopyOperation.accounts, results],
  [CopyOperation.transfers, results],
]);

const filters = new Map<number, Codec<object>>([
  [Operation.getAccountTransfers, accountFilterCodec],
  [Operation.getAccountBalances, accountFilterCodec],
  [Operation.queryAccounts, queryFilterCodec],
  [Operation.queryTransfers, queryFilterCodec],
  [Operation.getChangeEvents, changeEventsFilterCodec],
]);

/** `query_transfers with timestamp_min 5, limit 8189`. */
export function queryText(operation: number, filter: Uint8Array): string {
  const fields = Object.entries(filters.get(operation)?.decode(filter) ?? {})
    .filter(([, value]) => value !== 0 && value !== 0n)
    .map(([name, value]) => `${name} ${value}`);
  return `${operationName(operation)} with ${fields.join(", ") || "no condition"}`;
}

/** Two bodies of replies to a request of this operation that are not the same. */
export function differenceText(
  operation: number,
  actual: Uint8Array,
  expected: Uint8Array,
): string {
  if (operation === BundleOperation.write) return sectionsText(actual, expected);
  if (isOfBooks(operation)) return resultsText(actual, expected);
  const table = tables.get(operation);
  const split = (body: Uint8Array) =>
    isKnownOperation(operation) ? splitReply(operation, body) : null;
  const [parts, expectedParts] = [split(actual), split(expected)];
  if (table === undefined || expectedParts === null) return bytesText(actual, expected);
  if (parts === null) return `a malformed body of ${actual.length} bytes`;
  if (parts.length !== expectedParts.length) {
    return `${parts.length} sub-batches, not ${expectedParts.length}`;
  }
  for (const [index, part] of parts.entries()) {
    const text = rowsText(operation, table, part, expectedParts[index]!);
    if (text !== null) return parts.length === 1 ? text : `sub-batch ${index + 1}, ${text}`;
  }
  return bytesText(actual, expected);
}

function rowsText(
  operation: number,
  table: Table,
  actual: Uint8Array,
  expected: Uint8Array,
): string | null {
  if (Buffer.compare(actual, expected) === 0) return null;
  const { size } = table.codec;
  if (actual.length % size !== 0) return `${actual.length} bytes, which are not whole rows`;
  const counts = `${actual.length / size} rows, not ${expected.length / size}`;
  for (let at = 0; at < Math.max(actual.length, expected.length); at += size) {
    const [bytes, other] = [actual.subarray(at, at + size), expected.subarray(at, at + size)];
    if (Buffer.compare(bytes, other) === 0) continue;
    const place = `row ${at / size + 1}`;
    const name = (row: Row): string => nameOf(table, row);
    if (other.length === 0) return `${place} is too many${name(rowOf(table, bytes))}: ${counts}`;
    const wanted = rowOf(table, other);
    if (bytes.length === 0) return `${place} is missing${name(wanted)}: ${counts}`;
    const row = rowOf(table, bytes);
    const field = Object.keys(wanted).find((key) => row[key] !== wanted[key]);
    // Bytes that mean nothing.
    if (field === undefined) return `${place}${name(row)}: ${bytesText(bytes, other)}`;
    const value = (of: Row): string => valueText(operation, field, of[field]!);
    const more = actual.length === expected.length ? "" : ` (${counts})`;
    return `${place}${name(wanted)}: ${field} is ${value(row)}, not ${value(wanted)}${more}`;
  }
  return null;
}

function rowOf(table: Table, bytes: Uint8Array): Row {
  return table.codec.decode(bytes) as Row;
}

function nameOf({ name, key }: Table, row: Row): string {
  return key === "" ? "" : ` (${name} ${row[key]})`;
}

/** The status of an event by its name as well. */
function valueText(operation: number, field: string, value: bigint | number): string {
  if (field !== "status" && field !== "result") return String(value);
  const ofAccounts = operationName(operation).startsWith("create_accounts");
  const statuses = Object.entries(ofAccounts ? AccountStatus : TransferStatus);
  const name = statuses.find(([, number]) => number === value)?.[0];
  return name === undefined ? String(value) : `${name} (${value})`;
}

function bytesText(actual: Uint8Array, expected: Uint8Array): string {
  let at = 0;
  while (at < actual.length && actual[at] === expected[at]) at += 1;
  const around = (bytes: Uint8Array): string =>
    Buffer.from(bytes.subarray(at & ~15, (at & ~15) + 32)).toString("hex");
  return (
    `${actual.length} bytes, not ${expected.length}, which differ from byte ${at} on ` +
    `(…${around(actual)}…, not …${around(expected)}…)`
  );
}

function sectionsText(actual: Uint8Array, expected: Uint8Array): string {
  const found = decodeBundle(actual) ?? [];
  for (const [index, { body }] of decodeBundle(expected)!.entries()) {
    const other = found[index]?.body;
    if (other !== undefined && Buffer.compare(other, body) !== 0)
      return `section ${index}: ${resultsText(other, body)}`;
  }
  return "the table of sections differs";
}
