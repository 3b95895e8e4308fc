/**
 * One text is tried as a key, a name, a tag and an id, by index: a bare word is put in for the `*` of the chart's
 * patterns, and taken as the value of the tags that the latest entries have. Scans then look for it in memos, amounts,
 * names and titles, and for an amount among its words. With an amount or an account beside the text, only entries are searched.
 */
import {
  type AmountRange,
  matchedAmount,
  rangeOf,
  wordMatcher,
} from "../../src/books/reads/matchers.ts";
import { amountAmongWords, type SoughtAmount, soughtAmount } from "../amounts.ts";
import { type Entry, type Get, type NamedAccount, type Page, Problem } from "../api.ts";
import type { Book } from "../book.ts";
import { periodText } from "../days.ts";
import { useLoad } from "../load.ts";
import { Card, Empty, Heading, Loaded } from "../parts/basics.tsx";
import { amountLine, EntryTable, lineTotals, stateBadge } from "../parts/entry-table.tsx";
import { Scan } from "../parts/scan.tsx";
import { type Column, pageRows, Table } from "../parts/table.tsx";
import { submitted } from "../parts/toolbar.tsx";
import { changed, go, here, link, period } from "../place.ts";
import { NameTable } from "./account.tsx";
import { accountColumns, type PlainAccount, type Transfer, transferColumns } from "./plain.tsx";

const guessesMax = 8;
const limit = 10;

/** The text is no such thing, or none for this token. Any other failure must not look like "nothing found". */
function miss(error: unknown): undefined {
  if (!(error instanceof Problem && [400, 403, 404, 422].includes(error.status))) throw error;
}

/** A whole name is found at once among millions. The chart also has names that were never used. */
async function findNames(get: Get, book: Book, text: string) {
  const patterns = Object.keys(book.chart.accounts).filter((pattern) => pattern.includes("*"));
  const guesses = new Set([text, ...patterns.map((pattern) => pattern.split("*")[0] + text)]);
  const exact = await Promise.all(
    [...guesses]
      .filter((name) => book.rules.hasBranch(name))
      .slice(0, guessesMax)
      .map(async (name) => {
        const page = await get<Page<NamedAccount>>(book.path("accounts"), {
          under: name,
          limit: 1,
        }).catch(miss);
        return (
          page?.items.map((found) =>
            found.name === name ? found : { name, ...book.rules.of(name) },
          ) ?? []
        );
      }),
  );
  const hasWords = wordMatcher(text);
  const listed = Object.entries(book.chart.accounts)
    .filter(([name]) => !name.includes("*") && hasWords([name]))
    .map(([name, { type }]) => ({ name, type }));
  return [...exact.flat(), ...listed.slice(0, limit)];
}

async function findTags(get: Get, book: Book, text: string) {
  let tags = [text];
  if (!text.includes("=")) {
    const { items } = await book.entries(get, { limit: 30 });
    tags = [...new Set(items.flatMap((entry) => Object.keys(entry.tags ?? {})))].map(
      (name) => `${name}=${text}`,
    );
  }
  return Promise.all(
    tags.slice(0, guessesMax).map(async (tag) => {
      const [entries, accounts] = await Promise.all([
        book.entries(get, { ...book.period(), tag, limit }).catch(miss),
        get<Page<NamedAccount>>(book.path("accounts"), { tag, limit }).catch(miss),
      ]);
      return { tag, entries: entries?.items ?? [], accounts: accounts?.items ?? [] };
    }),
  );
}

async function find(get: Get, book: Book | undefined, text: string) {
  const byId = <T,>(kind: string) =>
    /^\d{1,39}$/.test(text) ? get<T>(`v1/${kind}/${text}`).catch(miss) : undefined;
  const [entry, tags = [], account, transfer] = await Promise.all([
    book?.entry(get, text).catch(miss),
    book && findTags(get, book, text),
    byId<PlainAccount>("accounts"),
    byId<Transfer>("transfers"),
  ]);
  const all = (page: string, tag: string) => <a href={link(page, { tag })}>Show all</a>;
  return [
    entry && (
      <Card title="Entry with this key">
        <EntryTable entries={[entry]} />
      </Card>
    ),
    ...tags.flatMap(({ tag, entries, accounts }) => [
      entries.length > 0 && (
        <Card title={`Entries with ${tag}`} aside={all("entries", tag)}>
          <EntryTable entries={entries} />
        </Card>
      ),
      accounts.length > 0 && (
        <Card title={`Accounts with ${tag}`} aside={all("names", tag)}>
          <NameTable accounts={accounts} />
        </Card>
      ),
    ]),
    account && (
      <Card title="Plain account">
        <Table rows={[account]} columns={accountColumns} />
      </Card>
    ),
    transfer && (
      <Card title="Transfer">
        <Table rows={[transfer]} columns={transferColumns} />
      </Card>
    ),
  ].filter(Boolean);
}

