/**
 * Writes the steps of an export (book-steps.ts) to a ledger, in order, and reads them back.
 *
 * As for plain rows, the ledger is the only record of progress: what a book has already must be exactly its first
 * steps. Expiries do not count, because open holds go on expiring.
 */

import { isDeepStrictEqual } from "node:util";
import { dayOf } from "../../books/calendar.ts";
import { send as sendChange } from "../../books/change.ts";
import { Channel, readSettings } from "../../books/channel.ts";
import { findEntry } from "../../books/entries.ts";
import { keyOf } from "../../books/input.ts";
import { post } from "../../books/post.ts";
import type { SendRequest } from "../../client/raw-requests.ts";
import { UserError } from "../../core/user-error.ts";
import { Meter, type ProgressBar } from "../../history/meter.ts";
import { BookStatus, ItemKind } from "../../protocol/books/format.ts";
import { writeChart, writeLock, writeSettings } from "../../protocol/books/items.ts";
import { chartJson } from "../../protocol/books/records.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { statusName } from "../../protocol/status.ts";
import { recordsOf, type Written } from "../export/export-books.ts";
import { type CheckedBooks, type Step, stepsOf } from "./book-steps.ts";
import { errorAt } from "./table.ts";

/** Steps and lines that are sent together. */
const runSizeMax = 4000;

function otherRecords(book: string): UserError {
  return new UserError(
    `the cluster's book ${book} has other records than the file; import into a new cluster that nothing else writes to.`,
  );
}

async function* writtenTo(send: SendRequest, book: string): AsyncGenerator<Written, undefined> {
  const channel = new Channel(send, book, "");
  if ((await channel.findChart()) === null) return;
  for await (const record of recordsOf(channel)) if (record.type !== "expiry") yield record;
}

/** Yields the steps that the ledger lacks, and compares the others. */
async function* missingSteps(
  send: SendRequest,
  books: CheckedBooks,
  meter: Meter,
): AsyncGenerator<Step> {
  let book = "";
  let existing: AsyncGenerator<Written, undefined> | undefined;
  const nextRecord = async () => (await existing?.next())?.value;
  let entries = 0;
  for await (const step of stepsOf(books)) {
    if (step.book !== book) {
      if ((await nextRecord()) !== undefined) throw otherRecords(book);
      book = step.book;
      existing = writtenTo(send, book);
    }
    const record = await nextRecord();
    const { line, recorded, by, verified, expires } = step;
    if (record === undefined) yield step;
    else if (
      !isDeepStrictEqual(
        { ...record, book, line, recorded, by, verified, expires },
        { ...step, expires },
      )
    )
      throw otherRecords(book);
    if (step.type !== "entry" || entries === books.entries) continue;
    entries += 1;
    meter.add(1, entries, books.entries);
  }
  if ((await nextRecord()) !== undefined) throw otherRecords(book);
}

/** After a request has failed, a later one would leave a hole that `--resume` cannot fill. */
function untilFailure(send: SendRequest): SendRequest {
  let failure: unknown;
  const guarded: SendRequest = async (request) => {
    if (failure !== undefined) throw failure;
    return send(request).catch((error) => {
      failure = error;
      throw error;
    });
  };
  return Object.assign(guarded, { lastReply: send.lastReply });
}

async function isHeld(channel: Channel, key: string): Promise<boolean> {
  return (await findEntry(channel, keyOf("the key", key)))?.state === "held";
}

/** Returns why the entry is not booked as listed, or null. */
async function writeEntry(
  channel: Channel,
  step: Step & { type: "entry" },
): Promise<string | null> {
  try {
    const { lines } = await post(channel, step.key, step.entry, undefined, step.lines);
    if (step.entry.lines !== undefined || isDeepStrictEqual(lines, step.lines)) return null;
    return "it is booked, but with other amounts, because the entry that it follows differs";
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    // A hold from before a restore expires by itself, and a deleted one needs no release.
    return step.expires === undefined || (await isHeld(channel, step.expires))
      ? error.message
      : null;
  }
}

