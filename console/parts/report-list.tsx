/**
 * Shows a report that is filtered, divided or cut to a depth, as the list of rows that its CSV has. A tree would take a
 * report for each group, and here each may have to read all entries.
 *
 * Invariant: the total of a value is shown only if it covers all rows.
 */
import type { ComponentChildren as Children } from "preact";
import { useMemo, useState } from "preact/hooks";
import { figure, sum, unitsOf } from "../amounts.ts";
import type { Get, Report, Row, Total } from "../api.ts";
import { type Book, depthOf, typeTitles } from "../book.ts";
import { pinnedTo } from "../branch.ts";
import { periodText } from "../days.ts";
import {
  type Dimension,
  dividingTag,
  filterTexts,
  missingTagText,
  valueField,
} from "../dimensions.ts";
import { useLoad } from "../load.ts";
import { accountLink, Card, Empty, Failure, Pending, Summary } from "./basics.tsx";
import {
  Computing,
  cells,
  Grid,
  OtherCurrencies,
  ReportNote,
  type Sheet,
  type Shown,
  sums,
} from "./tree.tsx";

const pageRows = 500;
/** Nobody reads a longer summary. */
const summaryRows = 1000;

interface List {
  report: Report;
  /** Rows that add up to the whole report. Undefined if it is undivided, or its tag has too many values. */
  whole: Row[] | undefined;
}

async function readList(get: Get, sheet: Sheet, shorter?: List): Promise<List> {
  const { book, kind } = sheet;
  const query = { ...sheet.query, hideZeros: true, limit: pageRows };
  const report = await book.report(get, kind, { ...query, after: shorter?.report.next });
  if (shorter)
    return { ...shorter, report: { ...report, rows: [...shorter.report.rows, ...report.rows] } };
  if (dividingTag() === undefined) return { report, whole: undefined };
  const top = { depth: 1, hideZeros: true, titles: false, limit: summaryRows };
  const { rows, omitted } = report.omitted
    ? await book.report(get, kind, { ...pinnedTo(sheet, report).query, ...top })
    : report;
  return { report, whole: omitted ? undefined : rows };
}

/** The rest and an empty tag are set in italics, so that no value can pass for them. */
const valueLabel = (value: Dimension): Children =>
  value ? (
    <bdi class="value">{value}</bdi>
  ) : (
    <em>
      {value === null ? "No" : "Empty"} {dividingTag()}
    </em>
  );

/** In the order of the ledger: the rest comes last. */
const byValue = (rows: readonly Row[]): [Dimension, Row[]][] =>
  [...Map.groupBy(rows, ({ dimension }) => dimension ?? null)].sort(([one], [other]) =>
    other === null || (one !== null && one < other) ? -1 : 1,
  );

const line = (title: Children, figures: Children) => (
  <tr>
    <th scope="row" class="node" style={{ "--indent": 0 }}>
      {title}
    </th>
    {figures}
  </tr>
);

const section = (title: string, figures: Children, lines: Children) => (
  <tbody key={title}>
    <tr class="section">
      <th scope="row">{title}</th>
      {figures}
    </tr>
    {lines}
  </tbody>
);

/** One for each type that has rows or a total. */
function sections(sheet: Shown, totals: Total[], rows: Row[], linesOf: (rows: Row[]) => Children) {
  return totals.map((total) => {
    const own = rows.filter(({ type }) => type === total.type);
    if (own.length === 0 && sheet.measures.every(({ of }) => of(total) === 0n)) return null;
    const figures = sums(sheet, [total], { types: total.type });
    return section(typeTitles[total.type], figures, linesOf(own));
  });
}

