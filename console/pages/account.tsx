/** One name: an account with its statement, a group of accounts, or both. */
import { useState } from "preact/hooks";
import { limitUnits } from "../../src/books/reads/matchers.ts";
import { limitIn } from "../../src/protocol/books/chart.ts";
import { unitsOf } from "../amounts.ts";
import {
  type Balance,
  type Get,
  type NamedAccount,
  type Page,
  Problem,
  type Query,
  type StatementPage,
  type StatementRow,
} from "../api.ts";
import { balanceHistory, sideFor } from "../balance-history.ts";
import type { Book } from "../book.ts";
import { dayText, periodText } from "../days.ts";
import { useLoad } from "../load.ts";
import {
  accountLink,
  Badge,
  Card,
  capital,
  Download,
  Empty,
  Facts,
  Failure,
  Heading,
  Loaded,
  Stat,
  Summary,
  tagLinks,
} from "../parts/basics.tsx";
import { entryColumns } from "../parts/entry-table.tsx";
import { Plot } from "../parts/plot.tsx";
import { Paged, pageRows, Table } from "../parts/table.tsx";
import { TitledAccount } from "../parts/titled-account.tsx";
import { OtherCurrencies, Tree } from "../parts/tree.tsx";
import { here, link, period } from "../place.ts";
import { balancesOf } from "./reports.tsx";

/** A voucher may have hundreds. */
const namesShown = 3;

const nameList = (book: Book, names: readonly string[] = []) => (
  <>
    {names.slice(0, namesShown).map((name) => (
      <div key={name}>
        <TitledAccount book={book} name={name} />
      </div>
    ))}
    {names.length > namesShown && <small>and {names.length - namesShown} more</small>}
  </>
);

/** A group may have millions of moves between its own accounts, so a page stops looking after so many reads. */
const readsMax = 10;

const changes = ({ change }: StatementRow): boolean => unitsOf(change) !== 0n;

/** Reads on while most rows change nothing, because those are hidden. */
async function readStatement(get: Get, path: string, query: Query): Promise<StatementPage> {
  let page = await get<StatementPage>(path, query);
  for (let reads = 1; reads < readsMax; reads += 1) {
    const { next: after, ...before } = page;
    if (after === undefined || before.items.filter(changes).length >= pageRows / 2) break;
    const more = await get<StatementPage>(path, { ...query, after });
    page = { ...before, ...more, items: [...before.items, ...more.items] };
  }
  return page;
}

