/** The search box, the scope (period, moment and currency) and Refresh. They only go to a URL. */
import type { ComponentChildren as Children } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Book } from "../book.ts";
import { momentText, periodText, today, usualPeriods } from "../days.ts";
import { changed, go, here, link, period } from "../place.ts";
import { Badge } from "./basics.tsx";

export const submitted = (use: (fields: Record<string, string>) => void) => (event: Event) => {
  event.preventDefault();
  const fields = [...new FormData(event.currentTarget as HTMLFormElement)];
  use(Object.fromEntries(fields.map(([name, value]) => [name, String(value).trim()])));
};

function useDocumentEvent<Name extends keyof DocumentEventMap>(
  name: Name,
  listener: (event: DocumentEventMap[Name]) => void,
): void {
  useEffect(() => {
    document.addEventListener(name, listener);
    return () => document.removeEventListener(name, listener);
  }, []);
}

function Menu({
  label,
  value,
  children,
}: {
  label: string;
  value: string;
  children: () => Children;
}) {
  const [open, setOpen] = useState(false);
  const menu = useRef<HTMLDivElement>(null);
  useDocumentEvent(
    "click",
    ({ target }) => menu.current?.contains(target as Node) || setOpen(false),
  );
  useDocumentEvent("keydown", ({ key, target }) => {
    if (key !== "Escape") return;
    if (menu.current?.contains(target as Node)) menu.current.querySelector("button")?.focus();
    setOpen(false);
  });
  return (
    <div class="menu" ref={menu}>
      <button type="button" aria-expanded={open} onClick={() => setOpen(!open)}>
        <span class="muted">{label}</span> {value}
      </button>
      {open && <div class="card popup">{children()}</div>}
    </div>
  );
}

function periodForm(book: Book | undefined) {
  const now = today(book?.chart.zone ?? "UTC");
  const periods = [
    ...usualPeriods(now, book?.days?.[1], book?.chart.fiscalYearStart),
    ["All time", "", ""],
  ];
  return (
    <form onSubmit={submitted((dates) => go(changed({ ...dates, days: undefined })))}>
      <div class="pairs">
        {periods.map(([name, from, through]) => (
          <a key={name} href={changed({ from, through, days: undefined })}>
            {name}
          </a>
        ))}
      </div>
      <div class="pairs">
        <label>
          From <input type="date" name="from" max="9999-12-31" defaultValue={period().from} />
        </label>
        <label>
          Through{" "}
          <input type="date" name="through" max="9999-12-31" defaultValue={period().through} />
        </label>
      </div>
      <button type="submit" class="primary">
        Apply
      </button>
    </form>
  );
}

function momentForm() {
  const shown = new Date(period().knownAt ?? Date.now()).toISOString().slice(0, 19);
  // The whole second counts, since pages show when an entry was recorded to the second.
  const apply = submitted(({ time }) =>
    go(changed({ knownAt: new Date(`${time}Z`).toISOString().replace(".000", ".999999999") })),
  );
  return (
    <form onSubmit={apply}>
      <p class="muted">Leaves out everything that was recorded later, even if it was backdated.</p>
      <label>
        Time in UTC{" "}
        <input
          type="datetime-local"
          name="time"
          step={1}
          max="9999-12-31T00:00"
          required
          defaultValue={shown}
        />
      </label>
      <button type="submit" class="primary">
        Apply
      </button>
    </form>
  );
}

export function Toolbar({ book, isOutdated }: { book: Book | undefined; isOutdated: boolean }) {
  const {
    visit,
    fields: { q = "", knownAt },
  } = here();
  const box = useRef<HTMLInputElement>(null);
  useDocumentEvent("keydown", (event) => {
    if (event.key !== "/" || event.target instanceof HTMLInputElement) return;
    event.preventDefault();
    box.current?.focus();
    box.current?.select();
  });
  return (
    <header class="toolbar">
      <search>
        <form onSubmit={submitted((query) => go(link("search", query)))}>
          <input
            key={visit}
            ref={box}
            type="search"
            name="q"
            required
            autocomplete="off"
            aria-label="Search"
            aria-keyshortcuts="/"
            placeholder="Search memos, amounts, accounts, tags"
            defaultValue={q}
          />
          <kbd class="wide">/</kbd>
        </form>
      </search>
      <Menu key={`period${visit}`} label="Period" value={periodText(period())}>
        {() => periodForm(book)}
      </Menu>
      <Menu
        key={`moment${visit}`}
        label="As known"
        value={knownAt ? `on ${momentText(knownAt).split(",")[0]}` : "now"}
      >
        {momentForm}
      </Menu>
      {book && (
        <select
          aria-label="Currency"
          value={book.currency}
          onChange={(event) => go(changed({ currency: event.currentTarget.value }))}
        >
          {book.rules.currencies.map((code) => (
            <option key={code}>{code}</option>
          ))}
        </select>
      )}
      <button type="button" onClick={() => go(changed({}))}>
        Refresh {isOutdated && <Badge tone="warn" text="new changes" />}
      </button>
    </header>
  );
}