function valueTable(sheet: Shown, { kind, totals }: Report, rows: Row[]) {
  const net = (parts: Total[], value?: Dimension) =>
    cells(sheet, ({ of }) => [
      sum(parts.map((part) => (part.type === "income" ? of(part) : -of(part)))),
      { types: "income,expense", ...valueField(value) },
    ]);
  return (
    <Grid sheet={sheet} corner={dividingTag()}>
      {sections(sheet, totals, rows, (own) =>
        byValue(own).map(([value, parts]) =>
          line(
            valueLabel(value),
            sums(sheet, parts, { types: own[0]!.type, ...valueField(value) }),
          ),
        ),
      )}
      {kind === "income" &&
        section(
          "Net income",
          net(totals),
          byValue(rows).map(([value, parts]) => line(valueLabel(value), net(parts, value))),
        )}
    </Grid>
  );
}

function accountTable(sheet: Shown, given: Sheet, report: Report) {
  const depth = Number(sheet.query["depth"] ?? Number.POSITIVE_INFINITY);
  const lineOf = (row: Row) => {
    const { account, title, type, dimension } = row;
    // A name that was not cut has its own row beside those below it.
    const exact = depthOf(account) < depth || undefined;
    return line(
      <>
        {accountLink(account)} {title && <bdi>{title}</bdi>}{" "}
        {dimension !== undefined && <span class="tag">{valueLabel(dimension)}</span>}
      </>,
      sums(sheet, [row], { account, types: type, exact, ...valueField(dimension) }),
    );
  };
  return (
    <Grid sheet={sheet} corner="Account" foot={given.footOf?.(report)}>
      {sections(sheet, report.totals, report.rows, (own) => own.map(lineOf))}
    </Grid>
  );
}

/** How the accounts of a pattern moved. Types have different signs, so each has its own figures. */
function movements(book: Book, report: Report) {
  return report.totals
    .filter(({ opening, debits, credits }) => [opening, debits, credits].some(unitsOf))
    .map((total) => (
      <Card
        key={total.type}
        title={`Movement of ${total.type} accounts`}
        aside={periodText(report)}
      >
        <Summary book={book} figures={total} />
      </Card>
    ));
}

function partsOf(given: Sheet, { report, whole }: List) {
  const sheet = { ...pinnedTo(given, report), measures: given.measuresOf(report) };
  const isEmpty = report.rows.length === 0;
  // A balance sheet has no rows for the income and expenses that have the tag.
  const missingTag = unitsOf(report.netIncome) === 0n ? missingTagText() : undefined;
  return {
    above: [
      given.query["match"] && movements(given.book, report),
      whole && !isEmpty && (
        <Card title={`Totals by ${dividingTag()}`}>{valueTable(sheet, report, whole)}</Card>
      ),
    ],
    table: isEmpty ? (
      <Empty title="Nothing to report">
        {missingTag ?? (
          <>
            No account of this report has an amount in {report.currency}
            {filterTexts().length > 0 && " that passes the filters"}.
          </>
        )}
      </Empty>
    ) : (
      accountTable(sheet, given, report)
    ),
  };
}

export function ReportList({ sheet }: { sheet: Sheet }) {
  const [shorter, extend] = useState<List>();
  const load = useLoad((get) => readList(get, sheet, shorter), shorter?.report.next);
  const list = load.value ?? shorter;
  const parts = useMemo(() => list && partsOf(sheet, list), [list]);
  if ("error" in load || !list || !parts)
    return <Card>{"error" in load ? <Failure {...load} /> : <Computing />}</Card>;
  const { report, whole } = list;
  return (
    <>
      <OtherCurrencies report={report} />
      {parts.above}
      <Card title={whole?.length ? "By account" : ""}>
        {parts.table}
        <ReportNote report={report}>
          {dividingTag() && !whole && "The tag has too many values for a summary. "}
          {report.omitted && (
            <>
              {figure(BigInt(report.omitted))} more rows count towards the totals.{" "}
              {load.value ? (
                <button type="button" onClick={() => extend(list)}>
                  Show more
                </button>
              ) : (
                <Pending />
              )}
            </>
          )}
        </ReportNote>
      </Card>
    </>
  );
}
