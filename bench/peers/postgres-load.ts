/**
 * Sends the workload of `pacioli benchmark` to PostgreSQL: the same accounts and the same batches. A batch is one
 * transaction and one round trip, with a prepared statement and binary parameters. As in our own generator, a client
 * builds its next batch while the server works on the previous one.
 */
import type pg from "pg";
import { writeTransfer } from "../../src/client/codec.ts";
import { allocateMemory } from "../../src/client/fields.ts";
import { headerSize, messageSizeMax } from "../../src/core/limits.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { Latencies } from "../../src/tools/benchmark/latencies.ts";
import { RequestBuffer } from "../../src/tools/benchmark/request-buffer.ts";
import { PendingBatch, Workload } from "../../src/tools/benchmark/workload.ts";
import { queryLimit, timeQueries, workloadOptions } from "./generators.ts";
import { accounts, type Figure, type Load, type LoadFigures, type Session } from "./scenarios.ts";
import { statementLimit } from "./shop.ts";

const recordBytes = 128;

/** The parameters of both functions: a field's place in a transfer record, and PostgreSQL's type number. */
const columns = [
  { name: "id", at: 0, size: 16, type: 2950 },
  { name: "debit", at: 16, size: 16, type: 2950 },
  { name: "credit", at: 32, size: 16, type: 2950 },
  { name: "amount", at: 48, size: 8, type: 20 },
  { name: "pending", at: 64, size: 16, type: 2950 },
  { name: "ledger", at: 112, size: 4, type: 23 },
  { name: "code", at: 116, size: 2, type: 21 },
  { name: "flags", at: 118, size: 2, type: 21 },
] as const;
const orderColumn = { name: "order", at: 80, size: 16, type: 2950 } as const;
type Column = (typeof columns)[number] | typeof orderColumn;

/** Both return a row for each transfer that was not created. */
const parameters = columns.map((_, index) => `$${index + 1}`).join(", ");
const createOne = `select reason from create_transfer(${parameters}) reason where reason is not null`;
const createMany = `select reason from create_transfers(${parameters})`;
const createOrders = `select reason from create_transfers(${parameters}, $${columns.length + 1})`;

const newest = `order by created desc limit ${statementLimit}`;
const newestTransfers = `
  (select * from transfers where debit_account_id = $1 ${newest}) union all
  (select * from transfers where credit_account_id = $1 ${newest}) ${newest}`;

const accountTransfers = `
  (select * from transfers where debit_account_id = $1 union all select * from transfers where credit_account_id = $1)
  order by created limit ${queryLimit}`;

/** Dimensions, a flag for nulls, element type, length and first index; then each element after its size. */
const arrayHeaderBytes = 20;

function isNull(records: Uint8Array, at: number, column: Column): boolean {
  if (column.name !== "pending" && column.name !== "order") return false;
  for (let byte = 0; byte < column.size; byte += 1) if (records[at + byte] !== 0) return false;
  return true;
}

/** Records are little-endian and PostgreSQL is big-endian. Time-ordered ids therefore stay in order as UUIDs. */
function copyReversed(to: Buffer, toAt: number, from: Uint8Array, at: number, size: number): void {
  for (let byte = 0; byte < size; byte += 1) to[toAt + byte] = from[at + size - 1 - byte]!;
}

function binaryValue(records: Uint8Array, column: Column): Buffer | null {
  const at = headerSize + column.at;
  if (isNull(records, at, column)) return null;
  const value = Buffer.allocUnsafe(column.size);
  copyReversed(value, 0, records, at, column.size);
  return value;
}

function binaryArray(records: Uint8Array, count: number, column: Column): Buffer {
  const array = Buffer.allocUnsafe(arrayHeaderBytes + count * (4 + column.size));
  let end = 0;
  for (const word of [1, 0, column.type, count, 1]) end = array.writeInt32BE(word, end);
  for (let index = 0; index < count; index += 1) {
    const at = headerSize + index * recordBytes + column.at;
    if (isNull(records, at, column)) {
      array.writeInt32BE(1, 4);
      end = array.writeInt32BE(-1, end);
      continue;
    }
    end = array.writeInt32BE(column.size, end);
    copyReversed(array, end, records, at, column.size);
    end += column.size;
  }
  return array.subarray(0, end);
}

function statementOf({ memory, events }: RequestBuffer): pg.QueryConfig {
  if (events === 1) {
    const values = columns.map((column) => binaryValue(memory.bytes, column));
    return { name: "one", text: createOne, values };
  }
  const values = columns.map((column) => binaryArray(memory.bytes, events, column));
  return { name: "many", text: createMany, values };
}

const uuid = (id: bigint): string => id.toString(16).padStart(32, "0");

