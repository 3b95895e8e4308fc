/** The journal, the open holds, and one entry. */
import { currencyOf } from "../amounts.ts";
import type { Entry, HoldAction, Line, Query } from "../api.ts";
import type { Book } from "../book.ts";
import { dayText, momentText, periodText } from "../days.ts";
import { useLoad } from "../load.ts";
import {
  accountLink,
  Badge,
  Card,
  Download,
  Empty,
  entryLink,
  Facts,
  Heading,
  Loaded,
  tagLinks,
} from "../parts/basics.tsx";
import { EntryTable, lineTotals, stateBadge } from "../parts/entry-table.tsx";
import { type Column, Paged, pageRows, Table } from "../parts/table.tsx";
import { TitledAccount } from "../parts/titled-account.tsx";
import { changed, here, link, period } from "../place.ts";

/** An entry's page loads so many of its followers, and links to the others. */
const followersMax = 10;

const expiryOf = ({ hold, recorded }: Entry): string =>
  hold?.seconds ? momentText(Date.parse(recorded) + hold.seconds * 1000) : "Never";

/** Of the chosen period, in all currencies. */
export const GeneralLedger = ({ book, account }: { book: Book; account?: string | undefined }) => (
  <Download
    label="Download general ledger"
    name={`${book.name}-general-ledger`}
    path={book.path("general-ledger")}
    query={{ ...book.period(), account }}
  />
);

function Journal({
  book,
  title,
  filter,
  ...table
}: {
  book: Book;
  title: string;
  filter?: Query;
  last?: Column<Entry>[];
}) {
  const { account, tag, after } = here().fields;
  const query = { ...book.period(), account, tag, ...filter };
  const page = useLoad((get) => book.entries(get, { ...query, after, limit: pageRows }));
  const name = title.toLowerCase();
  return (
    <>
      <Heading
        title={title}
        about={[account, tag, periodText(period()), "All currencies"].filter(Boolean).join(" · ")}
      >
        {(account || tag) && (
          <a class="button" href={link(here().page)}>
            Clear filter
          </a>
        )}
        {!filter && !tag && <GeneralLedger book={book} account={account} />}
        <Download name={`${book.name}-${here().page}`} path={book.path("entries")} query={query} />
      </Heading>
      <Card>
        <Loaded load={page}>
          {({ items, next }) => (
            <Paged next={next} at={book.knownAt}>
              <EntryTable
                {...table}
                entries={items}
                empty={<Empty title={`No ${name} in this period`} />}
              />
            </Paged>
          )}
        </Loaded>
      </Card>
    </>
  );
}

export const Entries = ({ book }: { book: Book }) => <Journal book={book} title="Entries" />;

export const Holds = ({ book }: { book: Book }) => (
  <Journal
    book={book}
    title="Open holds"
    filter={{ state: "held" }}
    last={[
      ["Expires", expiryOf, "tight wide muted"],
      ["Still held", ({ remaining = [] }) => lineTotals(remaining), "number"],
    ]}
  />
);

function Followers({ book, entry: { hold, state, followers } }: { book: Book; entry: Entry }) {
  const load = useLoad((get) =>
    Promise.all(followers.slice(0, followersMax).map((key) => book.entry(get, key))),
  );
  const isEnd = followers.length === 1 && (state === "settled" || state === "released");
  return (
    <Card title={hold ? (isEnd ? "Ended by" : "Changed by") : "Reversals"}>
      <Loaded load={load}>
        {(entries) => <EntryTable entries={entries.filter((each) => each !== undefined)} />}
      </Loaded>
      {followers.length > followersMax && (
        <p class="note">
          Also: {followers.slice(followersMax).map((key) => [entryLink(key), " "])}
        </p>
      )}
    </Card>
  );
}

const json = (value: unknown) => value !== undefined && <pre>{JSON.stringify(value, null, 2)}</pre>;

const actionTexts: Readonly<Record<HoldAction, string>> = {
  capture: "Captures the hold",
  release: "Releases the hold",
  "capture-part": "Captures part of the hold",
  "release-part": "Releases part of the hold",
  increase: "Increases the hold",
};

function linesTitle({ hold, action, state }: Entry): string {
  if (state === "undone") return "Removed by an undo";
  if (action === "increase") return "Added to the hold";
  if (action === "release-part") return "Released from the hold";
  return hold ? "Held lines" : "Lines";
}

function Lines({ book, lines }: { book: Book; lines: readonly Line[] }) {
  const side = (which: "debit" | "credit") => (line: Line) => (
    <TitledAccount book={book} name={line[which]} scope={{ currency: currencyOf(line.amount) }} />
  );
  const memos: Column<Line>[] = lines.some(({ memo }) => memo)
    ? [["Memo", ({ memo }) => <bdi>{memo}</bdi>]]
    : [];
  return (
    <Table<Line>
      rows={lines}
      columns={[
        ["Debit", side("debit")],
        ["Credit", side("credit")],
        ...memos,
        ["Amount", (line) => lineTotals([line]), "number"],
      ]}
      empty={<Empty title="This entry moves nothing" />}
      foot={
        <tr>
          <th scope="row" colSpan={2 + memos.length}>
            Total
          </th>
          <td class="number">{lineTotals(lines)}</td>
        </tr>
      }
    />
  );
}

function Details({ book, entry }: { book: Book; entry: Entry }) {
  const { action, remaining, reversible, state } = entry;
  return (
    <>
      <Card title={linesTitle(entry)} aside={stateBadge(entry)}>
        <Lines book={book} lines={entry.lines} />
      </Card>
      {remaining && entry.followers.length > 0 && (
        <Card title="Still held">
          <Lines book={book} lines={remaining} />
        </Card>
      )}
      {reversible && state === "partly_reversed" && (
        <Card title="Left to reverse">
          <Lines book={book} lines={reversible} />
        </Card>
      )}
      <Card title="Details">
        <Facts
          facts={{
            "Effective date": dayText(entry.date),
            Recorded: (
              <a
                href={changed({ knownAt: entry.recorded })}
                title="Show the books as known at this moment"
              >
                {momentText(entry.recorded)}
              </a>
            ),
            "Posted by": (
              <>
                <bdi>{entry.by || "Unknown"}</bdi>{" "}
                <Badge
                  tone={entry.verified ? "good" : "plain"}
                  text={entry.verified ? "verified" : "not verified"}
                />
              </>
            ),
            "Expiry of the hold": entry.hold && expiryOf(entry),
            [action ? actionTexts[action] : "Ends the hold"]:
              entry.settles && entryLink(entry.settles),
            Reverses: entry.reverses && entryLink(entry.reverses),
            Forced: entry.force?.map(({ account, past }) => (
              <div key={account}>
                {accountLink(account)} past {past.join(" and ")}
              </div>
            )),
            Tags: tagLinks(entry.tags),
            Conditions: json(entry.expect),
            Data: json(entry.data),
          }}
        />
      </Card>
      {entry.followers.length > 0 && <Followers book={book} entry={entry} />}
    </>
  );
}

export function OneEntry({ book }: { book: Book }) {
  const { key, knownAt } = here().fields;
  const load = useLoad(async (get) => (key ? book.entry(get, key) : undefined));
  return (
    <>
      <Heading title={key ?? "Entry"} about={<bdi>{load.value?.memo ?? "Entry"}</bdi>} />
      <Loaded load={load}>
        {(entry) =>
          entry ? (
            <Details book={book} entry={entry} />
          ) : (
            <Card>
              <Empty title="No such entry">
                {knownAt
                  ? "It may have been recorded after the chosen moment."
                  : "Check the key and the book."}
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </>
  );
}
