/**
 * No file is a dead end. A user who knows what the file means, and only follows the refusals, gets its payments: each
 * refusal names a new option that is true of the file, or a row to delete.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { UserError } from "../../src/core/user-error.ts";
import { JournalFile } from "../../src/tools/journal-import/journal-file.ts";
import { readJournal } from "../../src/tools/journal-import/read-journal.ts";
import { postingsOf } from "../../src/tools/journal-import/voucher.ts";
import { dateOf } from "../../src/tools/reconcile/items.ts";
import { readStatement, type StatementRules } from "../../src/tools/reconcile/read-statement.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";

afterAll(cleanUp);
const path = join(temporaryFolder(), "file.csv");
const chart = { zone: "UTC", currencies: { EUR: 2 }, accounts: {} };

interface Sample {
  readonly lines: string[];
  /** Such as `2025-03-14 -2050`. */
  readonly payments: string[];
  /** Every option that is true of the file. */
  readonly truths: string[];
}

const note = "99 problems";
const languages = "en de fr es it pl hr cs fi hu id lt uk ja".split(" ");

function dateWriter(random: Prng, truths: string[]): (day: Date) => string {
  const pick = <Value>(...values: Value[]): Value => values[random.below(values.length)]!;
  const [tag, order] = [pick(...languages), pick("dmy", "mdy", "ymd")];
  const named = (style: Intl.DateTimeFormatOptions) =>
    new Intl.DateTimeFormat(tag, { ...style, timeZone: "UTC" }).format;
  const numeric = (yearDigits: number) => (day: Date) => {
    const [y, m, d] = day.toISOString().slice(0, 10).split("-");
    const parts: Record<string, string> = { y: y!.slice(4 - yearDigits), m: m!, d: d! };
    return [...order].flatMap((part) => parts[part] || []).join("/");
  };
  const weekday = named({ weekday: "short" });
  const [write, ...options] = pick<[(day: Date) => string, ...string[]]>(
    [named({ dateStyle: pick("full", "long") }), `--date-language=${tag}`],
    [named({ month: "long", day: "numeric" }), `--date-language=${tag}`, "--date-order=mdy"],
    [numeric(pick(0, 2, 4)), `--date-order=${order}`],
    [
      (day) => `${weekday(day)} ${day.getUTCDate()}/${day.getUTCMonth() + 1}`,
      `--date-language=${tag}`,
      "--date-order=dmy",
    ],
  );
  truths.push(...options);
  // Without its year, such a date has the month first.
  if (options[0] === "--date-order=ymd" && write(new Date(0)).length === 5)
    truths.push("--date-order=mdy");
  return write;
}

function sampleOf(random: Prng, isJournal: boolean): Sample {
  const pick = <Value>(...values: Value[]): Value => values[random.below(values.length)]!;
  const truths: string[] = [];
  const dateText = dateWriter(random, truths);
  const [mark, group, name] = pick([".", ",", "point"], [",", ".", "comma"]);
  const [before, after] = pick(
    ["", ""],
    ["€", ""],
    ["", "元"],
    ["R.", ""],
    ["", " evra"],
    ["Ev.", ""],
  );
  const [debit, credit] = pick(["DR", "CR"], ["Out", "In"], ["Keluar", "Masuk"]);
  const sides = pick("sign", "column", "word", "sign and word");
  const unit = (before + after).trim();
  truths.push(`--decimal-mark=${name}`, `--words=debit=${debit}`, `--words=credit=${credit}`);
  truths.push(`--words=EUR=${unit.replace(/(?<=R)\./, "")}`, `--words=EUR=${unit}`);
  const amountText = (units: number): string => {
    const whole = String(Math.trunc(Math.abs(units) / 100)).replace(/\B(?=\d{3}$)/, group!);
    const cents = units % 100 === 0 ? "" : mark + String(Math.abs(units % 100)).padStart(2, "0");
    // A bank credits what raises the account.
    const word = units > 0 === isJournal ? debit : credit;
    const text = `${units < 0 && sides.startsWith("sign") ? "-" : ""}${before}${whole}${cents}${after}`;
    return sides === "column"
      ? `${text};${word}`
      : sides.endsWith("word")
        ? `${text} ${word}`
        : text;
  };
  const lines = [
    `Date;${isJournal ? "Account" : "Memo"};Amount${sides === "column" ? ";D/C" : ""}`,
  ];
  if (sides === "column") truths.push("--columns=side=#4");
  const payments: string[] = [];
  const day = new Date(Date.UTC(2025, 0, random.range(1, 365)));
  truths.push(`--year=${day.toISOString().slice(0, 7)}`);
  for (let left = random.range(1, 4); left > 0; left -= 1) {
    const units = pick(1, -1) * pick(random.range(1, 99_999), 10_000 * random.range(1, 99));
    payments.push(`${day.toISOString().slice(0, 10)} ${units}`);
    lines.push(`${dateText(day)};bank;${amountText(units)}`);
    if (isJournal) lines.push(`${dateText(day)};sales;${amountText(-units)}`);
    day.setUTCDate(day.getUTCDate() + random.range(1, 20));
  }
  if (random.chance(0.2)) lines.push(`${note};bank;${amountText(700)}`);
  return { lines, payments, truths };
}

