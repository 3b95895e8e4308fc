/**
 * The console: a read-only view of the books through the HTTP API. This file signs in, and picks the book and the page.
 *
 * Invariant: users' text enters the page only as text, and links only as encoded fields of place.ts.
 */
import { type FunctionComponent, render } from "preact";
import { useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { session } from "./api.ts";
import { Book } from "./book.ts";
import { momentText } from "./days.ts";
import { useLoad } from "./load.ts";
import { Account, Names } from "./pages/account.tsx";
import { Cluster, Replicas, StatusContext, useStatus } from "./pages/cluster.tsx";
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
import { changed, here, link } from "./place.ts";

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

function Workspace() {
  const { hash, page, fields } = here();
  const books = useLoad((get) => get<BookList>("v1/books"));
  const names = books.value?.items.map((each) => each.name) ?? [];
  const name = fields["book"] ?? (names.includes("main") ? "main" : names[0]);
  // A chart grows, and pages judge names by it. So each page reads it anew.
  const opened = useLoad(
    name === undefined ? undefined : (get) => Book.open(get, name, fields["currency"]),
    hash,
  );
  const lastBook = useRef<Book | undefined>(undefined);
  if (opened.value || lastBook.current?.name !== name) lastBook.current = opened.value;

  function content() {
    const LedgerPage = ledgerPages.get(page);
    if (LedgerPage) return <LedgerPage />;
    const BookPage = bookPages.get(page);
    if (!BookPage)
      return (
        <Heading title="No such page" about={<a href={link("overview")}>Go to the overview</a>} />
      );
    if (opened.value) return <BookPage book={opened.value} />;
    if (name === undefined && books.value) {
      return page === "search" ? <Search /> : <PlainOverview />;
    }
    const waiting = name === undefined ? books : opened;
    return (
      <>
        <Card>
          <Loaded<unknown> load={waiting}>{() => null}</Loaded>
        </Card>
        {"error" in waiting && <Replicas />}
      </>
    );
  }

  return (
    <StatusContext.Provider value={useStatus()}>
      <Navigation books={books.value} name={name} />
      <div class="work">
        <Toolbar book={lastBook.current} />
        <main tabIndex={-1}>
          {name && bookPages.has(page) && <p class="printed">Book: {name}</p>}
          {fields["knownAt"] && (
            <p class="past">
              You see the books as known at {momentText(fields["knownAt"])}.{" "}
              <a href={changed({ knownAt: undefined })}>Back to now</a>
            </p>
          )}
          <div key={hash} class="page" data-place={hash}>
            {content()}
          </div>
        </main>
      </div>
    </StatusContext.Provider>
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
  const [, setHash] = useState("");
  const [door, setDoor] = useState<"open" | "locked" | "refused">("open");
  const [fault, forget] = useErrorBoundary();
  useLayoutEffect(() => {
    session.onRefused = () => {
      setDoor(session.token() === null ? "locked" : "refused");
      session.end();
    };
    addEventListener("hashchange", () => {
      forget();
      setHash(location.href);
      scrollTo(0, 0);
      // Arrow keys go through the options of a list, which must keep the focus.
      if (!(document.activeElement instanceof HTMLSelectElement))
        document.querySelector("main")?.focus({ preventScroll: true });
    });
  }, []);
  if (fault) {
    return (
      <main class="card alone">
        <Empty title="This address cannot be shown">
          {String(fault)}. <a href="./">Go to the overview</a>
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
