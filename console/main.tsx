/**
 * The console: a read-only view of the books through the HTTP API. This file signs in, and picks the book and the page.
 *
 * Invariant: users' text enters the page only as text, and links only as encoded fields of place.ts.
 */
import { type FunctionComponent, render } from "preact";
import { useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Get, session } from "./api.ts";
import { Book } from "./book.ts";
import { momentText } from "./days.ts";
import { useLoad, useWatched } from "./load.ts";
import { Account, Names } from "./pages/account.tsx";
import { Cluster, Replicas } from "./pages/cluster.tsx";
import { Entries, Holds, OneEntry } from "./pages/entries.tsx";
import { Overview } from "./pages/overview.tsx";
import {
  OnePlainAccount,
  OneTransfer,
  PlainAccounts,
  PlainOverview,
  Transfers,
} from "./pages/plain.tsx";
import { Postings } from "./pages/postings.tsx";
import { Reference } from "./pages/reference.tsx";
import { Accounts, BalanceSheet, Income, TrialBalance } from "./pages/reports.tsx";
import { Search } from "./pages/search.tsx";
import { Card, Empty, Heading, Loaded } from "./parts/basics.tsx";
import { type BookList, Brand, Navigation } from "./parts/navigation.tsx";
import { submitted, Toolbar } from "./parts/toolbar.tsx";
import { changed, here, link, malformedField, nameBook, revisit } from "./place.ts";
import { useWatch } from "./watch.ts";

const bookPages = new Map(
  Object.entries<FunctionComponent<{ book: Book }>>({
    overview: Overview,
    accounts: Accounts,
    account: Account,
    names: Names,
    entries: Entries,
    entry: OneEntry,
    holds: Holds,
    postings: Postings,
    "balance-sheet": BalanceSheet,
    income: Income,
    "trial-balance": TrialBalance,
    search: Search,
  }),
);

const ledgerPages = new Map(
  Object.entries<FunctionComponent>({
    "plain-accounts": PlainAccounts,
    "plain-account": OnePlainAccount,
    transfers: Transfers,
    transfer: OneTransfer,
    cluster: Cluster,
    api: Reference,
  }),
);

async function defaultBook(get: Get): Promise<string | undefined> {
  const names = (await get<BookList>("v1/books")).items.map(({ name }) => name);
  return names.includes("main") ? "main" : names[0];
}

/** Null if the ledger has none. A chart grows, and pages judge names by it. So each visit reads it anew. */
async function openBook(get: Get): Promise<Book | null> {
  const named = here().fields["book"];
  const name = named ?? (await defaultBook(get));
  if (name === undefined) return null;
  if (named === undefined) nameBook(name);
  return Book.open(get, name);
}

/** Figures never change under the reader, so this only tells. A page without any shows the first ones by itself. */
function useOutdated(book: Book | null | undefined): boolean {
  const { visit, page, fields } = here();
  const hasNews = async (get: Get, before?: boolean) =>
    before || (book ? book.isOutdated(get) : (await defaultBook(get)) !== undefined);
  const isWatched = book !== undefined && bookPages.has(page) && !fields["knownAt"];
  const isOutdated = useWatched(isWatched ? hasNews : undefined, `${visit}`) ?? false;
  useLayoutEffect(() => {
    if (isOutdated && !book?.days) revisit();
  }, [isOutdated]);
  return isOutdated;
}

function Workspace() {
  const { visit, hash, page, fields } = here();
  const name = fields["book"];
  useWatch(visit);
  const opened = useLoad(openBook, `${visit}`);
  const isOutdated = useOutdated(opened.value);
  const lastBook = useRef<Book | undefined>(undefined);
  if (opened.value || lastBook.current?.name !== name) lastBook.current = opened.value ?? undefined;

  function content() {
    const LedgerPage = ledgerPages.get(page);
    if (LedgerPage) return <LedgerPage />;
    const BookPage = bookPages.get(page);
    if (!BookPage)
      return (
        <Heading title="No such page" about={<a href={link("overview")}>Go to the overview</a>} />
      );
    if (opened.value) return <BookPage book={opened.value} />;
    if (opened.value === null) return page === "search" ? <Search /> : <PlainOverview />;
    return (
      <>
        <Card>
          <Loaded<unknown> load={opened}>{() => null}</Loaded>
        </Card>
        {"error" in opened && <Replicas />}
      </>
    );
  }

  return (
    <>
      <Navigation name={name} />
      <div class="work">
        <Toolbar book={lastBook.current} isOutdated={isOutdated} />
        <main tabIndex={-1}>
          {name && bookPages.has(page) && <p class="printed">Book: {name}</p>}
          {fields["knownAt"] && (
            <p class="past">
              You see the books as known at {momentText(fields["knownAt"])}.{" "}
              <a href={changed({ knownAt: undefined })}>Back to now</a>
            </p>
          )}
          <div key={visit} class="page" data-place={hash}>
            {content()}
          </div>
        </main>
      </div>
    </>
  );
}

function SignIn({ refused, done }: { refused: boolean; done: () => void }) {
  const signIn = submitted(({ token = "" }) => {
    session.begin(token);
    done();
  });
  return (
    <main class="card alone">
      <Brand />
      <Heading title="Sign in" about="Enter your access token. It stays in this tab." />
      <form onSubmit={signIn}>
        <label>
          Token{" "}
          <input
            type="password"
            name="token"
            required
            pattern="\s*[!-~]+\s*"
            autocomplete="current-password"
            ref={(input) => input?.focus()}
          />
        </label>
        {refused && (
          <p class="error" role="alert">
            The ledger does not accept this token. It may have been revoked.
          </p>
        )}
        <button type="submit" class="primary">
          Sign in
        </button>
      </form>
    </main>
  );
}

function Console() {
  const [, setVisit] = useState(0);
  const [door, setDoor] = useState<"open" | "locked" | "refused">("open");
  const [fault, forget] = useErrorBoundary();
  useLayoutEffect(() => {
    session.onRefused = () => {
      setDoor(session.token() === null ? "locked" : "refused");
      session.end();
    };
    addEventListener("hashchange", () => {
      forget();
      setVisit(here().visit);
      scrollTo(0, 0);
      // Arrow keys go through the options of a list, which must keep the focus.
      if (!(document.activeElement instanceof HTMLSelectElement))
        document.querySelector("main")?.focus({ preventScroll: true });
    });
    // A browser does nothing for a link to the present URL.
    addEventListener("click", ({ target, ctrlKey, metaKey, shiftKey, altKey }) => {
      const isHere = target instanceof Element && target.closest("a")?.href === location.href;
      if (isHere && !(ctrlKey || metaKey || shiftKey || altKey)) revisit();
    });
  }, []);
  const [field, form] = malformedField() ?? [];
  if (fault || field) {
    return (
      <main class="card alone">
        <Empty title="This address cannot be shown">
          {field ? `Its “${field}” must be ${form}. ` : `${fault}. `}
          <a href={field ? changed({ [field]: undefined }) : "./"}>
            {field ? "Leave it out" : "Go to the overview"}
          </a>
        </Empty>
      </main>
    );
  }
  return door === "open" ? (
    <Workspace />
  ) : (
    <SignIn refused={door === "refused"} done={() => setDoor("open")} />
  );
}

render(<Console />, document.getElementById("console")!);