function rulesOf(options: readonly string[]): StatementRules {
  const all = (name: string): string[] =>
    options.flatMap((option) =>
      option.startsWith(`--${name}=`) ? option.slice(name.length + 3) : [],
    );
  return {
    words: all("words"),
    columns: all("columns"),
    year: all("year").at(-1),
    dateLanguage: all("date-language").at(-1),
    dateOrder: all("date-order").at(-1) as StatementRules["dateOrder"],
    decimalMark: all("decimal-mark").at(-1) as StatementRules["decimalMark"],
  };
}

async function statementPayments(rules: StatementRules): Promise<string[]> {
  const { rows } = await readStatement(path, { chart, sign: 1n, usual: "EUR" }, rules);
  return rows.map(({ day, units }) => `${dateOf(day)} ${units}`);
}

async function journalPayments(rules: StatementRules): Promise<string[]> {
  const file = await JournalFile.open(path, rules);
  const { problems, vouchers } = await readJournal(file, chart, rules, () => {});
  if (problems[0]) throw new UserError(`line ${problems[0].line}: ${problems[0].message}`);
  return vouchers.map((voucher) => `${voucher.date} ${postingsOf(voucher)[0]!.units}`);
}

/** The user fills in placeholders and years, and trusts a language that the refusal names in place of their own. */
function optionFor(refusal: string, { truths }: Sample, given: string[]): string | undefined {
  const named = (refusal.match(/--[a-z-]+=[^\s,;]+/g) ?? []).map((option) =>
    option.replace(/'/g, "").replace(/(?<!=(?:R|Ev))\.$/, ""),
  );
  if (refusal.includes("another language")) named.push("--date-language=CODE");
  const fits = (truth: string, option: string): boolean => {
    const pattern = option
      .replace(/\./g, "\\.")
      .replace(/^--year=.*/, "--year=.*")
      .replace(/MEANING=WORD|CODE|NAME/, ".+")
      // Such a refusal says that the word may also be a side.
      .replace(/^--words=(?:EUR|\.\+)=/, "--words=\\w+=");
    return new RegExp(`^${pattern}$`).test(truth);
  };
  const open = truths.filter((truth) => !given.includes(truth) && !truth.endsWith("="));
  return (
    open.find((truth) => named.some((option) => fits(truth, option))) ??
    named.find((option) => /^--date-language=[a-z]/.test(option) && !given.includes(option))
  );
}

test.each([
  ["statement", statementPayments],
  ["journal", journalPayments],
] as const)("the advice for a %s leads to its payments", sweep, async (kind, read) => {
  for (let seed = 1; seed <= sized(12, 500); seed += 1) {
    const sample = sampleOf(new Prng(seed), kind === "journal");
    const { lines } = sample;
    const given: string[] = [];
    let result: string[] | string;
    for (;;) {
      writeFileSync(path, lines.join("\n"));
      result = await read(rulesOf(given)).catch((error) => {
        if (error instanceof UserError) return error.message;
        throw error;
      });
      if (typeof result !== "string") break;
      const at = Number(/line (\d+)/.exec(result)?.[1]) - 1;
      if (/delete the row/.test(result) && lines[at]?.startsWith(note)) lines.splice(at, 1);
      else {
        const option = given.length < 10 && optionFor(result, sample, given);
        if (!option) break;
        given.push(option);
      }
    }
    expect(result, `seed ${seed}: ${lines.join(" / ")} ${given.join(" ")}`).toEqual(
      sample.payments,
    );
  }
});
