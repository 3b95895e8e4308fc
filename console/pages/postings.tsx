/**
 * The entries behind one figure of a report. The API selects by name and date; the currency, the types, the side and
 * the report's filters are applied here, in a bounded number of requests for each page.
 *
 * Invariant: the shares on all pages add up to the figure. The first of the `types` gives a balance its sign.
 */
import { currencyOf, sum, unitsOf } from "../amounts.ts";
import type { AccountType, Entry, Get, Period, Row, Total } from "../api.ts";
import { type Book, depthOf, isUnder, typeTitles } from "../book.ts";
import { addDays, periodText } from "../days.ts";
import { chosenValue, dimensionQuery, filterTexts, matches } from "../dimensions.ts";
import { useLoad } from "../load.ts";
import { Card, Empty, Failure, Heading, Loaded, Stat } from "../parts/basics.tsx";
import { entryColumns } from "../parts/entry-table.tsx";
import { Paged, pageRows, Table } from "../parts/table.tsx";
import { TitledAccount } from "../parts/titled-account.tsx";
import { excludedTags, here, period } from "../place.ts";

const requestsMax = 8;
/** As many as the API gives. */
const rowsMax = 10_000;
const partTitles = new Map([
  ["opening", "Opening balance"],
  ["debits", "Debits"],
  ["credits", "Credits"],
  ["closing", "Balance"],
]);

/** Null for the time before all entries. */
function datesOf({ knownAt }: Book, part: string): Period | null {
  // A column has its own `days`, which must not become the period of other pages.
  const days = here().fields["days"]?.split("..");
  const { from, through } = days
    ? { from: days[0] || undefined, through: days[1] || undefined }
    : period();
  if (part === "opening") return from ? { through: addDays(from, -1), knownAt } : null;
  return part === "closing" ? { through, knownAt } : { from, through, knownAt };
}

/** A reversal or settlement takes a tag that it lacks from the entry that it follows. */
async function tagOf(get: Get, book: Book, entry: Entry, name: string): Promise<string | null> {
  const { tags = {}, reverses, settles } = entry;
  if (Object.hasOwn(tags, name)) return tags[name]!;
  const key = reverses ?? settles;
  const followed = key === undefined ? undefined : await book.entry(get, key);
  return followed === undefined ? null : tagOf(get, book, followed, name);
}

/** The ledger stores tags in this form of Unicode. */
function pairOf(text: string): [name: string, value: string] {
  const [name = "", ...value] = text.normalize().split("=");
  return [name, value.join("=")];
}

