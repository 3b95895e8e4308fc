/**
 * Changes charts, settings and locks. A change is merged into the newest version, and merged again if another caller was
 * faster. One that would change nothing sends no write, so a program may define its chart at every start.
 */

import {
  type Chart,
  chartFault,
  chartFields,
  isObject,
  type Settings,
  settingsFault,
} from "../protocol/books/chart.ts";
import { checkReply } from "../protocol/books/content.ts";
import { skipRecord } from "../protocol/books/decode.ts";
import {
  BookStatus,
  bookLimits,
  cellWords,
  ItemKind,
  recordLayout,
} from "../protocol/books/format.ts";
import { writeChart, writeLock, writeSettings } from "../protocol/books/items.ts";
import { settingsAt } from "../protocol/books/records.ts";
import { Refused } from "../protocol/books/refused.ts";
import { tagsFrom } from "../protocol/books/texts.ts";
import type { WordWriter } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import { dayOf, Zone } from "./calendar.ts";
import type { Channel } from "./channel.ts";
import {
  canonicalJson,
  checkFields,
  flagOf,
  nameOf,
  refuseFault,
  tagTexts,
  textOf,
  tooLarge,
} from "./input.ts";
import { contentOf } from "./lane.ts";
import { futureDate, unknownAccount } from "./post.ts";
import type { Books } from "./types.ts";

/** Returns the status. */
export async function send(
  channel: Channel,
  kind: number,
  write: (writer: WordWriter) => void,
): Promise<number> {
  const content = contentOf(bookLimits.chartBytes + 8, write)!;
  const rows = 1 + Math.ceil((content.end - content.at) / cellWords);
  const item = { operation: Operation.changeBook, kind, content, rows, rowsMax: 2 * rows + 4 };
  const { status } = await channel.writes.add({ ...item, dated: kind === ItemKind.lock });
  if (status === BookStatus.unknownBook) throw channel.unknownBook();
  return status;
}

function mergedChart(known: Chart | undefined, part: Partial<Chart>): Chart {
  const given = { ...known, ...part } as Chart;
  if (!isObject(given.currencies) || !isObject(given.accounts)) return given;
  const accounts = Object.entries(given.accounts).map(([name, rule]) => [
    textOf("a name", name, bookLimits.nameBytes),
    rule,
  ]);
  return {
    zone: given.zone,
    currencies: { ...known?.currencies, ...given.currencies },
    accounts: { ...known?.accounts, ...Object.fromEntries(accounts) },
  };
}

export async function define(channel: Channel, chart: Partial<Chart>): Promise<void> {
  checkFields("a chart", chart, chartFields);
  const given: Partial<Chart> = JSON.parse(canonicalJson("a chart", chart, bookLimits.chartBytes));
  for (;;) {
    const known = await channel.findChart();
    const merged = mergedChart(known?.rules.chart, given);
    refuseFault(chartFault(merged));
    new Zone(merged.zone); // The ledger cannot check it.
    const conflict = known?.rules.conflict(merged) ?? null;
    if (conflict !== null) throw new Refused("chart_conflict", conflict);
    const json = textOf("a chart", JSON.stringify(merged), bookLimits.chartBytes, false);
    if (json === JSON.stringify(known?.rules.chart)) return;
    const status = await send(channel, ItemKind.chart, (writer) =>
      writeChart(writer, known?.version ?? 0, json),
    );
    if (status === BookStatus.outdated) continue;
    if (status === BookStatus.tooLarge)
      throw tooLarge("the charts of all books together", bookLimits.allChartsBytes);
    if (status === BookStatus.tooManyBooks)
      throw new Refused("too_many_books", `a ledger holds at most ${bookLimits.books} books`);
    checkReply(status === BookStatus.ok);
    // Without it, the next entry reads the chart itself. The error would claim that nothing was changed.
    await channel.readChart().catch(() => {});
    return;
  }
}

export async function readSettings(
  channel: Channel,
  name: string,
): Promise<{ version: number; settings: Settings }> {
  const page = await channel.read({ kind: ItemKind.readSettings, text: name });
  if (page.count === 0) return { version: 0, settings: {} };
  const reader = page.items();
  const at = skipRecord(reader);
  const settings = settingsAt(reader.memory, at);
  return { version: 1 + reader.memory.words[at + recordLayout.word.sequence]!, settings };
}

const jsonOf = (settings: unknown): string =>
  canonicalJson("settings", settings, bookLimits.settingsBytes);

export async function update(channel: Channel, account: string, settings: Settings): Promise<void> {
  const name = nameOf("the account", account);
  const given: Settings = JSON.parse(jsonOf(settings));
  if (channel.chart === null || settingsFault(given, channel.chart.rules.chart) !== null) {
    refuseFault(settingsFault(given, (await channel.readChart()).rules.chart));
  }
  if (given.tags !== undefined) given.tags = tagsFrom(tagTexts(given.tags));
  for (;;) {
    const { version, settings: known } = await readSettings(channel, name);
    const merged = Object.entries({ ...known, ...given }).filter(([, value]) => value !== null);
    const json = jsonOf(Object.fromEntries(merged));
    if (version > 0 && json === jsonOf(known)) return;
    const status = await send(channel, ItemKind.settings, (writer) =>
      writeSettings(writer, version, name, json),
    );
    if (status === BookStatus.unknownAccount) throw unknownAccount(name);
    if (status !== BookStatus.outdated) return checkReply(status === BookStatus.ok);
  }
}

export async function lock(channel: Channel, period: Parameters<Books["lock"]>[0]): Promise<void> {
  checkFields("the period", period, ["through", "reopen"]);
  const day = dayOf("through", period.through);
  const reopens = flagOf("reopen", period.reopen);
  await channel.inTurn(channel.chart ?? channel.readChart());
  const status = await send(channel, ItemKind.lock, (writer) => writeLock(writer, day, reopens));
  if (status === BookStatus.futureDate) throw futureDate(day, channel.chart!);
  checkReply(status === BookStatus.ok);
}
