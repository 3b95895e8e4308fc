/**
 * What cached reads of plain transfers cost on one server. The ledger has 10,000 accounts, and its transfers have random
 * ids, user data and one of 50 codes. Each load asks the same 500 questions again and again, eight at a time, so that
 * it never waits for the disk. Builds take short turns with the same library. Two processes of one build can differ by
 * a tenth, so each round starts new servers. The table has the medians of all turns.
 *
 * Usage: node scripts/bench.mjs reads [--against=BUILT_CLONE] [--transfers=1000000] [--rounds=5] [--loads=PATTERN]
 */
import { ok, strictEqual } from "node:assert";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { createClient, type ExtendedClient, TransferBatch } from "../src/client/index.ts";
import { Prng } from "../src/core/prng.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";
import { projectRoot } from "../src/service/project-root.ts";
import { makeAccountFilter, makeQueryFilter } from "../test/reference/make.ts";
import { repeat } from "./books/orders.ts";
import { createAccounts } from "./clients/load.ts";
import { commandOf, Launcher } from "./cluster/launcher.ts";
import { median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: {
    against: { type: "string" },
    transfers: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "5" },
    loads: { type: "string", default: "." },
  },
});
const transfers = Number(values.transfers);
const [accounts, codes, questions, batchMax] = [10_000, 50, 500, 8189];
const [turns, turnMs] = [7, 80];

type Ask = (client: ExtendedClient) => Promise<unknown[]>;

/** Multiplying by an odd number scatters the ids without repeating one. */
const idOf = (number: number): bigint =>
  BigInt.asUintN(128, BigInt(number + 1) * 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835n);

function query(filter: Parameters<typeof makeQueryFilter>[0]) {
  return (client: ExtendedClient) =>
    client.queryTransfers(makeQueryFilter({ limit: 100, ...filter }));
}

/** Each makes one of its questions, which must find something. */
const loads: Record<string, (at: number) => Ask> = {
  "20 lookups by id": (at) => {
    const ids = Array.from({ length: 20 }, (_, id) => idOf(((at * 20 + id) * 7919) % transfers));
    return (client) => client.lookupTransfers(ids);
  },
  statement: (at) => (client) =>
    client.getAccountTransfers(
      makeAccountFilter({ account_id: BigInt(1 + at), flags: 7, limit: 100 }),
    ),
  "by code": (at) => query({ code: 1 + (at % codes), flags: at & 1 }),
  "by user_data_128": (at) => query({ user_data_128: idOf(at) }),
  "by user_data_64": (at) => query({ user_data_64: BigInt(1 + at), flags: at & 1 }),
  "by code and user_data_32": (at) =>
    query({ code: 1 + (at % codes), user_data_32: 1 + (at % 97) }),
};

async function fill(client: ExtendedClient): Promise<void> {
  await createAccounts(client);
  const random = new Prng(1);
  const batch = new TransferBatch(batchMax);
  for (let number = 0; number < transfers;) {
    batch.clear();
    for (const end = Math.min(transfers, number + batchMax); number < end; number += 1) {
      const debit = random.below(accounts);
      batch.next();
      batch.id = idOf(number);
      batch.debit_account_id = 1 + debit;
      batch.credit_account_id = 1 + ((debit + 1 + random.below(accounts - 1)) % accounts);
      batch.amount = 1;
      batch.ledger = 1;
      batch.code = 1 + random.below(codes);
      batch.user_data_128 = idOf(number % 100_003);
      batch.user_data_64 = 1 + random.below(5000);
      batch.user_data_32 = 1 + random.below(97);
    }
    strictEqual((await client.createTransferBatch(batch)).refused, 0);
  }
}

async function start(build: string) {
  const launcher = await Launcher.format(commandOf(build), 1);
  await launcher.startAll(() => ({}));
  const client = createClient({ cluster_id: 0n, replica_addresses: launcher.ports.map(String) });
  await fill(client);
  return { launcher, client };
}

/** Returns the calls a second. */
async function takeTurn(client: ExtendedClient, asks: readonly Ask[], callsMin: number) {
  const beganMs = performance.now();
  let calls = 0;
  await repeat(
    8,
    () => calls < callsMin || performance.now() < beganMs + turnMs,
    async () => ok((await asks[calls++ % questions]!(client)).length > 0),
  );
  return (1000 * calls) / (performance.now() - beganMs);
}

const builds = values.against ? [projectRoot, resolve(values.against)] : [projectRoot];
const chosen = Object.entries(loads)
  .filter(([name]) => new RegExp(values.loads).test(name))
  .map(([name, askAt]) => ({
    name,
    asks: Array.from({ length: questions }, (_, at) => askAt(at)),
    rates: builds.map((): number[] => []),
  }));
for (let round = 0; round < Number(values.rounds); round += 1) {
  const servers = [];
  for (const [at, build] of round & 1 ? [...builds.entries()].reverse() : builds.entries())
    servers.push({ at, ...(await start(build)) });
  for (const { asks, rates } of chosen) {
    for (const { client } of servers) await takeTurn(client, asks, 2 * questions);
    for (let turn = 0; turn < turns; turn += 1) {
      servers.reverse();
      for (const { at, client } of servers) rates[at]!.push(await takeTurn(client, asks, 0));
    }
  }
  for (const { launcher, client } of servers) {
    client.destroy();
    await launcher.stopAll();
  }
}

const rows = chosen.map(({ name, rates: [own = [], other] }) => [
  name,
  formatCount(Math.round(median(own))),
  ...(other ? [median(own.map((rate, turn) => rate / other[turn]!)).toFixed(2)] : []),
]);
process.stdout.write(formatTable(["Load", "Calls/s", ...(values.against ? ["Ratio"] : [])], rows));