export class Writer {
  private readonly send: SendRequest;
  /** Entries or settings of one poster, or a single other step. */
  private run: Step[] = [];
  private size = 0;
  private channel: Channel | null = null;
  private by = "";

  /** @param errorFor - Gets the steps of a run that failed, in order, with their reasons. */
  constructor(
    send: SendRequest,
    private readonly errorFor: (faults: ReadonlyMap<Step, string>) => Error,
  ) {
    this.send = untilFailure(send);
  }

  async add(step: Step): Promise<void> {
    const [first = step] = this.run;
    const isAlike = step.type === first.type && step.book === first.book && step.by === first.by;
    if (!isAlike || step.type === "chart" || step.type === "lock" || this.size >= runSizeMax)
      await this.flush();
    this.run.push(step);
    this.size += 1 + (step.type === "entry" ? step.lines.length : 0);
  }

  async flush(): Promise<void> {
    const { run } = this;
    if (run.length === 0) return;
    this.run = [];
    this.size = 0;
    const channel = await this.channelFor(run[0]!);
    const versions = new Map<string, number>();
    await Promise.all(
      run.map(async (step) => {
        if (step.type === "settings")
          versions.set(step.account, (await readSettings(channel, step.account)).version);
      }),
    );
    const reasons = await Promise.all(run.map((step) => this.write(channel, step, versions)));
    const faults = new Map(
      reasons.flatMap((reason, at) => (reason === null ? [] : [[run[at]!, reason] as const])),
    );
    if (faults.size > 0) throw this.errorFor(faults);
    if (run[0]!.type === "chart") await channel.readChart();
  }

  /** It has the newest chart. */
  private async channelFor(step: Step): Promise<Channel> {
    const { book, by, type } = step;
    const before = this.channel?.book === book ? this.channel : null;
    if (before !== null && this.by === by) return before;
    const channel = new Channel(this.send, book, by);
    channel.chart = before?.chart ?? (await channel.findChart());
    if (channel.chart === null && type !== "chart")
      throw this.errorFor(new Map([[step, `there is no book ${book}`]]));
    this.channel = channel;
    this.by = by;
    return channel;
  }

  private async write(
    channel: Channel,
    step: Step,
    versions: Map<string, number>,
  ): Promise<string | null> {
    if (step.type === "entry") return writeEntry(channel, step);
    const version =
      step.type === "settings" ? versions.get(step.account)! : (channel.chart?.version ?? 0);
    if (step.type === "settings") versions.set(step.account, version + 1);
    // Not `define` or `update`, which merge, and skip what changes nothing.
    const status = await sendChange(channel, ItemKind[step.type], (writer) => {
      if (step.type === "lock") writeLock(writer, dayOf("through", step.through), true);
      else if (step.type === "chart") writeChart(writer, version, chartJson(step.chart));
      else writeSettings(writer, version, step.account, JSON.stringify(step.settings));
    });
    return status === BookStatus.ok ? null : `${statusName(BookStatus, status)}`;
  }
}

/** @throws {UserError | RequestError} */
export async function writeBooks(
  send: SendRequest,
  books: CheckedBooks,
  bar?: ProgressBar,
): Promise<void> {
  const writer = new Writer(send, (faults) => {
    const [{ line }, reason] = [...faults][0]!;
    return errorAt(
      { path: books.path, unit: "line" },
      line,
      null,
      `this record was refused (${reason}), so the import is incomplete; remove the cause, and import into a new cluster.`,
    );
  });
  for await (const step of missingSteps(send, books, new Meter(bar, "entries")))
    await writer.add(step);
  await writer.flush();
  for await (const { book } of missingSteps(send, books, new Meter(bar, "verifying")))
    throw otherRecords(book);
}
