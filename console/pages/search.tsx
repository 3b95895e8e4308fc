/**
 * One text is tried as a key, a name, a tag and an id. Every try uses an index: a bare word is put in for the `*` of the
 * chart's patterns, and taken as the value of the tags that the latest entries have.
 */
import { type Get, type NamedAccount, type Page, Problem } from "../api.ts";
import type { Book } from "../book.ts";
import { periodText } from "../days.ts";
import { useLoad } from "../load.ts";
import { Card, Empty, Heading, Loaded } from "../parts/basics.tsx";
import { EntryTable } from "../parts/entry-table.tsx";
import { Table } from "../parts/table.tsx";
import { here, link, period } from "../place.ts";
import { NameTable } from "./account.tsx";
import { accountColumns, type PlainAccount, type Transfer, transferColumns } from "./plain.tsx";

const guessesMax = 8;
const limit = 10;

/** The text is no such thing, or none for this token. Any other failure must not look like "nothing found". */
function miss(error: unknown): undefined {
  if (!(error instanceof Problem && [400, 403, 404, 422].includes(error.status))) throw error;
}

async function findNames(get: Get, book: Book, text: string) {
  const patterns = Object.keys(book.chart.accounts).filter((pattern) => pattern.includes("*"));
  const guesses = new Set([text, ...patterns.map((pattern) => pattern.split("*")[0] + text)]);
  const [first, ...exact] = await Promise.all([
    book.names(get),
    ...[...guesses]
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
  ]);
  const similar = first.items.filter(({ name, title }) =>
    `${name} ${title ?? ""}`.toLowerCase().includes(text.toLowerCase()),
  );
  return [
    ...new Map([...exact.flat(), ...similar].map((account) => [account.name, account])).values(),
  ];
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
        book.entries(get, { ...period(), tag, limit }).catch(miss),
        get<Page<NamedAccount>>(book.path("accounts"), { tag, limit }).catch(miss),
      ]);
      return { tag, entries: entries?.items ?? [], accounts: accounts?.items ?? [] };
    }),
  );
}

async function find(get: Get, book: Book | undefined, text: string) {
  const byId = <T,>(kind: string) =>
    /^\d{1,39}$/.test(text) ? get<T>(`v1/${kind}/${text}`).catch(miss) : undefined;
  const [entry, names = [], tags = [], account, transfer] = await Promise.all([
    book?.entry(get, text).catch(miss),
    book && findNames(get, book, text),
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
    names.length > 0 && (
      <Card title="Accounts">
        <NameTable accounts={names} />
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

export function Search({ book }: { book?: Book }) {
  const { q = "" } = here().fields;
  return (
    <>
      <Heading title="Search" about={`“${q}” · ${periodText(period())}`} />
      <Loaded load={useLoad(async (get) => (q === "" ? [] : find(get, book, q)))}>
        {(cards) =>
          cards.length > 0 ? (
            cards
          ) : (
            <Card>
              <Empty title="Nothing found">
                Enter a whole account name, entry key or id, or a tag as name=value. Memos cannot be
                searched.
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </>
  );
}
