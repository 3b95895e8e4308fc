// @module-tag quick
/** The reference is complete: every field, flag and status is explained, with its number where it has one. */
import { expect, test } from "vitest";
import {
  AccountFilterFlags,
  AccountFlags,
  CreateAccountStatus,
  CreateTransferStatus,
  QueryFilterFlags,
  TransferFlags,
} from "../../src/client/records.ts";
import { forms } from "../../src/tools/shell/forms.ts";
import { pagesIn } from "./pages.ts";

const page = pagesIn("docs/reference/records.md")[0]!.prose;

/** The text of one of the page's main sections. */
const proseOf = (title: string): string => page.split(`\n## ${title}\n`)[1]!.split("\n## ")[0]!;

/** The names that have a table row of their own, each with its text. */
function explanationsIn(title: string): Map<string, string> {
  const rows = proseOf(title).matchAll(/^\| `(\w+)` \| ([^|\n]+) \|$/gm);
  return new Map([...rows].map(([, name, text]) => [name!, text!]));
}

/** Names of an enum with their numbers, without those for nothing. */
const numbersOf = (values: Readonly<Record<string, string | number>>): [string, number][] =>
  Object.entries(values).filter(
    (entry): entry is [string, number] => typeof entry[1] === "number" && entry[1] !== 0,
  );

const balances = ["debits_pending", "debits_posted", "credits_pending", "credits_posted"];

test.each([
  ["Account", [...Object.keys(forms["create_accounts"]!.fields), "reserved"]],
  ["Transfer", Object.keys(forms["create_transfers"]!.fields)],
  ["Filters", Object.keys(forms["get_account_transfers"]!.fields)],
  ["Filters", Object.keys(forms["query_transfers"]!.fields)],
  ["Filters", numbersOf({ ...AccountFilterFlags, ...QueryFilterFlags }).map(([name]) => name)],
  ["get_account_balances", [...balances, "timestamp"]],
  ["Results", ["status", "timestamp"]],
  ["get_change_events", Object.keys(forms["get_change_events"]!.fields)],
  ["get_change_events", ["timestamp", "type", "ledger"]],
])("%s explains each of %j", (name, fields) => {
  const explanations = explanationsIn(name);
  expect(fields.filter((field) => !explanations.get(field))).toEqual([]);
});

test.each([
  ["create_accounts", "Code", CreateAccountStatus],
  ["create_transfers", "Code", CreateTransferStatus],
  ["Account", "Value", AccountFlags],
  ["Transfer", "Value", TransferFlags],
])("%s explains every name with its number", (name, word, values) => {
  const explanations = explanationsIn(name);
  // Statuses that differ only in a field share a sentence.
  const prose = proseOf(name);
  const shared = new Map(
    [...prose.matchAll(/`(\w+)`\s\((\d+)\)/g)].map(([, title, code]) => [title, Number(code)]),
  );
  const wrong = numbersOf(values).filter(
    ([title, number]) =>
      shared.get(title) !== number && !explanations.get(title)?.startsWith(`${word} ${number}. `),
  );
  expect(wrong).toEqual([]);
});

test("every operation has a section, and is in the overview", () => {
  const headings = page.match(/(?<=^## ).+/gm);
  for (const name of Object.keys(forms)) {
    expect(headings).toContain(name);
    expect(proseOf("Operations")).toContain(`[\`${name}\`]`);
  }
});
