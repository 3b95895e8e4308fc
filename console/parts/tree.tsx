/** Shows a report as a tree of accounts with totals. Each figure is a link to its entries. */
import type { ComponentChildren as Children } from "preact";
import { useMemo, useState } from "preact/hooks";
import { figure, sum } from "../amounts.ts";
import type { AccountType, Earnings, Query, Report, Total } from "../api.ts";
import { typeTitles } from "../book.ts";
import {
  type Branch,
  type Node,
  pinnedTo,
  readBranch,
  rootOf,
  type Subject,
  withMoreRows,
} from "../branch.ts";
import { momentText } from "../days.ts";
import { dimensionFields } from "../dimensions.ts";
import { useLoad } from "../load.ts";
import { changed, here, link, period } from "../place.ts";
import { Empty, Failure, Pending } from "./basics.tsx";
import { Scroller } from "./table.tsx";

/** A column of figures. */
export interface Measure {
  title: string;
  of(row: Total): bigint;
  /** The report's column that it shows, if any. */
  column?: Earnings;
  /** Which entries make it up: see pages/postings.tsx. */
  filter: Query;
  classes?: string;
}

/** A row below the accounts. Null leaves a cell empty. */
export type FootRow = [
  title: string,
  cell: (measure: Measure) => [units: bigint, filter: Query] | null,
];

export interface Sheet extends Subject {
  /** Its query has the URL's filters, division and depth: see report-list.tsx. */
  isList?: boolean;
  measuresOf(report: Report): Measure[];
  footOf?(report: Report): FootRow[];
}

/** A sheet whose first report has come. */
export type Shown = Sheet & { measures: readonly Measure[] };

/** From so many columns on, a table is set tighter, and zeros are dashes. */
const denseColumns = 5;

export function cells({ book, query, isList, measures }: Shown, cell: FootRow[1]) {
  const { page, fields } = here();
  const scope = {
    at: query["knownAt"],
    all: (fields["without"] && !query["excludeTag"]) || undefined,
    ...(isList && dimensionFields()),
    // An account may be shown in its own currency, which the URL does not name.
    ...(page === "account" && { currency: book.currency }),
  };
  return measures.map((measure, index) => {
    const [units, filter] = cell(measure) ?? [];
    const { from, through, ...rest }: Query = { ...period(), ...measure.filter, ...filter };
    const days = `${from ?? ""}..${through ?? ""}`;
    return (
      <td key={index} class={`number ${units === 0n ? "muted" : ""} ${measure.classes ?? ""}`}>
        {units !== undefined && (
          <a href={link("postings", { ...scope, ...rest, days })}>
            {units === 0n && measures.length >= denseColumns ? "–" : book.figure(units)}
          </a>
        )}
      </td>
    );
  });
}

export const sums = (sheet: Shown, rows: readonly Total[], filter: Query) =>
  cells(sheet, ({ of }) => [sum(rows.map(of)), filter]);

const noteRow = ({ measures }: Shown, content: Children) => (
  <tr>
    <td class="note" colSpan={measures.length + 1}>
      {content}
    </td>
  </tr>
);

interface Level {
  sheet: Shown;
  branch: Branch;
  type: AccountType;
  indent: number;
}

function RowsBelow({ node: { name, rows, children }, ...level }: Level & { node: Node }) {
  const own = rows.filter(({ account }) => account === name);
  return (
    <>
      {own.length > 0 && (
        <tr>
          <th scope="row" class="node muted" style={{ "--indent": level.indent }}>
            Posted directly
          </th>
          {sums(level.sheet, own, { account: name, types: level.type, exact: true })}
        </tr>
      )}
      {[...children.keys()].sort().map((child) => (
        <NodeRows key={child} node={children.get(child)!} {...level} />
      ))}
    </>
  );
}

function NodeRows({ node, ...level }: Level & { node: Node }) {
  const { name, title, rows, deeper, children } = node;
  const [open, setOpen] = useState(!deeper || level.branch.below.has(name));
  const below = { ...level, indent: level.indent + 1 };
  const isGroup = deeper || children.size > 0;
  return (
    <>
      <tr class={isGroup ? "branch" : undefined}>
        <th scope="row" class="node" style={{ "--indent": level.indent }}>
          {isGroup && (
            <button
              type="button"
              class="toggle"
              aria-expanded={open}
              aria-label={`Accounts below ${name}`}
              onClick={() => setOpen(!open)}
            />
          )}
          <a href={link("account", { name })}>{name.split(":").at(-1)}</a>{" "}
          {title && <bdi>{title}</bdi>}
        </th>
        {sums(level.sheet, rows, { account: name, types: level.type })}
      </tr>
      {isGroup &&
        open &&
        (deeper ? <Deeper under={name} {...below} /> : <RowsBelow node={node} {...below} />)}
    </>
  );
}

