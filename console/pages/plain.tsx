/** Plain accounts and transfers. They have no currency and no effective date, so the period selects by time, in UTC. */
import type { ComponentChildren as Children } from "preact";
import { figure } from "../amounts.ts";
import { type Page, type Query, session } from "../api.ts";
import { dayMs, momentText, periodText } from "../days.ts";
import { useLoad } from "../load.ts";
import { Badge, Card, capital, Empty, Facts, Heading, Loaded, Stat } from "../parts/basics.tsx";
import { type Column, Paged, pageRows, Table } from "../parts/table.tsx";
import { here, link, period } from "../place.ts";
import { Replicas } from "./cluster.tsx";

const totals = ["debits_posted", "credits_posted", "debits_pending", "credits_pending"] as const;

type Plain = Record<"id" | "timestamp" | "user_data_128" | "user_data_64", string> &
  Record<"ledger" | "code" | "flags" | "user_data_32", number>;
export type PlainAccount = Plain & Record<(typeof totals)[number], string>;
export type Transfer = Plain &
  Record<"debit_account_id" | "credit_account_id" | "amount" | "pending_id", string> & {
    timeout: number;
  };

/** By bit. */
const accountFlags = [
  "linked",
  "debits_must_not_exceed_credits",
  "credits_must_not_exceed_debits",
  "history",
  "imported",
  "closed",
];
const transferFlags = [
  "linked",
  "pending",
  "post_pending_transfer",
  "void_pending_transfer",
  "balancing_debit",
  "balancing_credit",
  "closing_debit",
  "closing_credit",
  "imported",
];

const flagBadges = (flags: number, names: readonly string[]) =>
  flags !== 0 &&
  names
    .filter((_, bit) => (flags >> bit) & 1)
    .map((name) => <Badge key={name} tone="plain" text={name} />);
const timeOf = ({ timestamp }: Plain) => momentText(Number(BigInt(timestamp) / 1_000_000n));
const units = (amount: string) => figure(BigInt(amount));
const idLink = (page: string, id: string) => (
  <a href={link(page, { id })}>
    <code>{id}</code>
  </a>
);
const shortLink = (page: string, id: string) => (
  <a href={link(page, { id })} title={id}>
    <code>{id.length > 13 ? `${id.slice(0, 4)}…${id.slice(-8)}` : id}</code>
  </a>
);
const ledgerLink = (page: string, ledger: number) => <a href={link(page, { ledger })}>{ledger}</a>;

export const accountColumns: readonly Column<PlainAccount>[] = [
  ["Account", ({ id }) => shortLink("plain-account", id), "tight"],
  ["Created", timeOf, "wide muted"],
  ["Ledger", ({ ledger }) => ledgerLink("plain-accounts", ledger), "number wide"],
  ["Code", ({ code }) => code, "number wide"],
  ["Debits posted", (account) => units(account.debits_posted), "number"],
  ["Credits posted", (account) => units(account.credits_posted), "number"],
];

export const transferColumns: readonly Column<Transfer>[] = [
  [
    "Transfer",
    (transfer) => (
      <>
        {shortLink("transfer", transfer.id)}
        <small class="narrow">{timeOf(transfer)}</small>
      </>
    ),
    "tight",
  ],
  ["Time", timeOf, "wide muted"],
  ["Debit", (transfer) => shortLink("plain-account", transfer.debit_account_id), "tight wide"],
  ["Credit", (transfer) => shortLink("plain-account", transfer.credit_account_id), "tight wide"],
  [
    "Kind",
    ({ flags }) =>
      flagBadges((flags >> 1) & 7, ["pending", "capture", "void"]) || (
        <Badge tone="good" text="posted" />
      ),
    "tight",
  ],
  ["Ledger", ({ ledger }) => ledgerLink("transfers", ledger), "number wide"],
  ["Amount", ({ amount }) => units(amount), "number"],
];

function timestamps(): Query {
  const { from, through, knownAt } = period();
  const at = (ms: number) => BigInt(ms) * 1_000_000n;
  // To the API, 0 is no bound.
  const bound = (ns: bigint) => String(ns < 1n ? 1n : ns < 2n ** 63n ? ns : 2n ** 63n - 1n);
  const ends = through ? [at(Date.parse(through) + dayMs) - 1n] : [];
  if (knownAt)
    ends.push(
      at(Date.parse(knownAt)) + BigInt((/\.\d{3}(\d+)/.exec(knownAt)?.[1] ?? "").padEnd(6, "0")),
    );
  return {
    timestamp_min: from && bound(at(Date.parse(from))),
    timestamp_max: ends.length > 0 ? bound(ends.reduce((a, b) => (a < b ? a : b))) : undefined,
  };
}

