/**
 * Reads of plain accounts and transfers, with the fields of the client. Integers of 64 and 128 bits are decimal strings.
 * A cursor is the timestamp of a page's last record.
 */
import type { Static, TObject } from "typebox";
import * as Type from "typebox/type";
import { AccountFilterFlags, QueryFilterFlags } from "../../client/records.ts";
import { limits } from "./limits.ts";
import { found, malformed } from "./problem.ts";
import { type Route, route } from "./route.ts";
import { integer, object, optional, order, pageOf, paging } from "./schemas.ts";

const digits = /^[0-9]{1,39}$/;
const wide = Type.String({ pattern: digits.source, description: "A decimal integer." });
const timestamp = Type.String({ pattern: digits.source, description: "Nanoseconds since 1970." });
const u32 = Type.Integer({ minimum: 0, maximum: 2 ** 32 - 1, format: "int64" });
const u16 = integer(0, 2 ** 16 - 1);

const totals = {
  debits_pending: wide,
  debits_posted: wide,
  credits_pending: wide,
  credits_posted: wide,
};
const shared = {
  user_data_128: wide,
  user_data_64: wide,
  user_data_32: u32,
  ledger: u32,
  code: u16,
  flags: u16,
  timestamp,
};
export const Account = object({ id: wide, ...totals, reserved: u32, ...shared }, "PlainAccount");
export const Transfer = object(
  {
    id: wide,
    debit_account_id: wide,
    credit_account_id: wide,
    amount: wide,
    pending_id: wide,
    timeout: u32,
    ...shared,
  },
  "PlainTransfer",
);
const TransferPage = pageOf(Transfer, "PlainTransferPage");

const filter = {
  user_data_128: optional(wide),
  user_data_64: optional(wide),
  user_data_32: optional(u32),
  code: optional(u16),
  timestamp_min: optional(timestamp),
  timestamp_max: optional(timestamp),
  order,
  ...paging,
};
type Query = Static<TObject<typeof filter>>;

const timestampMax = 2n ** 63n - 1n;

function wideOf(what: string, bits: bigint, text = "0"): bigint {
  if (digits.test(text) && BigInt(text) < 2n ** bits) return BigInt(text);
  throw malformed(`${what} must be a decimal integer below 2^${bits}`);
}

export const jsonOf = (record: object): object =>
  Object.fromEntries(
    Object.entries(record).map(([field, value]) => [
      field,
      typeof value === "bigint" ? String(value) : value,
    ]),
  );

/** It asks for one record more than the page holds, which shows whether another page follows. */
function filterOf(query: Query) {
  let min = wideOf("timestamp_min", 63n, query.timestamp_min);
  let max = wideOf("timestamp_max", 63n, query.timestamp_max) || timestampMax;
  if (query.after !== undefined) {
    const last = wideOf("after", 63n, query.after);
    if (query.order !== "newest") min = last >= min ? last + 1n : min;
    // To the ledger, a maximum of 0 is none.
    else if (last <= 1n) throw malformed("after must be the `next` of a page");
    else if (last <= max) max = last - 1n;
  }
  return {
    user_data_128: wideOf("user_data_128", 128n, query.user_data_128),
    user_data_64: wideOf("user_data_64", 64n, query.user_data_64),
    user_data_32: query.user_data_32 ?? 0,
    code: query.code ?? 0,
    timestamp_min: min,
    timestamp_max: max,
    limit: (query.limit ?? 100) + 1,
  };
}

function page(records: readonly { timestamp: bigint }[], { limit }: { limit: number }) {
  const items = records.slice(0, limit - 1).map(jsonOf);
  return records.length < limit ? { items } : { items, next: String(records.at(-2)!.timestamp) };
}

const common = { method: "GET", tag: "Plain records" } as const;

const routesOf = (kind: "Account" | "Transfer", record: TObject, records: TObject): Route[] => {
  const word = kind.toLowerCase();
  return [
    route(
      {
        ...common,
        id: `listPlain${kind}s`,
        path: `/v1/${word}s`,
        summary: `Search plain ${word}s`,
        description: "A filter of 0 matches all.",
        query: { ledger: optional(u32), ...filter },
        result: records,
        weight: limits.listBytes,
      },
      ({ caller, query }) => {
        const flags = query.order === "newest" ? QueryFilterFlags.reversed : 0;
        const wanted = { ...filterOf(query), ledger: query.ledger ?? 0, flags };
        return caller.withClient(async (client) =>
          page(await client[`query${kind}s`](wanted), wanted),
        );
      },
    ),
    route(
      {
        ...common,
        id: `getPlain${kind}`,
        path: `/v1/${word}s/{id}`,
        summary: `Read a plain ${word}`,
        params: { id: wide },
        result: record,
      },
      ({ caller, params: { id } }) =>
        caller.withClient(async (client) => {
          const [one] = await client[`lookup${kind}s`]([wideOf("id", 128n, id)]);
          return jsonOf(found(one, "not_found", `there is no ${word} ${id}`));
        }),
    ),
  ];
};

const historyOf = (kind: "Transfers" | "Balances", summary: string, result: TObject): Route =>
  route(
    {
      ...common,
      id: `listPlainAccount${kind}`,
      path: `/v1/accounts/{id}/${kind.toLowerCase()}`,
      summary,
      params: { id: wide },
      query: filter,
      result,
      weight: limits.listBytes,
    },
    ({ caller, params, query }) => {
      const { debits, credits, reversed } = AccountFilterFlags;
      const flags = debits | credits | (query.order === "newest" ? reversed : 0);
      const wanted = { ...filterOf(query), account_id: wideOf("id", 128n, params.id), flags };
      return caller.withClient(async (client) =>
        page(await client[`getAccount${kind}`](wanted), wanted),
      );
    },
  );

export const plainRoutes: readonly Route[] = [
  ...routesOf("Account", Account, pageOf(Account, "PlainAccountPage")),
  historyOf("Transfers", "List the transfers of a plain account", TransferPage),
  historyOf(
    "Balances",
    "List the past balances of a plain account with the history flag",
    pageOf(object({ ...totals, timestamp }, "PlainBalance"), "PlainBalancePage"),
  ),
  ...routesOf("Transfer", Transfer, TransferPage),
];
