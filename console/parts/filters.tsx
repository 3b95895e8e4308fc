/**
 * The form that narrows and divides a report. It offers what the book has, and only goes to a URL. A phone folds it
 * behind a button, or it would push the figures off the screen.
 */
import { useState } from "preact/hooks";
import type { NamedAccount, Page, Tags } from "../api.ts";
import { type Book, depthOf } from "../book.ts";
import { dimensionFields, dividingTag, hasDimensions, matches } from "../dimensions.ts";
import { useLoad } from "../load.ts";
import { changed, go, here } from "../place.ts";
import { submitted } from "./toolbar.tsx";

/** No index lists the tags, so the offers come from so many accounts and entries. Any other tag can be typed. */
const sampleItems = 200;
const owners = { byAccountTag: "account", byTag: "entry" } as const;
const divisions = ["byAccountTag", "byTag"] as const;

const sorted = (texts: string[]): string[] => [...new Set(texts)].sort();
const pairsOf = (items: readonly { tags?: Tags | null | undefined }[] = []) =>
  items.flatMap(({ tags }) => Object.entries(tags ?? {}));

/** The chart's patterns, and narrower ones from these names: `loans:7:fees` adds `loans:*:fees` to `loans:*`. */
function patternsOf({ chart }: Book, names: readonly string[]): string[] {
  const patterns = Object.keys(chart.accounts);
  const narrower = patterns
    .filter((pattern) => pattern.endsWith("*"))
    .flatMap((pattern) =>
      names
        .filter((name) => matches(pattern, name))
        .map((name) => [pattern, ...name.split(":").slice(depthOf(pattern))].join(":")),
    );
  return [...patterns, ...narrower];
}

function Offering(props: { label: string; name: string; hint: string; offers: string[] }) {
  const { label, name, hint, offers } = props;
  return (
    <label>
      {label}{" "}
      <input
        name={name}
        list={`offers-${name}`}
        autocomplete="off"
        autocapitalize="none"
        placeholder={hint}
        defaultValue={here().fields[name]}
      />
      <datalist id={`offers-${name}`}>
        {sorted(offers).map((offer) => (
          <option key={offer} value={offer} />
        ))}
      </datalist>
    </label>
  );
}

export function Filters({ book }: { book: Book }) {
  const { fields } = here();
  const [accounts, entries] =
    useLoad((get) =>
      Promise.all([
        get<Page<NamedAccount>>(book.path("accounts"), { limit: sampleItems }),
        book.entries(get, { ...book.period(), limit: sampleItems }),
      ]),
    ).value ?? [];
  const pairs = { byAccountTag: pairsOf(accounts?.items), byTag: pairsOf(entries?.items) };
  const divided = divisions.find((field) => fields[field]);
  // A choice is "FIELD:NAME". Without a name, the user types one.
  const [by, setBy] = useState(divided ? `${divided}:${dividingTag()}` : "");
  const [, field, name] = /^(\w+):(.*)$/s.exec(by) ?? [];
  const blank = Object.fromEntries(Object.keys(dimensionFields()).map((each) => [each, ""]));
  const apply = submitted(({ typed, ...filters }) =>
    go(changed({ ...blank, ...filters, ...(field && { [field]: name || typed }) })),
  );
  const [open, setOpen] = useState(false);
  const patterns = patternsOf(book, [
    ...(accounts?.items ?? []).map(({ name }) => name),
    ...(entries?.items ?? []).flatMap(({ lines }) =>
      lines.flatMap(({ debit, credit }) => [debit, credit]),
    ),
  ]);
  const texts = (of: [string, string][]) => of.map((pair) => pair.join("="));
  return (
    <div class="filters">
      <button type="button" class="narrow" aria-expanded={open} onClick={() => setOpen(!open)}>
        Filter or divide
      </button>
      <form
        class={open ? "card conditions" : "card conditions wide"}
        aria-label="Filters"
        onSubmit={apply}
      >
        <Offering label="Only accounts" name="match" hint="name or pattern" offers={patterns} />
        <Offering
          label="Only accounts tagged"
          name="accountTag"
          hint="name=value"
          offers={texts(pairs.byAccountTag)}
        />
        <Offering
          label="Only entries tagged"
          name="tag"
          hint="name=value"
          offers={texts(pairs.byTag)}
        />
        <label>
          Divide by
          <select value={by} onChange={(event) => setBy(event.currentTarget.value)}>
            <option value="">Nothing</option>
            {divisions.flatMap((each) => [
              ...sorted([
                ...pairs[each].map(([tag]) => tag),
                ...(fields[each] ? [fields[each]] : []),
              ]).map((tag) => (
                <option key={`${each}:${tag}`} value={`${each}:${tag}`}>
                  {tag} ({owners[each]} tag)
                </option>
              )),
              <option key={each} value={`${each}:`}>
                Another {owners[each]} tag…
              </option>,
            ])}
          </select>
        </label>
        {name === "" && (
          <label>
            Name of the tag <input name="typed" required autocapitalize="none" />
          </label>
        )}
        <label class="short">
          Levels{" "}
          <input
            type="number"
            name="depth"
            min={1}
            placeholder="All"
            defaultValue={fields["depth"]}
          />
        </label>
        <button type="submit" class="primary">
          Show
        </button>
        {(hasDimensions() || fields["depth"]) && (
          <a class="button" href={changed({ ...blank, depth: undefined })}>
            Clear
          </a>
        )}
      </form>
    </div>
  );
}
