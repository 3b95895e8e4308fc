/** The three reports and the list of accounts, which are the same tree with other columns. */
import type { ComponentChildren as Children } from "preact";
import { partsOf, yearStartOf } from "../../src/books/reports/fiscal-year.ts";
import { sum, unitsOf } from "../amounts.ts";
import type { Period, Query, Report } from "../api.ts";
import { type Book, typeTitles } from "../book.ts";
import { dayText, periodText, spanText } from "../days.ts";
import { dimensionQuery, dividingTag, filterTexts, hasDimensions } from "../dimensions.ts";
import { Card, Download, Heading } from "../parts/basics.tsx";
import { Filters } from "../parts/filters.tsx";
import { ReportList } from "../parts/report-list.tsx";
import { submitted } from "../parts/toolbar.tsx";
import { type FootRow, type Measure, type Sheet, Tree } from "../parts/tree.tsx";
import { changed, excludedTags, go, here } from "../place.ts";
import { GeneralLedger } from "./entries.tsx";

const earningTypes = "income,expense";
const intervals = ["month", "quarter", "year"] as const;

function SheetPage(props: {
  title: string;
  sheet: Sheet;
  actions?: Children;
  children?: Children;
}) {
  const { book, kind, query, isList } = props.sheet;
  const dates = query as Period;
  const day = dates.through ? `At the end of ${dayText(dates.through)}` : "Latest balances";
  const without = query["excludeTag"] && `Without ${here().fields["without"]}`;
  return (
    <>
      <Heading
        title={props.title}
        about={[
          kind !== "balance-sheet" && "from" in dates ? periodText(dates) : day,
          book.currency,
          ...(isList ? [...filterTexts(), dividingTag() && `By ${dividingTag()}`] : []),
          without,
        ]
          .filter(Boolean)
          .join(" · ")}
      >
        <button type="button" class="wide" onClick={() => print()}>
          Print
        </button>
        {props.actions}
        <Download
          name={`${book.name}-${kind}-${book.currency}`}
          path={book.path("reports", kind)}
          query={{ ...query, currency: book.currency, hideZeros: isList }}
        />
      </Heading>
      {props.children}
      {isList ? (
        <ReportList sheet={props.sheet} />
      ) : (
        <Card>
          <Tree sheet={props.sheet} />
        </Card>
      )}
    </>
  );
}

/** One of the three reports, with the choices of the URL. @param children - Further choices. */
function ReportPage({ sheet, children, ...page }: Parameters<typeof SheetPage>[0]) {
  const { depth } = here().fields;
  const query = { ...sheet.query, ...dimensionQuery(), depth };
  const isList = hasDimensions() || depth !== undefined;
  return (
    <SheetPage {...page} sheet={{ ...sheet, query, isList }}>
      <Layout>{children}</Layout>
      <Filters book={sheet.book} />
    </SheetPage>
  );
}

function Layout({ children }: { children?: Children }) {
  const { columns, previousYear } = here().fields;
  const choice = (title: string, chosen: boolean, fields: Query) => (
    <a key={title} class="button" aria-current={chosen} href={changed(fields)}>
      {title}
    </a>
  );
  return (
    <div class="layout">
      <nav class="choices" aria-label="Columns">
        {choice("Total", !columns, { columns: undefined })}
        {intervals.map((unit) => choice(`By ${unit}`, columns === unit, { columns: unit }))}
      </nav>
      {choice("Beside the year before", Boolean(previousYear), {
        previousYear: previousYear ? undefined : true,
      })}
      {children}
    </div>
  );
}

/** As many as the API gives. */
const columnsMax = 120;

/**
 * Columns need a period with both ends. An open one gets those of the entries, as far back as the columns reach. Without
 * columns, the year before stands beside the last fiscal year.
 */
function columnQuery(book: Book): Query | undefined {
  const { columns, previousYear, from } = here().fields;
  if (!columns && !previousYear) return undefined;
  const { fiscalYearStart } = book.chart;
  const active = book.activePeriod();
  const { through = active.through, knownAt } = book.period();
  const interval = intervals.find((each) => each === columns);
  const years = { ...active, from: yearStartOf(active.from, fiscalYearStart) };
  const [first] = [...(interval ? partsOf(years, interval, fiscalYearStart) : [])]
    .filter((part) => part.through >= active.from)
    .slice(-columnsMax);
  const start = from ?? first?.from ?? yearStartOf(through, fiscalYearStart);
  return { from: start, through, knownAt, columns, previousYear };
}

type Part = "opening" | "debits" | "credits" | "closing" | "change";

