/**
 * The questions whose answers are stored beside the released data files. Their names and contents are fixed by those
 * answers. Asking changes nothing, so one ledger can be asked many times.
 */
import { createHash } from "node:crypto";
import type { Account, Client, QueryFilter, Transfer } from "../../src/client/index.ts";
import { makeAccountFilter, makeQueryFilter } from "../reference/make.ts";
import { AccountFlag, FilterFlag, TransferFlag } from "../reference/records.ts";

const pageMax = 8189;

const queries: readonly Partial<QueryFilter>[] = [
  { ledger: 1 },
  { ledger: 2 },
  { ledger: 3 },
  { code: 7 },
  { code: 20 },
  { user_data_32: 32 },
  { user_data_64: 64n },
  { user_data_128: 128n },
  { user_data_128: 2n ** 127n + 5n },
  { ledger: 2, code: 7 },
  { ledger: 1, user_data_32: 32, code: 7 },
  { code: 999 },
];

/** The order in which digests take the fields. */
const accountFields = [
  ...["id", "debits_pending", "debits_posted", "credits_pending", "credits_posted"],
  ...["user_data_128", "user_data_64", "user_data_32", "reserved", "ledger", "code", "flags"],
  "timestamp",
];
const transferFields: readonly (keyof Transfer)[] = [
  ...(["id", "debit_account_id", "credit_account_id", "amount", "pending_id"] as const),
  ...(["user_data_128", "user_data_64", "user_data_32", "timeout", "ledger", "code"] as const),
  ...(["flags", "timestamp"] as const),
];

function jsonOf(value: unknown): string {
  return JSON.stringify(value, (_key, field) => (typeof field === "bigint" ? `${field}` : field));
}

/** Plain data without the `reserved` fields, which only the official client has in results. */
export function comparable(value: unknown): unknown {
  return JSON.parse(jsonOf(value), (key, field) => (key === "reserved" ? undefined : field));
}

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

const idsOf = async (rows: Promise<readonly { readonly id: bigint }[]>): Promise<bigint[]> =>
  (await rows).map(({ id }) => id);

async function all<Row extends Account | Transfer>(
  query: (filter: QueryFilter) => Promise<Row[]>,
): Promise<Row[]> {
  const rows: Row[] = [];
  for (;;) {
    const from = (rows.at(-1)?.timestamp ?? -1n) + 1n;
    const page = await query(makeQueryFilter({ timestamp_min: from, limit: pageMax }));
    rows.push(...page);
    if (page.length < pageMax) return rows;
  }
}

type Questions = Record<string, Promise<unknown>>;

function askAccount(client: Client, { id, flags }: Account): Questions {
  const { debits, credits, reversed } = FilterFlag;
  const filter = (limit: number, sides: number, code = 0) =>
    makeAccountFilter({ account_id: id, limit, flags: sides, code });
  const both = debits | credits;
  const of = `account ${id}`;
  return {
    [`${of}, first transfers`]: idsOf(client.getAccountTransfers(filter(10, both))),
    [`${of}, last credits`]: idsOf(client.getAccountTransfers(filter(5, credits | reversed))),
    [`${of}, code 7`]: idsOf(client.getAccountTransfers(filter(5, both, 7))),
    ...((flags & AccountFlag.history) !== 0 && {
      [`${of}, first balances`]: client.getAccountBalances(filter(6, both)),
      [`${of}, last balances`]: client.getAccountBalances(filter(6, both | reversed)),
    }),
  };
}

function askQuery(client: Client, query: Partial<QueryFilter>, flags: number): Questions {
  const name = jsonOf(query) + (flags === 0 ? "" : " reversed");
  const filter = makeQueryFilter({ ...query, limit: 10, flags });
  return {
    [`accounts ${name}`]: idsOf(client.queryAccounts(filter)),
    [`transfers ${name}`]: idsOf(client.queryTransfers(filter)),
  };
}

/** All answers, by question. @param lookup - Ids of transfers. */
export async function ask(
  client: Client,
  lookup: readonly string[],
): Promise<Record<string, unknown>> {
  const accounts = await all((filter) => client.queryAccounts(filter));
  const accountIds = accounts.map(({ id }) => id);
  const every = await all((filter) => client.queryTransfers(filter));
  const transfers = await client.lookupTransfers(lookup.map(BigInt));
  const answers: Record<string, unknown> = {
    accounts,
    allTransfers: {
      count: every.length,
      debited: every.reduce((sum, { amount }) => sum + amount, 0n),
      digest: sha256(every.map((row) => `${transferFields.map((name) => row[name])};`).join("")),
    },
    transfers,
    lookupAccounts: (await client.lookupAccounts(accountIds)).length,
  };
  const special = accounts.filter(({ id, code }) => code !== 10 || id % 10n === 0n).slice(0, 60);
  // All at once, so that the client packs them into a few requests.
  const questions = [
    ...special.map((account) => askAccount(client, account)),
    ...queries.flatMap((query) => [askQuery(client, query, 0), askQuery(client, query, 1)]),
  ].flatMap((some) => Object.entries(some));
  await Promise.all(
    questions.map(async ([name, answer]) => {
      answers[name] = await answer;
    }),
  );
  // A transfer that is sent again gets `exists` with its first timestamp, and changes no balance.
  const again = transfers
    .filter(({ flags }) => (flags & (TransferFlag.linked | TransferFlag.imported)) === 0)
    .map((transfer) => ({ ...transfer, timestamp: 0n }));
  answers["again"] = await client.createTransfers(again);
  const afterwards = JSON.parse(jsonOf(await client.lookupAccounts(accountIds))) as unknown;
  answers["accountsAfterwards"] = sha256(JSON.stringify(afterwards, accountFields));
  return answers;
}
