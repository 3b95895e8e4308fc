/**
 * A report: its summary after one pass over the ledger (tally.ts), and then its rows, some at a time.
 *
 * Invariants:
 * - A stream holds one window of rows (row-window.ts) and one page, whatever the size of the book.
 * - All passes and pages are of one moment and one history.
 * - The reads of a small report begin in one turn, so that they share one request.
 */
import { setImmediate } from "node:timers/promises";
import { momentText } from "../../protocol/books/texts.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { isUnder } from "../input.ts";
import { listChanged } from "../reads/cursor.ts";
import { checkMatch } from "../reads/match.ts";
import { selectionOf } from "../reads/selection.ts";
import { checkBranch } from "../reads/totals.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { Calls } from "../transport/open-calls.ts";
import type { Report, ReportRest, ReportStream, Row } from "../types.ts";
import { type Layout, lastDayOf, layoutOf } from "./layout.ts";
import {
  checkCursor,
  cursorText,
  isLater,
  type Question,
  reportLimits,
  reportTypes,
} from "./question.ts";
import { turnRows } from "./row-window.ts";
import { Scope } from "./scope.ts";
import { Snapshot } from "./snapshot.ts";
import { Tally } from "./tally.ts";
import { addTitles } from "./titles.ts";

/** A row may have 240 amounts, or a title of 32 KiB. */
const streamRows = 256;
/** If the chart spells out no more names, their titles are read before it is known which have a row. */
const earlyTitlesMax = 32;

export async function report(channel: ReadChannel, question: Question): Promise<Report> {
  const { pages, rest, ...summary } = await streamReport(channel, question);
  const rows: Row[] = [];
  for await (const page of pages) rows.push(...page);
  return { ...summary, rows, ...rest() };
}

/** @param later - Counts each read that happens after the call has returned. */
export async function streamReport(
  channel: ReadChannel,
  question: Question,
  later?: Calls,
): Promise<ReportStream> {
  const { code, under, match, after, limit } = question;
  let history = (after ?? limit) === undefined ? "" : await channel.historyName();
  await channel.withChart((chart) => chart.currency(code));
  await checkBranch(channel, under);
  if (match !== undefined) await checkMatch(channel, selectionOf("match", match));
  checkCursor(question, channel.book, history);
  const assumed = channel.chart!;
  const snapshot = new Snapshot(channel, after?.knownAt ?? question.knownAt, question.onProgress);
  let pass = await firstPass(snapshot, assumed, question);
  const { moment, chart } = await snapshot.fixed;
  if (after !== undefined && isLater(after.knownAt, moment)) throw listChanged();
  if (chart.version !== assumed.version) pass = await firstPass(snapshot, chart, question);
  const { tally, otherCurrencies, titles } = pass;
  // A cursor or another pass may need it.
  if (tally.window.end !== undefined) history ||= await channel.historyName();
  const isTitled = question.titles ?? (limit !== undefined || isSmall(tally));
  const rest: ReportRest = {};
  const during = (read: () => Promise<unknown>) => later?.during(read) ?? read();
  const titled = async (rows: Row[]): Promise<Row[]> => {
    if (isTitled) await during(() => addTitles(channel, rows, new Map(titles)));
    return rows;
  };
  const readWindow = async (following: Tally): Promise<void> => {
    await following.read();
    // No restore brings a history back, so it was the same for all reads before this one.
    if ((await channel.historyName()) !== history) throw listChanged();
  };
  async function* pages(): AsyncGenerator<Row[]> {
    const page: Row[] = [];
    let seen = 0;
    let shown = 0;
    for (let current = tally; ;) {
      for (const row of current.window.rows()) {
        seen += 1;
        if (seen % turnRows === 0) await setImmediate();
        channel.calls.throwIfAborted();
        if (!current.shows(row[1])) continue;
        shown += 1;
        if (limit !== undefined && shown > limit) {
          rest.omitted = shown - limit;
          rest.next ??= cursorText(question, channel.book, history, {
            knownAt: moment,
            key: row[0],
          });
        } else if (page.push(current.rowOf(row)) === streamRows) yield await titled(page.splice(0));
      }
      const following = current.following();
      if (following === undefined) break;
      current.window.clear();
      current = following;
      await during(() => readWindow(following));
    }
    if (page.length > 0) yield await titled(page);
  }
  return {
    knownAt: momentText(moment),
    ...tally.summary(),
    ...(otherCurrencies && { otherCurrencies }),
    pages: pages(),
    rest: () => rest,
  };
}

async function firstPass(snapshot: Snapshot, chart: KnownChart, question: Question) {
  const { from, through, columns, previousYear, after } = question;
  let layout: Layout = { from, through, columns: [] };
  if (columns !== undefined || previousYear) {
    const last = lastDayOf(through, snapshot);
    const { fiscalYearStart } = chart.rules.chart;
    layout = layoutOf(question, last instanceof Promise ? await last : last, fiscalYearStart);
  }
  const scope = new Scope(snapshot, chart.rules.chart, question);
  if (question.accountTags !== undefined) await scope.readTags();
  const tally = new Tally(snapshot, chart, question, scope, layout, after?.key ?? "");
  const [titles, otherCurrencies] = await Promise.all([
    addTitles(snapshot.channel, likelyRows(chart, question), new Map()),
    question.otherCurrencies && tally.otherCurrencies(),
    tally.read(),
  ]);
  return { tally, titles, otherCurrencies };
}

function likelyRows({ rules }: KnownChart, { kind, under, depth, titles }: Question) {
  const rows = new Set<string>();
  for (const [name, { type }] of titles === false ? [] : Object.entries(rules.chart.accounts)) {
    const row = name.split(":", depth).join(":");
    if (row.includes("*") || !reportTypes[kind].includes(type) || !isUnder(name, under)) continue;
    if (rows.add(row).size > earlyTitlesMax) return [];
  }
  return Array.from(rows, (account) => ({ account }));
}

function isSmall(tally: Tally): boolean {
  let count = 0;
  for (const [, amounts] of tally.window.rows()) {
    if (tally.shows(amounts)) count += 1;
    if (count > reportLimits.pageRows) return false;
  }
  return tally.window.end === undefined;
}
