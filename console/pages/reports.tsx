/** The three reports and the list of accounts, which are the same tree with other columns. */
import { sum, unitsOf } from "../amounts.ts";
import type { AccountType, Report } from "../api.ts";
import { type Book, typeTitles } from "../book.ts";
import { dayText, periodText } from "../days.ts";
import { Card, Download, Heading } from "../parts/basics.tsx";
import { Figures, measure, type Sheet, Tree } from "../parts/tree.tsx";
import { period } from "../place.ts";

const allTypes = Object.keys(typeTitles) as AccountType[];
const result: AccountType[] = ["income", "expense"];

type Total = [title: string, types: AccountType[], sums: (bigint | null)[]];

function SheetPage({
  title,
  sheet,
  totals,
}: {
  title: string;
  sheet: Sheet;
  totals?: (report: Report) => Total[];
}) {
  const { book, kind, query } = sheet;
  const { through } = period();
  const day = through ? `At the end of ${dayText(through)}` : "Latest balances";
  return (
    <>
      <Heading
        title={title}
        about={`${"from" in query ? periodText(period()) : day} · ${book.currency}`}
      >
        <button type="button" class="wide" onClick={() => print()}>
          Print
        </button>
        <Download
          name={`${book.name}-${kind}-${book.currency}`}
          path={book.path("reports", kind)}
          query={{ ...query, currency: book.currency }}
        />
      </Heading>
      <Card>
        <Tree
          sheet={sheet}
          foot={(report) =>
            totals?.(report).map(([name, types, sums]) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <Figures
                  sheet={sheet}
                  sums={sums}
                  filter={{ types: types.join(), at: report.knownAt }}
                />
              </tr>
            ))
          }
        />
      </Card>
    </>
  );
}

export function balancesOf(book: Book): Sheet {
  const { through, knownAt } = period();
  return {
    book,
    kind: "trial-balance",
    types: allTypes,
    measures: [measure("Balance", "closing")],
    query: { through, knownAt },
    withIdle: true,
  };
}

export const Accounts = ({ book }: { book: Book }) => (
  <SheetPage title="Accounts" sheet={balancesOf(book)} />
);

export const BalanceSheet = ({ book }: { book: Book }) => (
  <SheetPage
    title="Balance sheet"
    sheet={{
      ...balancesOf(book),
      kind: "balance-sheet",
      types: ["asset", "liability", "equity"],
      withIdle: false,
    }}
    totals={({ totals, netIncome }) => {
      const claims = totals.filter(({ type }) => type !== "asset").map(({ closing }) => closing);
      return [
        ["Net income to date", result, [unitsOf(netIncome)]],
        [
          "Liabilities, equity and net income",
          ["liability", "equity", ...result],
          [sum([...claims, netIncome].map(unitsOf))],
        ],
      ];
    }}
  />
);

export const Income = ({ book }: { book: Book }) => (
  <SheetPage
    title="Income statement"
    sheet={{
      book,
      kind: "income",
      types: result,
      measures: [measure("Amount", "change")],
      query: period(),
    }}
    totals={({ netIncome }) => [["Net income", result, [unitsOf(netIncome)]]]}
  />
);

export function TrialBalance({ book }: { book: Book }) {
  const sides = [measure("Debits", "debits"), measure("Credits", "credits")];
  const opening = period().from ? [measure("Opening", "opening")] : [];
  const measures = [...opening, ...sides, measure("Closing", "closing")];
  return (
    <SheetPage
      title="Trial balance"
      sheet={{ book, kind: "trial-balance", types: allTypes, measures, query: period() }}
      totals={({ totals }) => [
        [
          "Total",
          allTypes,
          [...opening.map(() => null), ...sides.map(({ of }) => sum(totals.map(of))), null],
        ],
      ]}
    />
  );
}
