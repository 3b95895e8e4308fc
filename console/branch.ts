/**
 * Reads a report as a tree. A branch takes one report, unless it has too many names for a page. Then it takes one for its
 * top level, which the ledger answers from the totals of groups, and each group there is a branch again. So a report is
 * whole, except that the accounts behind a crowded pattern, such as a million wallets, wait until the user opens them.
 *
 * Invariant: all figures have the moment and period of the first report, so children add up to their parent.
 */
import { fixedPrefixOf, lineageOf } from "../src/protocol/books/rules.ts";
import type {
  AccountType,
  Get,
  NamedAccount,
  Page,
  Query,
  Report,
  ReportKind,
  Row,
} from "./api.ts";
import { type Book, depthOf, isUnder } from "./book.ts";

export interface Subject {
  book: Book;
  kind: ReportKind;
  query: Query;
  /** Also shows accounts without a balance or a movement. */
  withIdle?: boolean;
}

export interface Branch {
  under: string;
  report: Report;
  /** What the report was asked, for its next page. */
  query: Query;
  /** With a `next`, the report has only the top level. */
  names: Page<NamedAccount>;
  /** Those of its groups that were read with it. */
  below: Map<string, Branch>;
}

export interface Node {
  name: string;
  title: string | undefined;
  /** Of the name and all below it. */
  rows: Row[];
  /** Its children are a branch of their own. */
  deeper: boolean;
  children: Map<string, Node>;
}

const branchNames = 1000;
/** More than a chart can spell out. */
const wholeRows = 10_000;
const crowdRows = 100;
/** A level with more groups leaves the others closed, since each takes two requests. */
const groupsMax = 24;

export const pinnedTo = <T extends Subject>(subject: T, { from, through, knownAt }: Report): T => ({
  ...subject,
  query: { ...subject.query, from, through, knownAt, otherCurrencies: false },
});

const namesOf = (get: Get, book: Book, under: string) =>
  get<Page<NamedAccount>>(book.path("accounts"), { under, limit: branchNames });

/** Whether a pattern allows any number of names on the branch's top level, and there are many. */
const isCrowded = ({ chart }: Book, under: string, names: Page<NamedAccount>): boolean =>
  names.next !== undefined &&
  Object.keys(chart.accounts).some(
    (rule) => rule.includes("*") && isUnder(under, fixedPrefixOf(rule)),
  );

/** Tells the names of a level that have others below them. */
function groupsOf({ rules, chart }: Book, names: Page<NamedAccount>): (name: string) => boolean {
  if (names.next === undefined) return () => false;
  const known = [...names.items.map(({ name }) => name), ...Object.keys(chart.accounts)];
  const parents = new Set(known.flatMap((name) => lineageOf(name).slice(0, -1)));
  return (name) => parents.has(name) || rules.of(name) === null;
}

export async function readBranch(
  get: Get,
  subject: Subject,
  under: string,
  known?: Page<NamedAccount>,
): Promise<Branch> {
  const { book, kind, withIdle } = subject;
  const names = known ?? (await namesOf(get, book, under));
  const crowded = isCrowded(book, under, names);
  const depth = names.next && depthOf(under) + 1;
  const query = { ...subject.query, under, depth, hideZeros: !withIdle, titles: true };
  const report = await book.report(get, kind, { ...query, limit: crowded ? crowdRows : wholeRows });
  const below = new Map<string, Branch>();
  const level = new Set(crowded ? [] : report.rows.map(({ account }) => account));
  level.delete(under);
  // One at a time, because the gateway computes only a few reports at once.
  for (const group of [...level].filter(groupsOf(book, names)).slice(0, groupsMax)) {
    const its = await namesOf(get, book, group);
    if (!isCrowded(book, group, its))
      below.set(group, await readBranch(get, pinnedTo(subject, report), group, its));
  }
  return { under, report, query, names, below };
}

export async function withMoreRows(
  get: Get,
  { book, kind }: Subject,
  branch: Branch,
): Promise<Branch> {
  const { query, report } = branch;
  const page = await book.report(get, kind, { ...query, after: report.next, limit: branchNames });
  return { ...branch, report: { ...page, rows: [...report.rows, ...page.rows] } };
}

/** The branch's accounts of one type. */
export function rootOf(
  { book, withIdle }: Subject,
  { under, report, names }: Branch,
  type: AccountType,
): Node {
  const titles = new Map(names.items.map(({ name, title }) => [name, title ?? undefined]));
  for (const { account, title } of report.rows) if (title) titles.set(account, title);
  const isGroup = groupsOf(book, names);
  const nodeOf = (name: string): Node => ({
    name,
    title: titles.get(name),
    rows: [],
    deeper: name !== under && isGroup(name),
    children: new Map(),
  });
  const root = nodeOf(under);
  const top = depthOf(under);
  const add = (account: string, ...rows: Row[]): void => {
    let node = root;
    root.rows.push(...rows);
    for (const name of lineageOf(account).slice(top, names.next ? top + 1 : undefined)) {
      if (!node.children.has(name)) node.children.set(name, nodeOf(name));
      node = node.children.get(name)!;
      node.rows.push(...rows);
    }
  };
  for (const row of report.rows) if (row.type === type) add(row.account, row);
  // In a cut report, a name without a row may still have a balance.
  if (withIdle && !report.omitted) {
    for (const account of names.items) if (account.type === type) add(account.name);
    for (const [pattern, rule] of Object.entries(book.chart.accounts))
      if (rule.type === type && isUnder(fixedPrefixOf(pattern), under)) add(fixedPrefixOf(pattern));
  }
  return root;
}
