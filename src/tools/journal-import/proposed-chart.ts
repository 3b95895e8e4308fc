/**
 * Proposes the currencies and accounts that a book lacks for a journal. Types and decimals can never be changed, so they
 * are filled in only where the file or ISO 4217 states them. Elsewhere they are "?", which `define` refuses.
 */
import { AmountReader, ifReadable, type ValueRules } from "../../formats/columns/journal-values.ts";
import type { AccountType } from "../../protocol/books/account-types.ts";
import { type Chart, isZoneAbbreviation } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { usualDecimals } from "../../protocol/books/iso-4217.ts";
import { Rules } from "../../protocol/books/rules.ts";
import type { JournalFile } from "./journal-file.ts";
import type { FileAccount } from "./posting.ts";

export interface ProposedChart extends Pick<Chart, "zone"> {
  currencies: Record<string, number | "?">;
  accounts: Record<string, { type: AccountType | "?"; title?: string }>;
}

const typeWords: [AccountType, RegExp][] = [
  ["asset", /^(?:other )?(?:current |fixed )?assets?$/i],
  ["liability", /^(?:other )?(?:current |long.term )?(?:liability|liabilities|debts?)$/i],
  ["equity", /^equity$/i],
  ["income", /^(?:other )?(?:incomes?|revenues?)$/i],
  ["expense", /^(?:other )?(?:expenses?|costs?|cost of goods sold)$/i],
];

const typeOf = (word: string): AccountType | undefined =>
  typeWords.find(([, words]) => words.test(word))?.[0];

/** This machine's zone. With `TZ=BST`, Node.js would report Dhaka. */
export function proposeZone(): string {
  const zone = new Intl.DateTimeFormat().resolvedOptions().timeZone ?? "UTC";
  return [zone, process.env["TZ"] ?? ""].some(isZoneAbbreviation) ? "?" : zone;
}

/**
 * The book's currencies and the file's. A new one has its usual decimals, or more if the file needs them.
 * `open` has those without usual decimals. Theirs only suffice to read this file.
 */
export async function proposeCurrencies(
  file: JournalFile,
  known: Chart["currencies"],
  rules: ValueRules,
): Promise<{ currencies: Chart["currencies"]; open: string[] }> {
  const decimals = new Map(Object.entries(known));
  const stated = new Set(decimals.keys());
  const widen = (code: string, fraction: string): void => {
    if (Object.hasOwn(known, code)) return;
    const usual = usualDecimals(code, fraction.length);
    if (usual !== undefined) stated.add(code);
    const needed = Math.max(
      decimals.get(code) ?? 0,
      usual ?? 0,
      fraction.replace(/0+$/, "").length,
    );
    decimals.set(code, Math.min(needed, bookLimits.decimals));
  };
  if (rules.currency !== undefined) widen(rules.currency, "");
  const own = new AmountReader(
    { currencies: Object.fromEntries(decimals) },
    { ...rules, positive: "debit" },
  );
  const all = Object.fromEntries(Intl.supportedValuesOf("currency").map((code) => [code, 0]));
  const world = new AmountReader({ currencies: all }, {});
  const codes = new Map<string, string | undefined>();
  const codeOf = (unit: string): string | undefined =>
    ifReadable(() => own.codeOf(unit, "")) ??
    ifReadable(() => world.codeOf(unit, "")) ??
    /^[A-Za-z][\w.-]{0,23}$/.exec(unit)?.[0];
  const note = (amount: string, currency: string): void => {
    const digits = ifReadable(() => own.digitsOf(amount, currency));
    if (digits === undefined || codes.size > bookLimits.currencies) return;
    const unit = currency || digits.unit;
    if (!codes.has(unit)) codes.set(unit, codeOf(unit));
    const code = codes.get(unit);
    if (code !== undefined) widen(code, digits.fraction);
  };
  await file.read((row) => file.eachAmount(row, own.observe.bind(own)));
  await file.read((row) => file.eachAmount(row, note));
  const open = [...decimals.keys()].filter((code) => !stated.has(code));
  return { currencies: Object.fromEntries(decimals), open };
}

export function proposeChart(
  chart: Chart,
  open: readonly string[],
  accounts: readonly FileAccount[],
): ProposedChart {
  const rules = new Rules(chart);
  const proposed = new Map<string, ProposedChart["accounts"][string]>();
  for (const account of accounts) {
    const { name, title } = account;
    const parts = name.split(":");
    // A rule of its own would take the account away from the limits of its pattern.
    if (rules.of(name) !== null) continue;
    const ofBranch = typeOf(parts[0]!);
    const type = typeOf(account.type) ?? ofBranch ?? "?";
    if (title !== "" && title !== parts.at(-1)) proposed.set(name, { type, title });
    else proposed.set(parts.length > 1 && type === ofBranch ? `${parts[0]}:*` : name, { type });
  }
  const currencies: ProposedChart["currencies"] = { ...chart.currencies };
  for (const code of open) currencies[code] = "?";
  return { zone: chart.zone, currencies, accounts: Object.fromEntries(proposed) };
}