/** A branch with the rows that the user has asked for so far. */
function useBranch(subject: Subject, under: string, read?: Branch) {
  const [shorter, extend] = useState<Branch>();
  const load = useLoad(
    async (get) =>
      shorter ? withMoreRows(get, subject, shorter) : (read ?? readBranch(get, subject, under)),
    shorter?.report.next,
  );
  const branch = load.value ?? shorter ?? read;
  const omitted = branch?.report.omitted;
  const more = omitted && (
    <>
      {figure(BigInt(omitted))} more rows count towards the totals.{" "}
      <a href={link("names", { under })}>Browse all</a>{" "}
      {load.value ? (
        <button type="button" onClick={() => extend(branch)}>
          Show more
        </button>
      ) : (
        <Pending />
      )}
    </>
  );
  return { load, branch: "error" in load ? undefined : branch, more };
}

function Deeper({ under, ...level }: Level & { under: string }) {
  const { sheet, type } = level;
  const { load, branch, more } = useBranch(sheet, under, level.branch.below.get(under));
  if (!branch) return noteRow(sheet, "error" in load ? <Failure {...load} /> : <Pending />);
  return (
    <>
      <RowsBelow {...level} branch={branch} node={rootOf(sheet, branch, type)} />
      {more && noteRow(sheet, more)}
    </>
  );
}

function Section({ sheet, branch, total }: { sheet: Shown; branch: Branch; total: Total }) {
  const { type } = total;
  const root = rootOf(sheet, branch, type);
  if (root.children.size === 0 && sheet.measures.every(({ of }) => of(total) === 0n)) return null;
  // A group "assets" below the heading "Assets" would only repeat it.
  const [first] = root.children.values();
  const repeats =
    root.children.size === 1 && first!.name.toLowerCase() === typeTitles[type].toLowerCase();
  const inner = repeats ? branch.below.get(first!.name) : undefined;
  const node = inner
    ? rootOf(sheet, inner, type)
    : repeats && first!.children.size > 0
      ? first!
      : root;
  return (
    <tbody>
      <tr class="section">
        <th scope="row">{typeTitles[type]}</th>
        {sums(sheet, [total], { account: branch.under, types: type })}
      </tr>
      <RowsBelow node={node} sheet={sheet} branch={inner ?? branch} type={type} indent={0} />
    </tbody>
  );
}

export function Grid(props: {
  sheet: Shown;
  corner: Children;
  foot?: FootRow[] | undefined;
  children: Children;
}) {
  const { sheet, corner, foot, children } = props;
  return (
    <Scroller>
      <table class={sheet.measures.length >= denseColumns ? "tree dense" : "tree"}>
        <thead>
          <tr>
            <th scope="col">{corner}</th>
            {sheet.measures.map(({ title, classes = "" }, index) => (
              <th key={index} scope="col" class={`number ${classes}`}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        {children}
        <tfoot>
          {foot?.map(([title, cell]) => (
            <tr key={title}>
              <th scope="row">{title}</th>
              {cells(sheet, cell)}
            </tr>
          ))}
        </tfoot>
      </table>
    </Scroller>
  );
}

function tableOf(given: Sheet, branch: Branch) {
  const { report } = branch;
  if (report.rows.length === 0 && !given.withIdle)
    return (
      <Empty title="Nothing to report">
        No account of this report has an amount in {report.currency}.
      </Empty>
    );
  const sheet = { ...pinnedTo(given, report), measures: given.measuresOf(report) };
  return (
    <Grid sheet={sheet} corner="Account" foot={given.footOf?.(report)}>
      {report.totals.map((total) => (
        <Section key={total.type} sheet={sheet} branch={branch} total={total} />
      ))}
    </Grid>
  );
}

export function OtherCurrencies({
  report: { currency, otherCurrencies = [] },
}: {
  report: Report;
}) {
  if (otherCurrencies.length === 0) return null;
  return (
    <p class="hint">
      These figures are only the postings in {currency}. There are also postings in{" "}
      {otherCurrencies.map((code, index) => [
        index > 0 && ", ",
        <a href={changed({ currency: code })}>{code}</a>,
      ])}
      .
    </p>
  );
}

export const Computing = () => (
  <div class="loading" aria-busy="true">
    <Pending />
    <Pending />
    <p class="muted late">The ledger is computing the report. Leaving this page stops it.</p>
  </div>
);

export function ReportNote({ report, children }: { report: Report; children: Children }) {
  const { currency, knownAt, excludedEntries } = report;
  return (
    <p class="note" role="status">
      In {currency}, as known at {momentText(knownAt)}.{" "}
      {excludedEntries !== undefined && `Entries left out by tag: ${excludedEntries}. `}
      {children}
    </p>
  );
}

export function Tree({ sheet, under = "" }: { sheet: Sheet; under?: string }) {
  const { load, branch, more } = useBranch(sheet, under);
  // The cluster's health redraws the page every few seconds, and a report may have thousands of rows.
  const table = useMemo(() => branch && tableOf(sheet, branch), [branch]);
  if (!branch) return "error" in load ? <Failure {...load} /> : <Computing />;
  return (
    <>
      <OtherCurrencies report={branch.report} />
      {table}
      <ReportNote report={branch.report}>{more}</ReportNote>
    </>
  );
}
