/**
 * `pacioli books lock` and `update`. Both set a state, so repeating them changes nothing more. What the command line
 * does not name keeps its value, also within an account's tags and limits, and even if another caller has just set it.
 */
import { channelOf } from "../../books/book.ts";
import { mergedOwnLimit, mergedOwnShared } from "../../books/charts/merge-limits.ts";
import type { Limit, LimitPart, NamedAccount, Settings } from "../../books/index.ts";
import { namedAccount } from "../../books/reads/named-account.ts";
import { updateWith } from "../../books/writes/change.ts";
import { formatLevel, levelLatest } from "../../core/format-level.ts";
import { jsonLine, oneLine } from "../../formats/sheets/text-forms.ts";
import { binds, branchFields } from "../../protocol/books/branch-settings.ts";
import { limitPattern } from "../../protocol/books/chart.ts";
import { CommandError } from "../command-error.ts";
import { type BookRun, dayOption, tagsOf } from "./option-values.ts";

export async function lockPeriod(run: BookRun): Promise<void> {
  const { books, chart, values, terminal } = run;
  const { reopen, "dry-run": dryRun } = values;
  const through = dayOption(run, "through");
  if (through === undefined)
    throw new CommandError("books lock needs the last day to lock, such as --through=2026-03-31.");
  const before = chart.lockedThrough ?? null;
  const isLater = before === null || through > before;
  if (reopen && isLater)
    throw new CommandError(
      `${through} is not locked, so --reopen would lock more; give an earlier day, or leave it out.`,
    );
  await books.lock({ through, reopen }, { dryRun });
  const lockedThrough = isLater || reopen ? through : before;
  if (values.json) return terminal.out(`${jsonLine({ before, lockedThrough, dryRun })}\n`);
  const book = `the book ${values.book}`;
  if (lockedThrough === before) {
    const advice = through === before ? "" : ", and only --reopen moves that back";
    terminal.out(`changed nothing; ${book} is locked through ${before}${advice}\n`);
  } else if (reopen) {
    terminal.out(`${dryRun ? "would reopen" : "reopened"} ${book} after ${through}\n`);
  } else {
    terminal.out(`${dryRun ? "would lock" : "locked"} ${book} through ${through}\n`);
  }
}

export async function updateAccount(run: BookRun, account: string): Promise<void> {
  const { books, values, terminal } = run;
  const dryRun = values["dry-run"];
  let settings = settingsOf(run, {});
  const fields = Object.keys(settings) as (keyof Settings)[];
  if (fields.length === 0)
    throw new CommandError("books update needs a setting, such as --title, --min or --frozen=on.");
  // Undefined for a group without settings.
  let before: NamedAccount | undefined;
  let after: NamedAccount | undefined;
  let hasBelow = false;
  const channel = channelOf(books);
  await updateWith(
    channel,
    account,
    (name, own, rules) => {
      settings = settingsOf({ ...run, chart: rules.chart }, own);
      hasBelow = rules.hasBelow(name);
      before = namedAccount(name, own, rules) ?? undefined;
      const shared = { ...own.shared, ...settings.shared };
      after =
        namedAccount(name, { ...own, ...settings, ...(settings.shared && { shared }) }, rules) ??
        undefined;
      const version = values["if-version"];
      return { ...settings, version, ...(values.exact && { exact: true }) };
    },
    { dryRun },
  );
  const level = formatLevel(channel.send.levelSeen?.() ?? 0);
  const isNarrow = level?.coversBranches === false && !values.exact && hasBelow;
  const missed = isNarrow ? branchFields.filter((field) => binds(settings, field)) : [];
  if (values.json) {
    const missBelow = missed.length > 0 ? missed : undefined;
    return terminal.out(`${jsonLine({ account, before, settings, missBelow, dryRun })}\n`);
  }
  for (const side of Object.keys(settings.shared ?? {}) as ("min" | "max")[]) {
    const [from, to] = [before, after].map(
      (each) => JSON.stringify(each?.shared?.[side]) ?? "none",
    );
    terminal.out(`${oneLine(`shared.${side}: ${from} -> ${to}`)}\n`);
  }
  for (const field of fields.filter((each) => each !== "shared")) {
    const from = before === undefined ? "" : `${JSON.stringify(before[field]) ?? "none"} -> `;
    const unset = field === "title" ? "none" : "as in the chart";
    const to = settings[field] === null ? unset : JSON.stringify((after ?? settings)[field]);
    terminal.out(`${oneLine(`${field}: ${from}${to}`)}\n`);
  }
  const alone =
    missed.length === 0
      ? ""
      : ` alone: at format level ${level?.number}, ${missed.join(" and ")} cannot cover the accounts below it; ` +
        `start the ledger with --level-max=${levelLatest.number}, and repeat the command`;
  terminal.out(`${dryRun ? "would update" : "updated"} ${oneLine(account)}${alone}\n`);
}