/** @param exact - Otherwise it covers the accounts below the name, as the balance does. */
function Statement({ book, name, exact }: { book: Book; name: string; exact: boolean }) {
  const path = book.path("accounts", name, "statement");
  const query = {
    ...book.period(),
    currency: book.currency,
    exact,
    side: sideFor(book, name),
    counterAccounts: true,
  };
  const { after } = here().fields;
  const page = useLoad(async (get) => {
    const [rows, first] = await Promise.all([
      readStatement(get, path, { ...query, after, order: "newest", limit: pageRows }),
      // Only a first page has the summary.
      after ? get<StatementPage>(path, { ...query, limit: 1 }) : undefined,
    ]);
    return { ...rows, summary: (first ?? rows).summary };
  });
  const [showsAll, setShowsAll] = useState(false);
  const hidden = showsAll ? 0 : (page.value?.items.filter((row) => !changes(row)).length ?? 0);
  const signed = (units: bigint) =>
    units > 0n ? <span class="rise">+{book.figure(units)}</span> : book.figure(units);
  return (
    <Card
      title="Statement"
      aside={<Download name={`${name}-${book.currency}`} path={path} query={query} />}
    >
      <Loaded load={page}>
        {({ items, next, summary }) => (
          <>
            {summary && <Summary book={book} figures={summary} />}
            <Paged next={next} at={book.knownAt}>
              <Table<StatementRow>
                rows={showsAll ? items : items.filter(changes)}
                columns={[
                  ...entryColumns.slice(0, 2),
                  exact
                    ? entryColumns[2]
                    : ["Account", ({ accounts }) => nameList(book, accounts), "wide"],
                  [
                    "Counter-account",
                    ({ counterAccounts }) => nameList(book, counterAccounts),
                    "wide",
                  ],
                  ["Change", ({ change }) => signed(unitsOf(change)), "number"],
                  ["Balance", ({ balance }) => book.figure(unitsOf(balance)), "number"],
                ]}
                empty={
                  hidden === 0 && <Empty title={`No ${book.currency} was posted in this period`} />
                }
              />
              {hidden > 0 && (
                <p class="note">
                  {hidden === 1 ? "1 entry changes" : `${hidden} entries change`} nothing.
                  <button type="button" onClick={() => setShowsAll(true)}>
                    Show all
                  </button>
                </p>
              )}
            </Paged>
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Settings({ book, account }: { book: Book; account: NamedAccount }) {
  const limit = (given: NamedAccount["min"]) => {
    const amount = typeof given === "string" ? given : given?.[book.currency];
    return amount && `${amount} ${book.currency}`;
  };
  const facts = {
    Minimum: limit(account.min),
    Maximum: limit(account.max),
  };
  return Object.values(facts).some(Boolean) ? (
    <Card title="Present settings">
      <Facts facts={facts} />
    </Card>
  ) : null;
}

/** The figures that a branch's shared limits bound. They are the present ones, whatever the period. */
function sharedFigures(book: Book, { shared, balances }: NamedAccount) {
  const { posted = "0", available = "0", incoming = "0" } = balances?.[book.currency] ?? {};
  const limit = (side: "min" | "max") => {
    const amount = limitIn(shared?.[side], book.currency);
    return amount === null ? null : limitUnits(amount, book.decimals, side);
  };
  const [least, most] = [unitsOf(available), unitsOf(posted) + unitsOf(incoming)];
  return { least, most, min: limit("min"), max: limit("max") };
}

/** How far a branch is from each of its shared limits. */
function roomsOf(book: Book, branch: NamedAccount): [label: string, units: bigint][] {
  const { least, most, min, max } = sharedFigures(book, branch);
  const rooms: [string, bigint][] = [];
  if (min !== null) rooms.push([`Left now above the minimum of ${branch.name}`, least - min]);
  if (max !== null) rooms.push([`Left now below the maximum of ${branch.name}`, max - most]);
  return rooms;
}

/** Each limit stands beside the figure that it bounds. */
function SharedLimit({ book, branch }: { book: Book; branch: NamedAccount }) {
  const { least, most, min, max } = sharedFigures(book, branch);
  return (
    <Card title={`Present shared limits in ${book.currency}`} aside={accountLink(branch.name)}>
      <Facts
        facts={{
          "Posted less held": book.figure(least),
          "Shared minimum": min === null ? "None" : book.figure(min),
          "Posted and incoming": book.figure(most),
          "Shared maximum": max === null ? "None" : book.figure(max),
          "Counts as positive": `${capital(branch.shared?.side ?? "")}s`,
        }}
      />
    </Card>
  );
}

/** A group without a type is found only while it has settings or shared limits. */
const settingsOf = (get: Get, book: Book, name: string): Promise<NamedAccount | null> =>
  get<NamedAccount>(book.path("accounts", name)).catch((error: unknown) => {
    if (error instanceof Problem && error.status === 404) return null;
    throw error;
  });

/** Of the names above this one, the highest first. */
async function settingsAbove(get: Get, book: Book, name: string): Promise<NamedAccount[]> {
  const above = await Promise.all(
    Array.from(name.matchAll(/:/g), ({ index }) => settingsOf(get, book, name.slice(0, index))),
  );
  return above.filter((each) => each !== null);
}

const freezesBelow = ({ frozen, frozenBelow, exact }: NamedAccount) =>
  frozenBelow || (frozen && !exact?.includes("frozen"));

export function Account({ book }: { book: Book }) {
  const { name = "", through, knownAt, after } = here().fields;
  const { currency } = book;
  const rule = book.rules.of(name);
  const about = useLoad(async (get) => {
    const [names, account, above] = await Promise.all([
      get<Page<NamedAccount>>(book.path("accounts"), { under: name, limit: 2 }),
      settingsOf(get, book, name),
      settingsAbove(get, book, name),
    ]);
    return {
      account,
      // As in reports, a name takes each tag that it lacks from the nearest one above.
      tags: Object.fromEntries(
        [...above, account].flatMap((each) => Object.entries(each?.tags ?? {})),
      ),
      frozenBy: above.find(freezesBelow)?.name,
      branches: [...above, ...(account ? [account] : [])].filter(({ shared }) => shared),
      single: rule !== null && names.items.every((each) => each.name === name),
    };
  });
  const { account, tags, frozenBy, branches = [], single } = about.value ?? {};
  const rooms = branches.flatMap((branch) => roomsOf(book, branch));
  // A group's tree names its other currencies.
  const totals = useLoad(
    single && book.rules.currencies.length > 1 ? (get) => book.totalsOf(get, name) : undefined,
  );
  const balance = useLoad(
    about.value &&
      ((get) =>
        get<Balance>(book.path("accounts", name, "balance"), {
          currency,
          through,
          knownAt,
          side: sideFor(book, name),
        })),
  );
  const charted = !after;
  const history = useLoad(
    charted
      ? about.value &&
          balance.value &&
          ((get) => balanceHistory(get, book, name, single === true, balance.value!.version))
      : undefined,
  );
  const failed = [about, balance].filter((load) => "error" in load);
  const retry = () => {
    for (const load of failed) load.retry();
  };
  const stepDays = history.value?.stepDays ?? 1;
  const incoming = balance.value?.incoming ? unitsOf(balance.value.incoming) : 0n;
  const isLimited = rooms.length > 0 || limitIn(account?.max, currency) !== null;
  const parent = name.split(":").slice(0, -1).join(":");
  return (
    <>
      <Heading
        title={name || "Account"}
        about={
          <>
            {account?.title && (
              <>
                <bdi>{account.title}</bdi> ·{" "}
              </>
            )}
            {capital(rule?.type ?? "group")}
            {parent && <> in {accountLink(parent)}</>} · {periodText(period())}{" "}
            {single === false && balance.value?.side && (
              <>· {capital(balance.value.side)}s count as positive </>
            )}
            {account?.frozen && (
              <Badge
                tone="bad"
                text={
                  single === false && account.exact?.includes("frozen") ? "frozen alone" : "frozen"
                }
              />
            )}{" "}
            {account?.frozenBelow && <Badge tone="bad" text="frozen with all below" />}{" "}
            {frozenBy && (
              <>
                <Badge tone="bad" text="frozen" /> with {accountLink(frozenBy)}
              </>
            )}{" "}
            {tagLinks(tags)}
          </>
        }
      >
        <a class="button" href={link("search", { account: name })}>
          Find a payment
        </a>
        <a class="button" href={link("entries", { account: name })}>
          Entries
        </a>
        <a class="button" href={link("holds", { account: name })}>
          Open holds
        </a>
      </Heading>
      {failed[0] ? (
        <Card>
          <Failure {...failed[0]} retry={retry} />
        </Card>
      ) : (
        <>
          <div class="stats">
            {(["posted", "held", "available"] as const).map((part) => (
              <Stat
                key={part}
                // Under a limit, "available" would pass for what can be spent.
                label={part === "available" && isLimited ? "Posted less held" : capital(part)}
                unit={currency}
                figure={balance.value && book.figure(unitsOf(balance.value[part]))}
              />
            ))}
            {incoming > 0n && (
              <Stat label="Incoming" unit={currency} figure={book.figure(incoming)} />
            )}
            {rooms.map(([label, units]) => (
              <Stat key={label} label={label} unit={currency} figure={book.figure(units)} />
            ))}
          </div>
          {totals.value && <OtherCurrencies report={totals.value} />}
          {branches.map((branch) => (
            <SharedLimit key={branch.name} book={book} branch={branch} />
          ))}
          {charted && history.value !== null && (
            <Card title={stepDays === 1 ? "Daily balance" : `Balance every ${stepDays} days`}>
              <div class="chart">
                <Loaded load={history}>
                  {(points) =>
                    points && (
                      <Plot
                        book={book}
                        labels={points.days.map(dayText)}
                        days={points.days}
                        series={[{ label: "Posted", units: points.units }]}
                      />
                    )
                  }
                </Loaded>
              </div>
            </Card>
          )}
          {single === false && !after && (
            <Card title="Accounts below">
              <Tree sheet={balancesOf(book)} under={name} />
            </Card>
          )}
          {single !== undefined && <Statement book={book} name={name} exact={single} />}
          {account && <Settings book={book} account={account} />}
        </>
      )}
    </>
  );
}

type Named = Partial<Omit<NamedAccount, "min" | "max">>;

export function NameTable({ accounts }: { accounts: readonly Named[] }) {
  return (
    <Table
      rows={accounts}
      columns={[
        [
          "Account",
          ({ name = "", frozen, frozenBelow }) => (
            <>
              {accountLink(name)} {(frozen || frozenBelow) && <Badge tone="bad" text="frozen" />}
            </>
          ),
        ],
        ["Title", ({ title }) => <bdi>{title}</bdi>, "wide"],
        ["Tags", ({ tags }) => tagLinks(tags), "wide"],
        [
          "Type",
          ({ type, groupOnly }) => capital(groupOnly ? "group" : (type ?? "group")),
          "tight",
        ],
      ]}
      empty={<Empty title="No accounts" />}
    />
  );
}

/** Pages through a branch of any size. */
export function Names({ book }: { book: Book }) {
  const { under, tag, after } = here().fields;
  const page = useLoad((get) =>
    get<Page<NamedAccount>>(book.path("accounts"), { under, tag, after, limit: pageRows }),
  );
  return (
    <>
      <Heading
        title={under ? `Accounts in ${under}` : "Accounts"}
        about={tag ?? "In the order of first use or last update"}
      />
      <Card>
        <Loaded load={page}>
          {({ items, next }) => (
            <Paged next={next}>
              <NameTable accounts={items} />
            </Paged>
          )}
        </Loaded>
      </Card>
    </>
  );
}