const measure = (report: Report, title: string, part: Part): Measure => ({
  title,
  of: (row) => unitsOf(row[part === "change" ? "amount" : part]),
  filter: { part, ...(report.columns && { from: report.from, through: report.through }) },
});

const columnsOf = ({ columns }: Report, part: Part): Measure[] | undefined =>
  columns?.map((column, index) => ({
    title: part === "closing" ? dayText(column.through) : spanText(column.from, column.through),
    of: ({ amounts }) => unitsOf(amounts![index]!),
    column,
    filter: { part, from: column.from, through: column.through },
    classes: column.previousYear ? "muted" : "",
  }));

export function balancesOf(book: Book): Sheet {
  const { through, knownAt } = book.period();
  return {
    book,
    kind: "trial-balance",
    query: { through, knownAt },
    measuresOf: (report) => columnsOf(report, "closing") ?? [measure(report, "Balance", "closing")],
    withIdle: true,
  };
}

export const Accounts = ({ book }: { book: Book }) => (
  <SheetPage title="Accounts" sheet={balancesOf(book)} />
);

function earningsAndTotal(report: Report): FootRow[] {
  const claims = report.totals.filter(({ type }) => type !== "asset");
  const part =
    (field: "retainedEarnings" | "currentEarnings", part: Part): FootRow[1] =>
    ({ column = report }) => [
      unitsOf(column[field]!),
      { types: earningTypes, part, from: column.yearFrom },
    ];
  return [
    ["Retained earnings", part("retainedEarnings", "opening")],
    ["Current year earnings", part("currentEarnings", "change")],
    [
      "Liabilities, equity and earnings",
      ({ of, column = report }) => [
        sum(claims.map(of)) + unitsOf(column.netIncome),
        { types: `liability,equity,${earningTypes}` },
      ],
    ],
  ];
}

export function BalanceSheet({ book }: { book: Book }) {
  const { query, measuresOf } = balancesOf(book);
  return (
    <ReportPage
      title="Balance sheet"
      sheet={{
        book,
        kind: "balance-sheet",
        // The movement of a pattern needs the period's first day.
        query: columnQuery(book) ?? (here().fields["match"] ? book.period() : query),
        measuresOf,
        footOf: earningsAndTotal,
      }}
    />
  );
}

/** The last columns of an income statement by month, quarter or year. */
function totalsOf(report: Report): Measure[] {
  const total = { ...measure(report, "Total", "change"), classes: "total" };
  const before = columnsOf(report, "change")!.filter((_, at) => report.columns![at]!.previousYear);
  if (before.length === 0) return [total];
  return [
    total,
    {
      title: "Year before",
      of: (row) => sum(before.map(({ of }) => of(row))),
      filter: { ...before.at(-1)!.filter, from: before[0]!.filter["from"] },
      classes: "total muted",
    },
  ];
}

export function Income({ book }: { book: Book }) {
  const { columns, without } = here().fields;
  const sheet: Sheet = {
    book,
    kind: "income",
    query: { ...(columnQuery(book) ?? book.period()), excludeTag: excludedTags() },
    measuresOf: (report) => [
      ...(columnsOf(report, "change") ?? [measure(report, "Amount", "change")]),
      ...(columns ? totalsOf(report) : []),
    ],
    footOf: ({ totals: [income, expenses] }) => [
      ["Net income", ({ of }) => [of(income!) - of(expenses!), { types: earningTypes }]],
    ],
  };
  return (
    <ReportPage title="Income statement" sheet={sheet}>
      <form onSubmit={submitted((fields) => go(changed(fields)))}>
        <label>
          Leave out entries tagged{" "}
          <input name="without" defaultValue={without} placeholder="name=value" />
        </label>
      </form>
    </ReportPage>
  );
}

export function TrialBalance({ book }: { book: Book }) {
  const types = Object.keys(typeTitles).join();
  const sheet: Sheet = {
    book,
    kind: "trial-balance",
    query: columnQuery(book) ?? book.period(),
    measuresOf: (report) =>
      columnsOf(report, "closing") ?? [
        ...(report.from ? [measure(report, "Opening", "opening")] : []),
        measure(report, "Debits", "debits"),
        measure(report, "Credits", "credits"),
        measure(report, "Closing", "closing"),
      ],
    footOf: ({ totals, columns }) =>
      columns
        ? []
        : [
            [
              "Total",
              ({ of, filter: { part } }) =>
                part === "debits" || part === "credits" ? [sum(totals.map(of)), { types }] : null,
            ],
          ],
  };
  // The general ledger knows no such filters, and would not add up to these figures.
  const actions = filterTexts().length === 0 && <GeneralLedger book={book} />;
  return <ReportPage title="Trial balance" sheet={sheet} actions={actions} />;
}