/** @param own - The account's settings so far, without the limits of the chart. */
function settingsOf(run: BookRun, own: Settings): Settings {
  const { title, frozen, "frozen-below": frozenBelow, tag, unset } = run.values;
  const tags = tagsOf(tag.map((each) => each.normalize()));
  const settings: Settings = {
    ...(title !== undefined && { title }),
    ...(tag.length > 0 && { tags: { ...own.tags, ...tags } }),
    ...(frozen !== undefined && { frozen: frozen === "on" }),
    ...(frozenBelow !== undefined && { frozenBelow: frozenBelow === "on" }),
  };
  for (const side of ["min", "max"] as const) {
    if (run.values[side].length > 0) settings[side] = limitOf(run, side, own[side]);
    if (run.values[`shared-${side}`].length > 0)
      settings.shared = {
        ...settings.shared,
        [side]: sharedLimitOf(run, side, own.shared?.[side]),
      };
  }
  for (const field of new Set(unset)) {
    const name = field.slice("tag:".length).normalize();
    if ((field === "title" || field === "min" || field === "max") && !(field in settings)) {
      settings[field] = null;
    } else if (
      (field === "shared-min" || field === "shared-max") &&
      run.values[field].length === 0
    ) {
      settings.shared = { ...settings.shared, [field.slice("shared-".length)]: null };
    } else if (field.startsWith("tag:") && !Object.hasOwn(tags, name)) {
      settings.tags ??= { ...own.tags };
      delete settings.tags[name];
    } else {
      throw new CommandError(
        `--unset must be title, min, max, shared-min, shared-max or tag:NAME, and nothing that another option sets, not '${field}'.`,
      );
    }
  }
  return settings;
}

/** One number for all currencies, or one for each that the option names. */
function limitGiven(
  { values }: BookRun,
  option: "min" | "max" | "shared-min" | "shared-max",
): string | Map<string, string> {
  const written = values[option];
  if (written.length === 1 && limitPattern.test(written[0]!)) return written[0]!;
  const limits = new Map<string, string>();
  for (const limit of written) {
    const [figure, code, stray] = limit.split(" ");
    if (!limitPattern.test(figure!) || !code || stray !== undefined || limits.has(code)) {
      throw new CommandError(
        `--${option} must be one number for all currencies, or like '-20.00 USD' once for each, not '${limit}'.`,
      );
    }
    limits.set(code, figure!);
  }
  return limits;
}

/** It is merged here too, so that the command can show the result. */
function sharedLimitOf(
  run: BookRun,
  side: "min" | "max",
  before: LimitPart | undefined,
): LimitPart {
  const limits = limitGiven(run, `shared-${side}`);
  const given = typeof limits === "string" ? limits : Object.fromEntries(limits);
  return mergedOwnShared(side, before, given, run.chart.currencies)!;
}

/** It is merged here too, so that the command can show the result. */
function limitOf(run: BookRun, side: "min" | "max", before: Limit | undefined): Limit {
  const limits = limitGiven(run, side);
  if (typeof limits === "string") return limits;
  const given = Object.fromEntries(limits);
  const merged = mergedOwnLimit(side, before, given, run.chart.currencies);
  // A currency that the chart lacks stays, so that the library names it.
  return typeof merged === "string" ? given : { ...merged, ...given };
}