export function Postings({ book }: { book: Book }) {
  const { account = "", part = "change", exact, all, without, after } = here().fields;
  const types = (here().fields["types"] ?? "").split(",") as AccountType[];
  const dates = datesOf(book, part);
  const excludeTag = all ? undefined : excludedTags();
  const value = chosenValue();
  const filters = dimensionQuery();
  const { match } = filters;
  const { byAccountTag, byTag } = value === undefined ? ({} as Partial<typeof filters>) : filters;
  // Only a report knows the tags that accounts had at its moment, so its rows say which accounts count.
  const asksAccountTags = Boolean(filters.accountTag ?? byAccountTag);
  const entryTags: [name: string, value: string | null][] = (filters.tag ?? []).map(pairOf);
  if (byTag) entryTags.push([byTag.normalize(), value ?? null]);
  const counts = (name: string, tagged?: Set<string>) =>
    (tagged?.has(name) ?? true) &&
    (match === undefined || matches(match.normalize(), name)) &&
    (exact ? name === account : isUnder(name, account)) &&
    types.some((type) => type === book.rules.of(name)?.type);

  function partOf(debits: bigint, credits: bigint): bigint {
    if (part === "debits") return debits;
    if (part === "credits") return credits;
    return types[0] === "asset" || types[0] === "expense" ? debits - credits : credits - debits;
  }

  /** Filters by the chosen value too, which spares the rows of the others. */
  function narrowed(tags: string[] = [], name: string | undefined): string[] {
    const isNew = name && !name.includes("=") && tags.every((tag) => pairOf(tag)[0] !== name);
    return isNew && typeof value === "string" ? [...tags, `${name}=${value}`] : tags;
  }

  /** The ledger computes it again, because a link could claim any figure. */
  async function readFigure(get: Get): Promise<{ units: bigint; tagged?: Set<string> }> {
    if (dates === null) return { units: 0n };
    const needsRows = asksAccountTags || value !== undefined;
    const isIncome = types.every((type) => type === "income" || type === "expense");
    const report = await book.report(get, isIncome ? "income" : "trial-balance", {
      ...dates,
      under: account,
      depth: asksAccountTags ? undefined : Math.max(1, depthOf(account) + (exact ? 1 : 0)),
      // A name's own row sorts before those below it.
      limit: needsRows ? rowsMax : 1,
      excludeTag,
      match,
      accountTag: narrowed(filters.accountTag, byAccountTag),
      tag: narrowed(filters.tag, byTag),
      byAccountTag,
      byTag,
      titles: false,
      otherCurrencies: false,
    });
    const isOwn = (row: Row) => !exact || row.account === account;
    if (needsRows && report.omitted && isOwn(report.rows.at(-1)!))
      throw new Error(
        "the figure adds up more than 10,000 rows; choose the figure of a single row",
      );
    const rows = report.rows.filter((row) => isOwn(row) && row.dimension === value);
    const parts: Total[] = exact || needsRows ? rows : report.totals;
    const units = sum(
      parts
        .filter(({ type }) => types.includes(type))
        .map(({ debits, credits }) => partOf(unitsOf(debits), unitsOf(credits))),
    );
    return { units, ...(asksAccountTags && { tagged: new Set(rows.map((row) => row.account)) }) };
  }

  async function passes(get: Get, entry: Entry): Promise<boolean> {
    for (const [name, wanted] of entryTags)
      if ((await tagOf(get, book, entry, name)) !== wanted) return false;
    return !(await isLeftOut(get, entry));
  }

  /** A reversal is left out with its original. */
  async function isLeftOut(get: Get, { tags = {}, reverses }: Entry): Promise<boolean> {
    if (!excludeTag?.length) return false;
    if (Object.entries(tags).some((tag) => excludeTag.includes(tag.join("=")))) return true;
    const original = reverses === undefined ? undefined : await book.entry(get, reverses);
    return original !== undefined && isLeftOut(get, original);
  }

  function shareOf({ lines, hold, state }: Entry, tagged?: Set<string>): bigint {
    const posted =
      hold || state === "adjusted"
        ? []
        : lines.filter(({ amount }) => currencyOf(amount) === book.currency);
    const side = (which: "debit" | "credit") =>
      sum(
        posted.filter((line) => counts(line[which], tagged)).map(({ amount }) => unitsOf(amount)),
      );
    return partOf(side("debit"), side("credit"));
  }

  async function read(get: Get, tagged?: Set<string>) {
    const rows: (Entry & { share: bigint })[] = [];
    let next = after;
    for (let asked = 0; dates && asked < requestsMax && rows.length < pageRows / 2; asked += 1) {
      const page = await book.entries(get, { ...dates, account, after: next, limit: 2 * pageRows });
      for (const entry of page.items) {
        const share = shareOf(entry, tagged);
        if (share !== 0n && (await passes(get, entry))) rows.push({ ...entry, share });
      }
      next = page.next;
      if (next === undefined) break;
    }
    return { rows, next };
  }

  const whole = useLoad(readFigure);
  const tagged = whole.value?.tagged;
  const list = useLoad(asksAccountTags && !whole.value ? undefined : (get) => read(get, tagged));
  const subject = account ? (
    <TitledAccount book={book} name={account} />
  ) : (
    types.map((type) => typeTitles[type]).join(", ")
  );
  return (
    <>
      <Heading
        title="Entries behind the figure"
        about={
          <>
            {subject}
            {exact && ", posted directly"} · {periodText(dates ?? {})}
            {filterTexts(value).map((text) => ` · ${text}`)}
            {excludeTag && ` · Without ${without}`}
          </>
        }
      />
      {"error" in whole ? (
        <Card>
          <Failure {...whole} />
        </Card>
      ) : (
        <Stat
          label={partTitles.get(part) ?? "Amount"}
          unit={book.currency}
          figure={whole.value && book.figure(whole.value.units)}
        />
      )}
      {!(asksAccountTags && "error" in whole) && (
        <Card>
          <Loaded load={list}>
            {({ rows, next }) => (
              <Paged next={next} at={book.knownAt}>
                <Table<(typeof rows)[number]>
                  rows={rows}
                  columns={[
                    ...entryColumns,
                    [book.currency, ({ share }) => book.figure(share), "number"],
                  ]}
                  empty={<Empty title={next || after ? "None on this page" : "No entries"} />}
                  foot={
                    <tr>
                      <td class="wide" />
                      <th scope="row">{next || after ? "Total of this page" : "Total"}</th>
                      <td class="wide" />
                      <td class="number">{book.figure(sum(rows.map(({ share }) => share)))}</td>
                    </tr>
                  }
                />
              </Paged>
            )}
          </Loaded>
        </Card>
      )}
    </>
  );
}
