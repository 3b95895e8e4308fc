/**
 * `pacioli books post`, `reverse` and `settle`.
 *
 * Invariant: the key and the entry follow from the command line, never from the clock or a balance. So a repeated
 * command books nothing more, even on another day. A dry run gives the ledger the same entry to judge.
 */
import { channelOf, writesOver } from "../../books/book.ts";
import {
  type Entry,
  type NewEntry,
  type NewLine,
  type Posted,
  Refused,
} from "../../books/index.ts";
import { currencyOf } from "../../formats/sheets/sheets.ts";
import { jsonLine, oneLine } from "../../formats/sheets/text-forms.ts";
import { formatTable } from "../../formats/terminal/output.ts";
import { isObject } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { CommandError } from "../command-error.ts";
import { userPath } from "../paths.ts";
import { readJson } from "./json-file.ts";
import { type BookRun, dayOption, tagsOf } from "./option-values.ts";

export async function postEntry(
  run: BookRun,
  key: string,
  file: string | undefined,
): Promise<void> {
  const entry = entryOf(run);
  if (file === undefined) {
    if (entry.lines === undefined)
      throw new CommandError("books post needs --debit, --credit and --amount, or a JSON file.");
    await post(run, key, entry);
    return;
  }
  const advice = 'write one object with "lines"';
  const written = await readJson(userPath(file), run.values.encoding, "an entry", advice);
  if (!isObject(written)) throw new CommandError(`'${file}' is no entry; ${advice}.`);
  const twice = Object.keys(entry).find((field) => Object.hasOwn(written, field));
  if (twice !== undefined)
    throw new CommandError(`both '${file}' and an option give the ${twice}; leave one out.`);
  await post(run, key, { ...written, ...entry });
}

export async function reverseEntry(run: BookRun, original: string): Promise<void> {
  const entry = { ...entryOf(run), reverses: original };
  const key = keyOf(run, entry.lines === undefined ? `reversal:${original}` : null);
  const earlier = entry.date === undefined ? await run.books.entry(original) : undefined;
  if (earlier !== undefined && earlier.date > (run.chart.lockedThrough ?? "")) {
    const today = (await preview(run, key, entry))?.date;
    if (today !== undefined && earlier.date.slice(0, 7) < today.slice(0, 7)) {
      throw new CommandError(
        `the original is in an earlier month that is still open; give --date=${earlier.date} to correct that month, or --date=${today} to keep its figures.`,
      );
    }
  }
  const { date, replayed } = await post(run, key, entry);
  if (!replayed && earlier !== undefined && earlier.date.slice(0, 7) !== date.slice(0, 7)) {
    run.terminal.error(
      `pacioli: the original is dated ${earlier.date}; without --date, its month keeps its figures.\n`,
    );
  }
}

export async function settleHold(run: BookRun, hold: string): Promise<void> {
  const { action } = run.values;
  if (action === undefined)
    throw new CommandError(
      "books settle needs --action, such as --action=capture or --action=release.",
    );
  const entry: NewEntry = { ...entryOf(run), settles: hold };
  const ends = action === "capture" || action === "release";
  if (action === "release" && entry.lines !== undefined)
    throw new CommandError(
      "--action=release frees the whole hold; for less, use --action=release-part.",
    );
  if (!ends && entry.lines === undefined)
    throw new CommandError(`--action=${action} needs --debit, --credit and --amount.`);
  // The command has always ended a hold without `action`. With it, a repeat would not match the stored entry.
  if (action === "release") entry.lines = [];
  else if (!ends) entry.action = action;
  await post(run, keyOf(run, ends ? `settlement:${hold}` : null), entry);
}

/** @param derived - Only for what can happen once. Two equal parts would look like a repeated command. */
function keyOf({ values }: BookRun, derived: string | null): string {
  if (values.key !== undefined) return values.key;
  if (derived === null)
    throw new CommandError("there can be several parts, so give this one a --key of its own.");
  if (Buffer.byteLength(derived) > bookLimits.keyBytes)
    throw new CommandError("the key is too long to derive another from it; give --key.");
  return derived;
}

/** Has only the fields that were given. */
function entryOf(run: BookRun): NewEntry {
  const { memo, tag } = run.values;
  const [lines, date] = [linesOf(run), dayOption(run, "date")];
  return {
    ...(lines.length > 0 && { lines }),
    ...(date !== undefined && { date }),
    ...(memo !== undefined && { memo }),
    ...(tag.length > 0 && { tags: tagsOf(tag) }),
  };
}

