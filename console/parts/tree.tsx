/**
 * Accounts as a tree with totals. The names appear first, because they need no sum. A small branch then takes one
 * report. A large one takes a report for each level that is opened, cut to a page of rows.
 *
 * Invariant: all figures are as known at the moment of the first report, so children add up to their parent.
 */
import type { ComponentChildren as Children } from "preact";
import { useState } from "preact/hooks";
import { figure, unitsOf } from "../amounts.ts";
import type { AccountType, NamedAccount, Page, Query, ReportKind, Row } from "../api.ts";
import { type Book, type CutReport, isUnder, typeTitles } from "../book.ts";
import { momentText } from "../days.ts";
import { useLoad } from "../load.ts";
import { link } from "../place.ts";
import { Empty, Failure, Loaded, Pending } from "./basics.tsx";
import { Scroller } from "./table.tsx";

export interface Measure {
  title: string;
  of(row: Omit<Row, "account">): bigint;
  /** Which entries make it up: see pages/postings.tsx. */
  part: "opening" | "debits" | "credits" | "change" | "closing";
}

export const measure = (title: string, part: Measure["part"]): Measure => ({
  title,
  part,
  of: (row) =>
    part === "change" ? unitsOf(row.closing) - unitsOf(row.opening) : unitsOf(row[part]),
});

export interface Sheet {
  book: Book;
  kind: ReportKind;
  types: readonly AccountType[];
  measures: readonly Measure[];
  query: Query;
  /** Also shows accounts without a balance or a movement. */
  withIdle?: boolean;
}

interface Node {
  name: string;
  title: string | undefined;
  /** One for each measure. Undefined while they load. */
  sums: bigint[] | undefined;
  /** It may have children that are not loaded. */
  deeper: boolean;
  children: Map<string, Node>;
}

const levelRows = 100;
const depthOf = (name: string): number => (name === "" ? 0 : name.split(":").length);

function useBranch({ book, kind, query }: Sheet, under: string) {
  const names = useLoad((get) => book.names(get, under));
  const cut = names.value?.next ? { depth: depthOf(under) + 1, limit: levelRows } : { limit: 1000 };
  const report = useLoad(
    names.value && ((get) => book.report(get, kind, { ...query, under, ...cut })),
  );
  return { names, report };
}

function nodesOf(
  sheet: Sheet,
  type: AccountType,
  under: string,
  names: Page<NamedAccount>,
  report?: CutReport,
): Map<string, Node> {
  const { rules, chart } = sheet.book;
  const large = names.next !== undefined;
  const titles = new Map(names.items.map(({ name, title }) => [name, title ?? undefined]));
  const known = [...titles.keys(), ...Object.keys(chart.accounts)];
  const roots = new Map<string, Node>();
  const add = (account: string, row?: Row): void => {
    const parts = account.split(":", large ? depthOf(under) + 1 : undefined);
    let siblings = roots;
    for (let depth = depthOf(under) + 1; depth <= parts.length; depth += 1) {
      const name = parts.slice(0, depth).join(":");
      const node: Node = siblings.get(name) ?? {
        name,
        title: titles.get(name),
        sums: report && sheet.measures.map(() => 0n),
        deeper:
          large && (rules.of(name) === null || known.some((other) => other.startsWith(`${name}:`))),
        children: new Map(),
      };
      if (row) node.sums = sheet.measures.map(({ of }, index) => node.sums![index]! + of(row));
      siblings.set(name, node);
      siblings = node.children;
    }
  };
  // In a cut report, a name without a row may still have a balance.
  if (report === undefined || (sheet.withIdle && !report.omitted)) {
    for (const account of names.items.slice(0, large ? 20 : undefined))
      if (account.type === type) add(account.name);
    for (const [pattern, rule] of Object.entries(chart.accounts).slice(0, levelRows)) {
      const name = pattern.replace(/:?\*.*/, "");
      if (rule.type === type && name !== "" && isUnder(name, under)) add(name);
    }
  }
  for (const row of report?.rows ?? []) if (row.type === type) add(row.account, row);
  return roots;
}

/** One cell for each measure. Each figure leads to the entries that `filter` selects. */
export function Figures({
  sheet,
  sums,
  filter,
}: {
  sheet: Sheet;
  sums: readonly (bigint | null)[] | undefined;
  filter: Query;
}) {
  return sheet.measures.map(({ part }, index) => {
    const units = sums?.[index];
    return (
      <td key={part} class={units === 0n ? "number muted" : "number"}>
        {units === undefined && <Pending />}
        {typeof units === "bigint" && (
          <a href={link("postings", { at: sheet.query["knownAt"], ...filter, part })}>
            {sheet.book.figure(units)}
          </a>
        )}
      </td>
    );
  });
}