function AccountScan({ book, text }: { book: Book; text: string }) {
  return (
    <Loaded load={useLoad((get) => findNames(get, book, text))}>
      {(known) => (
        <Scan<NamedAccount>
          title="Accounts"
          what="accounts"
          path={book.path("search", "accounts")}
          query={{ text }}
          rows={limit}
        >
          {(found, noMatch) => {
            const byName = new Map([...known, ...found].map((account) => [account.name, account]));
            return byName.size === 0 ? noMatch : <NameTable accounts={[...byName.values()]} />;
          }}
        </Scan>
      )}
    </Loaded>
  );
}

/** The last columns of a search by amount. An entry's total may be far from the part of it that matched. */
const matchColumns = (range: AmountRange): Column<Entry>[] => [
  ["State", stateBadge, "tight wide"],
  [
    "Matching amount",
    ({ lines }) => {
      const matched = matchedAmount(range, lines);
      return matched && amountLine(matched);
    },
    "number",
  ],
  ["Total", ({ lines }) => lineTotals(lines), "number wide muted"],
];

function EntryScan(props: { book: Book; text: string | undefined; sought?: SoughtAmount }) {
  const { book, text, sought } = props;
  const { account } = here().fields;
  const range = sought && rangeOf(sought.amount);
  return (
    <Scan<Entry>
      title={["Entries", sought && `with ${sought.title}`, text && `that mention “${text}”`]
        .filter(Boolean)
        .join(" ")}
      what="entries"
      path={book.path("search", "entries")}
      query={{ ...book.period(), text, account, amount: sought?.amount, order: "newest" }}
      rows={pageRows}
      advice={
        sought?.wider && (
          <>
            Try <a href={changed({ q: text, amount: sought.wider })}>{sought.wider}</a> for amounts
            near it, or type a range with a dash.
          </>
        )
      }
    >
      {(entries, noMatch) => (
        <EntryTable
          entries={entries}
          last={range ? matchColumns(range) : undefined}
          empty={noMatch}
        />
      )}
    </Scan>
  );
}

function Conditions() {
  const { q, amount, account } = here().fields;
  return (
    <form class="card conditions" onSubmit={submitted((fields) => go(changed(fields)))}>
      <label>
        Words <input name="q" defaultValue={q} placeholder="From the memo" />
      </label>
      <label>
        Amount <input name="amount" defaultValue={amount} placeholder="533.41, ~533 or 530-540" />
      </label>
      <label>
        In account <input name="account" defaultValue={account} placeholder="Any" />
      </label>
      <button type="submit" class="primary">
        Find
      </button>
    </form>
  );
}

function Scans({ book }: { book: Book }) {
  const { q: text, amount, account } = here().fields;
  const { currencies } = book.rules;
  if (amount) {
    // The API says what is wrong with any other text.
    const sought = soughtAmount(amount, currencies) ?? { amount, title: `the amount ${amount}` };
    return <EntryScan book={book} text={text} sought={sought} />;
  }
  if (!text) return null;
  const parts = amountAmongWords(text, currencies);
  return (
    <>
      {!account && <AccountScan book={book} text={text} />}
      {parts && <EntryScan book={book} {...parts} />}
      <EntryScan book={book} text={text} />
    </>
  );
}

export function Search({ book }: { book?: Book }) {
  const { q, amount, account } = here().fields;
  const exact = useLoad(async (get) => (!q || amount || account ? [] : find(get, book, q)));
  // A tag that the index knows needs no scan.
  const isTag = q?.includes("=") && exact.value?.length !== 0;
  return (
    <>
      <Heading title="Search" about={periodText(period())} />
      {book && <Conditions />}
      <Loaded load={exact}>
        {(cards) =>
          book || cards.length > 0 ? (
            cards
          ) : (
            <Card>
              <Empty title="Nothing found">Enter the id of an account or a transfer.</Empty>
            </Card>
          )
        }
      </Loaded>
      {book && !isTag && <Scans book={book} />}
    </>
  );
}