function linesOf(run: BookRun): NewLine[] {
  const { debit, credit, amount, currency } = run.values;
  if (amount.length + debit.length + credit.length === 0) {
    if (currency === undefined) return [];
    throw new CommandError("--currency is that of --amount; give a line, or leave it out.");
  }
  if (
    amount.length === 0 ||
    [debit, credit].some(({ length }) => length !== 1 && length !== amount.length)
  ) {
    throw new CommandError(
      "each line needs --debit, --credit and --amount; an account that all lines share may be given once.",
    );
  }
  return amount.map((written, at) => ({
    debit: debit[at] ?? debit[0]!,
    credit: credit[at] ?? credit[0]!,
    amount: moneyOf(run, written),
  }));
}

function moneyOf({ chart, values }: BookRun, written: string): string {
  const [, figure, code = values.currency] =
    /^(\d+(?:\.\d+)?)(?: ?([A-Za-z]\S*))?$/.exec(written) ?? [];
  if (figure === undefined) {
    throw new CommandError(
      `--amount must be like 1234.50 or '1234.50 USD', without a sign or thousands separators, not '${written}'.`,
    );
  }
  const codes = Object.keys(chart.currencies);
  if (code === undefined && codes.length !== 1)
    throw new CommandError(`the currency of ${figure} is unclear; give --currency.`);
  return `${figure} ${code ?? codes[0]}`;
}

/** A script writes `null` into a file for what it did not find. */
const strictly = (books: BookRun["books"]) => writesOver(channelOf(books), "strict");

/** What would be booked now: nothing for a repeat, or for a refusal, which `post` reports. */
async function preview(
  { books }: BookRun,
  key: string,
  entry: NewEntry,
): Promise<Posted | undefined> {
  try {
    const posted = await strictly(books).post(key, entry, { dryRun: true });
    return posted.replayed ? undefined : posted;
  } catch (error) {
    if (error instanceof Refused) return undefined;
    throw error;
  }
}

/** A pattern of the chart allows a mistyped name too, so each first use is shown. */
async function newAccountsOf(
  run: BookRun,
  key: string,
  entry: NewEntry,
): Promise<{ name: string; currency: string }[]> {
  const used = new Map<string, { name: string; currency: string }>();
  for (const { debit, credit, amount } of (await preview(run, key, entry))?.lines ?? []) {
    const currency = currencyOf(amount);
    for (const name of [debit, credit]) used.set(`${currency} ${name}`, { name, currency });
  }
  const accounts = [...used.values()];
  const found = await Promise.all(
    accounts.map(({ name, currency }) => run.books.locate(name, currency)),
  );
  return accounts.filter((_, at) => found[at] === undefined);
}

async function post(run: BookRun, key: string, entry: NewEntry): Promise<Posted> {
  const { books, values, terminal } = run;
  const dryRun = values["dry-run"];
  const newAccounts = await newAccountsOf(run, key, entry);
  const posted = await strictly(books)
    .post(key, entry, { dryRun })
    .catch((error: unknown) => {
      if (error instanceof Refused && error.code === "period_locked")
        error.message += "; give a later --date, or reopen them with 'pacioli books lock --reopen'";
      // The standard output stays empty, so that no script takes this entry for its own.
      if (error instanceof Refused && error.stored !== undefined)
        terminal.error(
          values.json ? `${jsonLine(error)}\n` : entryText(error.stored, "booked earlier:"),
        );
      throw error;
    });
  const notes = newAccounts.map(
    ({ name, currency }) => `new account in ${currency}: ${oneLine(name)}\n`,
  );
  terminal.out(
    values.json
      ? `${jsonLine({ ...posted, dryRun, newAccounts })}\n`
      : postedText(posted, dryRun) + notes.join(""),
  );
  return posted;
}

function postedText(posted: Posted, dryRun: boolean): string {
  if (posted.replayed) return entryText(posted, "changed nothing; booked earlier:");
  return entryText(posted, dryRun ? "would book" : "booked");
}

function entryText({ key, date, lines, state }: Entry, verb: string): string {
  const rows = lines.map(({ debit, credit, amount }) => [debit, credit, amount].map(oneLine));
  const table =
    rows.length === 0 ? "" : formatTable(["debit", "credit", "amount"], rows, [false, false, true]);
  const what = `${oneLine(key)}, dated ${date}${state === "posted" ? "" : ` (${state})`}`;
  return `${table}${verb} ${what}\n`;
}
