/** The choice of book and page. A phone folds it behind a button. */
import { useLayoutEffect, useState } from "preact/hooks";
import { session } from "../api.ts";
import { useWatched } from "../load.ts";
import { Health } from "../pages/cluster.tsx";
import { go, here, link } from "../place.ts";
import { submitted } from "./toolbar.tsx";

export interface BookList {
  items: { name: string }[];
}

export const Brand = () => (
  <span class="brand">
    <img src="console/icon.svg" alt="" width={26} height={26} />
    Pacioli
  </span>
);

/** Nobody finds a name in a longer menu, and each page would draw it again. */
const menuBooksMax = 1000;

function BookChoice({ books, name }: { books: BookList; name: string | undefined }) {
  const open = (book?: string) =>
    go(link("overview", { book, currency: undefined, without: undefined }));
  if (books.items.length > menuBooksMax) {
    return (
      <form onSubmit={submitted(({ book }) => open(book))}>
        <label>
          Book{" "}
          <input
            key={name}
            name="book"
            required
            placeholder="Name, then Enter"
            defaultValue={name}
          />
        </label>
      </form>
    );
  }
  return books.items.length === 0 ? null : (
    <label>
      Book
      <select value={name} onChange={(event) => open(event.currentTarget.value)}>
        {books.items.map((book) => (
          <option key={book.name}>{book.name}</option>
        ))}
      </select>
    </label>
  );
}

function item(title: string, page: string, ...below: string[]) {
  return (
    <a href={link(page)} aria-current={[page, ...below].includes(here().page) && "page"}>
      {title} {page === "cluster" && <Health />}
    </a>
  );
}

export function Navigation({ name }: { name: string | undefined }) {
  const books = useWatched<BookList>(async (get, before) =>
    before && before.items.length > menuBooksMax ? before : get("v1/books"),
  );
  const [open, setOpen] = useState(false);
  useLayoutEffect(() => setOpen(false), [here().visit]);
  const signOut = () => {
    session.end();
    location.reload();
  };
  return (
    <nav class="side" aria-label="Main">
      <button type="button" class="skip" onClick={() => document.querySelector("main")?.focus()}>
        Skip to the content
      </button>
      <Brand />
      <button type="button" class="narrow" aria-expanded={open} onClick={() => setOpen(!open)}>
        Menu
      </button>
      <div class={open ? "links" : "links wide"}>
        {books && <BookChoice books={books} name={name} />}
        {item("Overview", "overview")}
        {name && (
          <>
            {item("Accounts", "accounts", "account", "names")}
            {item("Entries", "entries", "entry", "postings")}
            {item("Open holds", "holds")}
            <p>Reports</p>
            {item("Balance sheet", "balance-sheet")}
            {item("Income statement", "income")}
            {item("Trial balance", "trial-balance")}
          </>
        )}
        <p>Ledger</p>
        {item("Plain accounts", "plain-accounts", "plain-account")}
        {item("Transfers", "transfers", "transfer")}
        {item("Cluster", "cluster")}
        {item("API reference", "api")}
        {session.token() !== null && (
          <button type="button" onClick={signOut}>
            Sign out
          </button>
        )}
      </div>
    </nav>
  );
}