/** For shop.ts. Every call is one prepared statement. */
export function postgresSession(client: pg.Client): Session {
  const memory = allocateMemory(messageSizeMax);
  let posted: Promise<unknown> = Promise.resolve();
  return {
    async createAccounts(ids, limited) {
      const text =
        "insert into accounts (id, ledger, code, flags) select unnest($1::uuid[]), 1, 1, $2";
      await client.query(text, [ids.map(uuid), limited ? 2 : 0]);
    },
    async post(transfers) {
      for (const [index, transfer] of transfers.entries()) {
        writeTransfer(memory, (headerSize + index * recordBytes) / 4, transfer);
      }
      const values = [...columns, orderColumn].map((column) =>
        binaryArray(memory.bytes, transfers.length, column),
      );
      // A connection takes one query at a time.
      const reply = posted.then(() => client.query({ name: "orders", text: createOrders, values }));
      posted = reply;
      const { rows } = await reply;
      if (rows.length > 0) throw new Error(`PostgreSQL refused a transfer: ${rows[0].reason}`);
    },
    async credits(id) {
      const text = "select * from accounts where id = $1";
      const { rows } = await client.query({ name: "balance", text, values: [uuid(id)] });
      return BigInt(rows[0].credits_posted);
    },
    async statement(id) {
      const query = { name: "statement", text: newestTransfers, values: [uuid(id)] };
      return (await client.query(query)).rows.length;
    },
    async maintain() {
      await client.query("vacuum analyze accounts, transfers");
    },
    close: () => client.end(),
  };
}

export async function runLoad(
  connect: () => Promise<pg.Client>,
  load: Load,
  number: number,
  withQueries: boolean,
): Promise<LoadFigures> {
  const clients = await Promise.all(Array.from({ length: load.clients }, connect));
  const first = clients[0]!;
  const ids = Array.from({ length: accounts }, (_, index) =>
    uuid((BigInt(number) << 64n) + BigInt(index + 1)),
  );
  await first.query("insert into accounts (id, ledger, code) select unnest($1::uuid[]), 1, 1", [
    ids,
  ]);
  await first.query("vacuum analyze accounts");

  const workload = new Workload(workloadOptions(load, number));
  const transfers = await sendTransfers(clients, workload, load);

  let queries: Figure | undefined;
  if (withQueries) {
    // Autovacuum would do this within a minute.
    await first.query("vacuum analyze transfers");
    queries = await timeQueries(number, (id) =>
      first.query({ name: "query", text: accountTransfers, values: [uuid(id)] }),
    );
  }
  await checkBalances(first, ids, workload);
  await Promise.all(clients.map((client) => client.end()));
  return { transfers, ...(queries !== undefined && { queries }) };
}

async function sendTransfers(
  clients: readonly pg.Client[],
  workload: Workload,
  load: Load,
): Promise<Figure> {
  const buffer = new RequestBuffer(Operation.createTransfers, load.batch);
  const latencies = new Latencies();
  const startMs = performance.now();
  await Promise.all(
    clients.map(async (client) => {
      const pending = new PendingBatch(load.batch);
      const build = (): pg.QueryConfig | null => {
        if (workload.finished) return null;
        workload.fillTransfers(buffer, load.batch, pending);
        return statementOf(buffer);
      };
      for (let statement = build(); statement !== null;) {
        const sentMs = performance.now();
        const reply = client.query<{ reason: string }>(statement);
        statement = build();
        const { rows } = await reply;
        latencies.add(performance.now() - sentMs);
        if (rows.length > 0) throw new Error(`PostgreSQL refused a transfer: ${rows[0]!.reason}`);
      }
    }),
  );
  const value = load.transfers / ((performance.now() - startMs) / 1000);
  const [p99Ms, slowestMs] = latencies.percentiles([0.99, 1]) as [number, number];
  return { value, p99Ms, slowestMs };
}

/** The totals must be the workload's, and each account's balances the sums of its transfers. */
async function checkBalances(
  client: pg.Client,
  ids: readonly string[],
  { pendingTotal, postedTotal }: Workload,
): Promise<void> {
  const { rows } = await client.query({
    text: `select sum(debits_pending), sum(credits_pending), sum(debits_posted), sum(credits_posted),
      (select count(*) from wrong_accounts) from accounts where id = any ($1::uuid[])`,
    values: [ids],
    rowMode: "array",
  });
  const found = rows[0]!.join(", ");
  const wanted = [pendingTotal, pendingTotal, postedTotal, postedTotal, 0].join(", ");
  if (found !== wanted) {
    throw new Error(
      `PostgreSQL's four totals and wrong accounts are ${found} instead of ${wanted}`,
    );
  }
}
