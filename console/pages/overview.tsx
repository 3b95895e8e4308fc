/** Totals, activity and the cluster's health. */
import { unitsOf } from "../amounts.ts";
import type { AccountType, Get, Report } from "../api.ts";
import type { Book } from "../book.ts";
import { addDays, dayText, monthStart, periodText, today } from "../days.ts";
import { useLoad } from "../load.ts";
import { Card, Empty, Heading, Loaded, Stat } from "../parts/basics.tsx";
import { EntryTable } from "../parts/entry-table.tsx";
import { Plot } from "../parts/plot.tsx";
import { link, period } from "../place.ts";
import { Replicas } from "./cluster.tsx";

const totalOf = (report: Report, type: AccountType) =>
  report.totals.find((total) => total.type === type)!;
const changeOf = (report: Report, type: AccountType): bigint =>
  unitsOf(totalOf(report, type).closing) - unitsOf(totalOf(report, type).opening);

/** The last twelve months of the period. */
async function activity(get: Get, book: Book, whole: Report) {
  const now = today(book.chart.zone);
  const { from = "", through = now } = period();
  const end = through < now ? through : now;
  const days: string[] = [];
  const months: Report[] = [];
  for (let back = 11; back >= 0; back -= 1) {
    const first = monthStart(end, -back);
    const last = back === 0 ? end : addDays(monthStart(first, 1), -1);
    if (last < from) continue;
    const query = {
      from: first < from ? from : first,
      through: last,
      knownAt: whole.knownAt,
      depth: 1,
      limit: 1,
    };
    days.push(first);
    months.push(await book.report(get, "income", query));
  }
  const of = (type: AccountType) => months.map((report) => changeOf(report, type));
  return {
    days,
    series: [
      { label: "Income", units: of("income") },
      { label: "Expenses", units: of("expense") },
    ],
  };
}

export function Overview({ book }: { book: Book }) {
  const latest = useLoad((get) => book.entries(get, { ...period(), limit: 8 }));
  const totals = useLoad((get) =>
    book.report(get, "trial-balance", { ...period(), depth: 1, limit: 1 }),
  );
  const report = totals.value;
  const months = useLoad(report && ((get) => activity(get, book, report)));
  const { lockedThrough } = book.chart;
  const stat = (label: string, page: string, of: (report: Report) => bigint) => (
    <Stat
      label={label}
      href={link(page)}
      unit={book.currency}
      figure={"error" in totals ? "–" : report && book.figure(of(report))}
    />
  );
  return (
    <>
      <Heading
        title="Overview"
        about={
          periodText(period()) +
          (lockedThrough ? ` · Locked through ${dayText(lockedThrough)}` : "")
        }
      />
      <div class="stats">
        {stat("Assets", "balance-sheet", (all) => unitsOf(totalOf(all, "asset").closing))}
        {stat("Liabilities", "balance-sheet", (all) => unitsOf(totalOf(all, "liability").closing))}
        {stat("Income", "income", (all) => changeOf(all, "income"))}
        {stat("Net income", "income", (all) => unitsOf(all.netIncome))}
      </div>
      <Card title="Income and expenses by month">
        <div class="chart">
          <Loaded load={"error" in totals ? { error: totals.error, retry: totals.retry } : months}>
            {({ days, series }) =>
              series.some(({ units }) => units.some(Boolean)) ? (
                <Plot book={book} unit="month" days={days} series={series} />
              ) : (
                <Empty title="No income or expenses">
                  The chart covers the last twelve months of the period.
                </Empty>
              )
            }
          </Loaded>
        </div>
      </Card>
      <Card title="Latest entries" aside={<a href={link("entries")}>All entries</a>}>
        <Loaded load={latest}>
          {({ items }) => (
            <EntryTable entries={items} empty={<Empty title="No entries in this period" />} />
          )}
        </Loaded>
      </Card>
      <Replicas />
    </>
  );
}