function List<T>({
  path,
  query,
  columns,
  none,
}: {
  path: string;
  query: Query;
  columns: readonly Column<T>[];
  none: string;
}) {
  const { after, ledger } = here().fields;
  const page = useLoad((get) =>
    get<Page<T>>(path, { order: "newest", limit: pageRows, after, ledger, ...query }),
  );
  return (
    <Loaded load={page}>
      {({ items, next }) => (
        <Paged next={next}>
          <Table rows={items} columns={columns} empty={<Empty title={none} />} />
        </Paged>
      )}
    </Loaded>
  );
}

const TransferList = ({ path = "v1/transfers", limit = pageRows, columns = transferColumns }) => (
  <List
    path={path}
    query={{ ...timestamps(), limit }}
    columns={columns}
    none="No transfers in this period"
  />
);

function about(time: string): string {
  const { ledger } = here().fields;
  return `${ledger ? `Ledger ${ledger} · ` : ""}${time} · In smallest units`;
}

export const PlainAccounts = () => (
  <>
    <Heading title="Plain accounts" about={about("Present totals")} />
    <Card>
      <List path="v1/accounts" query={{}} columns={accountColumns} none="No accounts" />
    </Card>
  </>
);

export const Transfers = () => (
  <>
    <Heading title="Transfers" about={about(periodText(period()))} />
    <Card>
      <TransferList />
    </Card>
  </>
);

/** Two commands for a shell, which define a book and post to it. */
function firstSteps(): string {
  const book = new URL("v1/books/main", location.href).href.replaceAll("'", "%27");
  const token = session.token() === null ? "" : ' -H "Authorization: Bearer $TOKEN"';
  const put = (path: string, body: object) =>
    `curl -X PUT${token} '${book}/${path}' \\\n  --json '${JSON.stringify(body)}'\n`;
  const accounts = { bank: { type: "asset" }, sales: { type: "income" } };
  const lines = [{ debit: "bank", credit: "sales", amount: "12.50 USD" }];
  return (
    put("chart", { zone: "UTC", currencies: { USD: 2 }, accounts }) +
    put("entries/sale-1", { memo: "First sale", lines })
  );
}

export const PlainOverview = () => (
  <>
    <Heading title="Overview" about="This ledger has no books yet." />
    <Card title="Start a book" aside={<a href={link("api")}>All operations</a>}>
      <p class="nothing">
        Paste this into a terminal. It defines a chart of accounts and posts an entry, which this
        page then shows.
      </p>
      <pre class="note">{firstSteps()}</pre>
    </Card>
    <Card title="Latest transfers">
      <TransferList limit={10} />
    </Card>
    <Replicas />
  </>
);

function factsOf(record: Plain, flags: readonly string[]): Record<string, Children> {
  return {
    Created: (
      <>
        {timeOf(record)} <small>{record.timestamp}</small>
      </>
    ),
    Ledger: record.ledger,
    Code: record.code,
    Flags: flagBadges(record.flags, flags),
    "User data, 128 bits": record.user_data_128 !== "0" && record.user_data_128,
    "User data, 64 bits": record.user_data_64 !== "0" && record.user_data_64,
    "User data, 32 bits": record.user_data_32,
  };
}

export function OnePlainAccount() {
  const { id = "" } = here().fields;
  const path = `v1/accounts/${encodeURIComponent(id)}`;
  return (
    <>
      <Heading title={`Account ${id}`} about={about("Present totals")} />
      <Loaded load={useLoad((get) => get<PlainAccount>(path))}>
        {(account) => (
          <>
            <div class="stats">
              {totals.map((name) => (
                <Stat
                  key={name}
                  label={capital(name.replace("_", " "))}
                  figure={units(account[name])}
                />
              ))}
            </div>
            <Card title="Details">
              <Facts facts={factsOf(account, accountFlags)} />
            </Card>
            <Card title="Transfers">
              <TransferList
                path={`${path}/transfers`}
                columns={[
                  ...transferColumns,
                  [
                    "Side",
                    (transfer) => (transfer.debit_account_id === account.id ? "Debit" : "Credit"),
                    "tight",
                  ],
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

export function OneTransfer() {
  const { id = "" } = here().fields;
  return (
    <>
      <Heading title={`Transfer ${id}`} about="In smallest units" />
      <Card>
        <Loaded load={useLoad((get) => get<Transfer>(`v1/transfers/${encodeURIComponent(id)}`))}>
          {(transfer) => (
            <Facts
              facts={{
                Amount: <b>{units(transfer.amount)}</b>,
                "Debit account": idLink("plain-account", transfer.debit_account_id),
                "Credit account": idLink("plain-account", transfer.credit_account_id),
                "Pending transfer":
                  transfer.pending_id !== "0" && idLink("transfer", transfer.pending_id),
                Timeout: transfer.timeout && `${transfer.timeout} seconds`,
                ...factsOf(transfer, transferFlags),
              }}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
