/**
 * The entries behind one figure of a report. The API selects by name and date; the currency, the types and the side are
 * selected here, in a bounded number of requests for each page.
 *
 * Invariant: the shares on all pages add up to the figure. The first of the `types` gives a balance its sign.
 */
import { currencyOf, sum, unitsOf } from "../amounts.ts";
import type { AccountType, Entry, Get, Period, Total } from "../api.ts";
import { type Book, depthOf, isUnder, typeTitles } from "../book.ts";
import { addDays, periodText } from "../days.ts";
import { useLoad } from "../load.ts";
import { Card, Empty, Failure, Heading, Loaded, Stat } from "../parts/basics.tsx";
import { entryColumns } from "../parts/entry-table.tsx";
import { Paged, pageRows, Table } from "../parts/table.tsx";
import { TitledAccount } from "../parts/titled-account.tsx";
import { excludedTags, here, period } from "../place.ts";

const requestsMax = 8;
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

export function Postings({ book }: { book: Book }) {
  const { account = "", part = "change", exact, all, without, after } = here().fields;
  const types = (here().fields["types"] ?? "").split(",") as AccountType[];
  const dates = datesOf(book, part);
  const excludeTag = all ? undefined : excludedTags();
  const counts = (name: string) =>
    (exact ? name === account : isUnder(name, account)) &&
    types.some((type) => type === book.rules.of(name)?.type);

  function partOf(debits: bigint, credits: bigint): bigint {
    if (part === "debits") return debits;
    if (part === "credits") return credits;
    return types[0] === "asset" || types[0] === "expense" ? debits - credits : credits - debits;
  }

  /** The ledger computes it again, because a link could claim any figure. */
  async function readFigure(get: Get): Promise<bigint> {
    if (dates === null) return 0n;
    const depth = Math.max(1, depthOf(account) + (exact ? 1 : 0));
    // A name's own row sorts before those below it.
    const query = { ...dates, under: account, depth, limit: 1, excludeTag, otherCurrencies: false };
    const isIncome = types.every((type) => type === "income" || type === "expense");
    const { rows, totals } = await book.report(get, isIncome ? "income" : "trial-balance", query);
    const parts: Total[] = exact ? rows.filter((row) => row.account === account) : totals;
    return sum(
      parts
        .filter(({ type }) => types.includes(type))
        .map(({ debits, credits }) => partOf(unitsOf(debits), unitsOf(credits))),
    );
  }

  /** A reversal is left out with its original. */
  async function isLeftOut(get: Get, { tags = {}, reverses }: Entry): Promise<boolean> {
    if (!excludeTag?.length) return false;
    if (Object.entries(tags).some((tag) => excludeTag.includes(tag.join("=")))) return true;
    const original = reverses === undefined ? undefined : await book.entry(get, reverses);
    return original !== undefined && isLeftOut(get, original);
  }

  function shareOf({ lines, hold, state }: Entry): bigint {
    const posted =
      hold || state === "adjusted"
        ? []
        : lines.filter(({ amount }) => currencyOf(amount) === book.currency);
    const side = (which: "debit" | "credit") =>
      sum(posted.filter((line) => counts(line[which])).map(({ amount }) => unitsOf(amount)));
    return partOf(side("debit"), side("credit"));
  }

  async function read(get: Get) {
    const rows: (Entry & { share: bigint })[] = [];
    let next = after;
    for (let asked = 0; dates && asked < requestsMax && rows.length < pageRows / 2; asked += 1) {
      const page = await book.entries(get, { ...dates, account, after: next, limit: 2 * pageRows });
      for (const entry of page.items) {
        const share = shareOf(entry);
        if (share !== 0n && !(await isLeftOut(get, entry))) rows.push({ ...entry, share });
      }
      next = page.next;
      if (next === undefined) break;
    }
    return { rows, next };
  }

  const whole = useLoad(readFigure);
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
          figure={whole.value === undefined ? undefined : book.figure(whole.value)}
        />
      )}
      <Card>
        <Loaded load={useLoad(read)}>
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
    </>
  );
}