interface Level {
  sheet: Sheet;
  type: AccountType;
  indent: number;
}

function Rows({ nodes, ...level }: Level & { nodes: Map<string, Node> }) {
  return [...nodes.keys()]
    .sort()
    .map((name) => <NodeRows key={name} node={nodes.get(name)!} {...level} />);
}

function NodeRows({ node, ...level }: Level & { node: Node }) {
  const { name, title, sums, deeper, children } = node;
  const [open, setOpen] = useState(!deeper);
  const below = { ...level, indent: level.indent + 1 };
  const isBranch = deeper || children.size > 0;
  return (
    <>
      <tr class={isBranch ? "branch" : undefined}>
        <th scope="row" class="node" style={{ "--indent": level.indent }}>
          {isBranch && (
            <button
              type="button"
              class="toggle"
              aria-expanded={open}
              aria-label={`Accounts below ${name}`}
              onClick={() => setOpen(!open)}
            />
          )}
          <a href={link("account", { name })}>{name.split(":").at(-1)}</a>
          {title && <small class="wide">{title}</small>}
        </th>
        <Figures sheet={level.sheet} sums={sums} filter={{ account: name, types: level.type }} />
      </tr>
      {open &&
        (deeper ? (
          sums && <Deeper under={name} {...below} />
        ) : (
          <Rows nodes={children} {...below} />
        ))}
    </>
  );
}

function Omitted({ report, under }: { report: CutReport | undefined; under: string }) {
  if (!report?.omitted) return null;
  return (
    <>
      {figure(BigInt(report.omitted))} more rows count towards the totals.{" "}
      <a href={link("names", { under })}>Browse all</a>
    </>
  );
}

function Deeper({ under, ...level }: Level & { under: string }) {
  const { names, report } = useBranch(level.sheet, under);
  const note = (content: Children) => (
    <tr>
      <td class="note" colSpan={level.sheet.measures.length + 1}>
        {content}
      </td>
    </tr>
  );
  const failed = [names, report].find((load) => "error" in load);
  if (failed) return note(<Failure {...failed} />);
  if (!names.value) return note(<Pending />);
  return (
    <>
      <Rows nodes={nodesOf(level.sheet, level.type, under, names.value, report.value)} {...level} />
      {report.value?.omitted && note(<Omitted report={report.value} under={under} />)}
    </>
  );
}

export function Tree(props: {
  sheet: Sheet;
  under?: string;
  foot?: (report: CutReport) => Children;
}) {
  const { under = "" } = props;
  const { names, report: load } = useBranch(props.sheet, under);
  const report = load.value;
  if ("error" in load) return <Failure {...load} />;
  const sheet = { ...props.sheet, query: { ...props.sheet.query, knownAt: report?.knownAt } };
  if (report?.rows.length === 0 && !sheet.withIdle)
    return (
      <Empty title="Nothing to report">
        No {sheet.book.currency} was posted to these accounts up to this date.
      </Empty>
    );

  const section = (type: AccountType, known: Page<NamedAccount>) => {
    let nodes = nodesOf(sheet, type, under, known, report);
    const total = report?.totals.find((each) => each.type === type);
    const sums = total && sheet.measures.map(({ of }) => of(total));
    if (nodes.size === 0 && !sums?.some((units) => units !== 0n)) return null;
    // A group "assets" below the heading "Assets" would only repeat it.
    const only = nodes.size === 1 ? nodes.get(typeTitles[type].toLowerCase()) : undefined;
    if (only?.children.size && !sheet.book.rules.of(only.name)) nodes = only.children;
    return (
      <tbody key={type}>
        <tr class="section">
          <th scope="row">{typeTitles[type]}</th>
          <Figures sheet={sheet} sums={sums} filter={{ account: under, types: type }} />
        </tr>
        <Rows nodes={nodes} sheet={sheet} type={type} indent={0} />
      </tbody>
    );
  };
  return (
    <Loaded load={names}>
      {(known) => (
        <>
          <Scroller>
            <table class="tree">
              <thead>
                <tr>
                  <th scope="col">Account</th>
                  {sheet.measures.map(({ title }) => (
                    <th key={title} scope="col" class="number">
                      {title}
                    </th>
                  ))}
                </tr>
              </thead>
              {sheet.types.map((type) => section(type, known))}
              {report && props.foot && <tfoot>{props.foot(report)}</tfoot>}
            </table>
          </Scroller>
          <p class="note" role="status">
            {report
              ? `In ${sheet.book.currency}, as known at ${momentText(report.knownAt)}. `
              : "Adding up the accounts…"}
            <Omitted report={report} under={under} />
          </p>
        </>
      )}
    </Loaded>
  );
}
