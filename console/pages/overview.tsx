/** Totals, activity and the cluster's health. */
import { unitsOf } from "../amounts.ts";
import type { AccountType, Money, Report } from "../api.ts";
import { type Book, typeTitles } from "../book.ts";
import { dayText, monthStart, periodText, spanText } from "../days.ts";
import { useLoad } from "../load.ts";
import { Card, Empty, Failure, Heading, Loaded, Stat } from "../parts/basics.tsx";
import { EntryTable } from "../parts/entry-table.tsx";
import { Plot } from "../parts/plot.tsx";
import { OtherCurrencies } from "../parts/tree.tsx";
import { excludedTags, here, link, period } from "../place.ts";
import { Replicas } from "./cluster.tsx";

const totalOf = (type: AccountType) => (report: Report) =>
  report.totals.find((total) => total.type === type)!.amount;

const barsMax = 36;
const totalsOnly = { depth: 1, limit: 1, titles: false };

/** The months of the period that have entries. Many months are drawn as quarters or years. */
function Activity({ book }: { book: Book }) {
  const { from, through } = book.activePeriod();
  const earliest = (months: number) => monthStart(through, 1 - barsMax * months);
  const columns = from >= earliest(1) ? "month" : from >= earliest(3) ? "quarter" : "year";
  const load = useLoad(async (get) => {
    const dates = { ...book.period(), from: from < earliest(12) ? earliest(12) : from, through };
    const report = await book.report(get, "income", {
      ...dates,
      ...totalsOnly,
      columns,
      excludeTag: excludedTags(),
      otherCurrencies: false,
    });
    return {
      labels: report.columns!.map((column) => spanText(column.from, column.through)),
      series: report.totals.map(({ type, amounts }) => ({
        label: typeTitles[type],
        units: amounts!.map(unitsOf),
      })),
    };
  });
  return (
    <Card title={`Income and expenses by ${columns}`}>
      <div class="chart">
        <Loaded load={load}>
          {(bars) =>
            bars.series.some(({ units }) => units.some(Boolean)) ? (
              <Plot book={book} {...bars} />
            ) : (
              <Empty title={`No income or expenses in ${book.currency} in this period`} />
            )
          }
        </Loaded>
      </div>
    </Card>
  );
}

export function Overview({ book }: { book: Book }) {
  const latest = useLoad((get) => book.entries(get, { ...book.period(), limit: 8 }));
  const totals = useLoad(async (get) => {
    const query = { ...book.period(), ...totalsOnly };
    const all = await book.report(get, "trial-balance", query);
    const income = await book.report(get, "income", {
      ...query,
      excludeTag: excludedTags(),
      otherCurrencies: false,
    });
    return { "balance-sheet": all, income };
  });
  const report = totals.value?.["balance-sheet"];
  const { lockedThrough } = book.chart;
  const { without } = here().fields;
  const stat = (label: string, page: "balance-sheet" | "income", of: (report: Report) => Money) => (
    <Stat
      label={label}
      href={link(page)}
      unit={book.currency}
      figure={
        "error" in totals ? "–" : totals.value && book.figure(unitsOf(of(totals.value[page])))
      }
    />
  );
  return (
    <>
      <Heading
        title="Overview"
        about={
          periodText(period()) +
          (lockedThrough ? ` · Locked through ${dayText(lockedThrough)}` : "") +
          (without ? ` · Income and expenses without ${without}` : "")
        }
      />
      <div class="stats">
        {stat("Assets", "balance-sheet", totalOf("asset"))}
        {stat("Liabilities", "balance-sheet", totalOf("liability"))}
        {stat("Income", "income", totalOf("income"))}
        {stat("Net income", "income", ({ netIncome }) => netIncome)}
      </div>
      {report && <OtherCurrencies report={report} />}
      {"error" in totals ? (
        <Card>
          <Failure {...totals} />
        </Card>
      ) : (
        <Activity book={book} />
      )}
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
