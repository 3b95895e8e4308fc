/** Compares a voucher with an entry, whatever the order and the pairing of their lines. */

import { currencyOf, figureOf, unitsOf } from "../../formats/sheets/sheets.ts";
import { shown } from "../../formats/tables/table.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Day, Line } from "../../protocol/books/values.ts";
import { type ImportedEntry, isNumber, labelOf } from "./voucher.ts";

export interface Facts {
  readonly date: Day;
  readonly memo: string;
  /** The debited accounts and then the credited ones, each by name. */
  readonly accounts: string;
  /** In the order of `accounts`. */
  readonly amounts: string;
  /** The amounts without their order, currency and final zeros. */
  readonly figures: string;
  /** See `labelOf`. */
  readonly label: string;
  /** The label, if it is a voucher's number. */
  readonly number: string;
  /** What stands in the place of a number, such as "ACH". It may group the rows of several parties. */
  readonly word: string;
  readonly party: string;
}

function sideOf(
  lines: readonly Line[],
  side: "debit" | "credit",
): { name: string; amount: string }[] {
  const sums = new Map<string, { name: string; amount: string }>();
  for (const { [side]: name, amount } of lines) {
    if (unitsOf(amount) === 0n) continue;
    const unit = {
      code: currencyOf(amount),
      decimals: figureOf(amount).split(".")[1]?.length ?? 0,
    };
    const id = `${name}\n${unit.code}`;
    const before = sums.get(id)?.amount;
    sums.set(id, {
      name,
      amount: before ? moneyText(unitsOf(before) + unitsOf(amount), unit) : amount,
    });
  }
  return [...sums.keys()].sort().map((id) => sums.get(id)!);
}

export function factsOf({ date, memo = "", tags = {}, lines }: ImportedEntry): Facts {
  const sides = [sideOf(lines, "debit"), sideOf(lines, "credit")];
  const list = (field: "name" | "amount"): string =>
    sides.map((side) => side.map((sum) => sum[field]).join(", ")).join(" / ");
  const figures = sides
    .flat()
    .map(({ amount }) => figureOf(amount).replace(/\.0*$|(\.\d*?)0+$/, "$1"));
  const { voucher = "", party = "" } = tags;
  const label = labelOf(tags);
  return {
    date,
    memo,
    accounts: list("name"),
    amounts: list("amount"),
    figures: figures.sort().join(),
    label,
    number: isNumber(voucher) ? label : "",
    word: isNumber(voucher) ? "" : voucher,
    party,
  };
}

const wording = {
  date: "date",
  accounts: "accounts",
  amounts: "amounts",
  memo: "memo",
  label: "number or party",
};
type Named = keyof typeof wording;

/** Such as `the date '2026-01-05' instead of '2026-01-06'`, or "". */
export function differences(
  booked: Facts,
  written: Facts,
  fields = Object.keys(wording) as Named[],
): string {
  const text = (value: string): string => shown(value.replace(/\t+/g, " ").trim());
  return fields
    .filter((field) => booked[field] !== written[field])
    .map(
      (field) => `the ${wording[field]} ${text(booked[field])} instead of ${text(written[field])}`,
    )
    .join(", and ");
}
