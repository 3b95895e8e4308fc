/**
 * The tables and views of the PostgreSQL sink. Rows are only ever added. `seq` numbers the events across all tables.
 * No constraint may refuse what the ledger has accepted, because that would stop the feed for good.
 *
 * A stored schema may lack columns that can be null, and views. `upgradeStatements` adds them, and the version stays.
 * It may also have views of an earlier release, which `renewStatements` replaces.
 */
import { TransferFlags } from "../../../client/records.ts";
import { bookViews, renewedViews } from "./book-views.ts";

export const schemaVersion = 1;

const u128 = "numeric(39) not null";
const bigint = "bigint not null";
const text = "text not null";
const event = { seq: bigint, timestamp: bigint, time: "timestamptz not null" };
const labels = {
  ledger: bigint,
  code: "integer not null",
  flags: "integer not null",
  user_data_128: u128,
  user_data_64: "numeric(20) not null",
  user_data_32: bigint,
};
const entry = {
  seq: bigint,
  book: text,
  key: text,
  date: "date not null",
  hold: "boolean not null",
};

/** rows.ts writes the columns in this order. */
export const tables = {
  accounts: { ...event, id: u128, ...labels },
  transfers: {
    ...event,
    id: u128,
    debit_account_id: u128,
    credit_account_id: u128,
    amount: u128,
    pending_id: u128,
    timeout: bigint,
    ...labels,
  },
  expiries: { ...event, pending_id: u128 },
  records: { ...event, book: text, type: text, record: "jsonb not null", exact: "text" },
  entries: {
    ...entry,
    memo: "text",
    tags: "jsonb",
    settles: "text",
    reverses: "text",
    action: "text",
    force: "jsonb",
  },
  lines: {
    ...entry,
    line: "integer not null",
    debit: text,
    credit: text,
    amount: "numeric not null",
    currency: text,
    memo: "text",
  },
};

export type Table = keyof typeof tables;
export const tableNames = Object.keys(tables) as Table[];

const keys: Record<Table, string> = {
  accounts: "id",
  transfers: "id",
  expiries: "pending_id",
  records: "seq",
  entries: "seq",
  lines: "seq, line",
};

/** `upgradeStatements` adds the remaining views. @param schema - Quoted. */
export function createStatements(schema: string): string {
  const created = tableNames.map((name) => {
    const columns = Object.entries(tables[name]).map((column) => column.join(" "));
    return `create table ${schema}.${name} (${columns.join(", ")}, primary key (${keys[name]}));`;
  });
  const { pending, void_pending_transfer: voiding } = TransferFlags;
  return `
    create table ${schema}.feed (version integer primary key, cursor text, seq bigint not null);
    insert into ${schema}.feed values (${schemaVersion}, null, 0);
    ${created.join("\n")}

    create view ${schema}.open_holds as
      select * from ${schema}.transfers t
      where flags & ${pending} <> 0
        and not exists (select from ${schema}.transfers e where e.pending_id = t.id and e.pending_id <> 0)
        and not exists (select from ${schema}.expiries e where e.pending_id = t.id);

    create view ${schema}.balances as
      with moves as not materialized (
        select ledger, debit_account_id, credit_account_id, 0 as pending, amount as posted
          from ${schema}.transfers where flags & ${pending | voiding} = 0
        union all select ledger, debit_account_id, credit_account_id, amount, 0 from ${schema}.open_holds
      )
      select id, ledger, sum(a) as debits_pending, sum(b) as debits_posted,
        sum(c) as credits_pending, sum(d) as credits_posted
      from (
        select id, ledger, 0 as a, 0 as b, 0 as c, 0 as d from ${schema}.accounts
        union all select debit_account_id, ledger, pending, posted, 0, 0 from moves
        union all select credit_account_id, ledger, 0, 0, pending, posted from moves
      ) sides group by id, ledger;

    create view ${schema}.postings as
      select seq, book, key, date, line, debit as account, amount, currency from ${schema}.lines where not hold
      union all select seq, book, key, date, line, credit, -amount, currency from ${schema}.lines where not hold;`;
}

/**
 * What a schema still lacks. It rewrites no rows.
 * @param schema - Quoted.
 * @param relations - The names of its tables and views.
 */
export function upgradeStatements(
  schema: string,
  hasActions: boolean,
  relations: readonly string[],
): string[] {
  const columns = [
    `alter table ${schema}.entries add column action text, add column force jsonb`,
    `alter table ${schema}.lines add column memo text`,
  ];
  const views = viewStatements(bookViews, schema, relations);
  return hasActions ? views : [...columns, ...views];
}

/** Creates those of the views that are not among the relations. */
export function viewStatements(
  views: Record<string, (schema: string) => string>,
  schema: string,
  relations: readonly string[],
): string[] {
  return Object.entries(views)
    .filter(([name]) => !relations.includes(name))
    .map(([name, query]) => `create view ${schema}.${name} as ${query(schema)}`);
}

/**
 * Replaces views in place, so that their grants and the views that depend on them stay.
 * @param outdated - By name, the options of each, such as `security_invoker=true`. PostgreSQL would reset them.
 */
export function renewStatements(
  schema: string,
  outdated: Readonly<Record<string, readonly string[] | null>>,
): string[] {
  return Object.entries(renewedViews)
    .filter(([name]) => Object.hasOwn(outdated, name))
    .map(([name, query]) => {
      const options = outdated[name] ? `with (${outdated[name].join()})` : "";
      return `create or replace view ${schema}.${name} ${options} as ${query(schema)}`;
    });
}
