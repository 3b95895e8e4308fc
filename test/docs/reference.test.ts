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
import { forms } from "../../src/shell/forms.ts";
import { exists, pagesIn } from "./pages.ts";

/** Sections of a page by their title, each with its text. */
function sectionsOf(name: string): Map<string, string> {
  const [page] = pagesIn(`docs/reference/${name}.md`);
  const parts = page!.prose.split(/^#{3,4} (?=\S+$)/m).slice(1);
  return new Map(
    parts.map((part) => {
      const end = part.indexOf("\n");
      return [part.slice(0, end), part.slice(end).trim()];
    }),
  );
}

/** Names of an enum with their numbers, without those for nothing. */
const numbersOf = (values: Readonly<Record<string, string | number>>): [string, number][] =>
  Object.entries(values).filter(
    (entry): entry is [string, number] => typeof entry[1] === "number" && entry[1] !== 0,
  );

const balances = ["debits_pending", "debits_posted", "credits_pending", "credits_posted"];

test.each([
  ["account", [...Object.keys(forms["create_accounts"]!.fields), "reserved"]],
  ["transfer", Object.keys(forms["create_transfers"]!.fields)],
  ["filters", Object.keys(forms["get_account_transfers"]!.fields)],
  ["filters", Object.keys(forms["query_transfers"]!.fields)],
  ["filters", numbersOf({ ...AccountFilterFlags, ...QueryFilterFlags }).map(([name]) => name)],
  ["balance", [...balances, "timestamp"]],
  ["results", ["status", "timestamp"]],
  ["get_change_events", Object.keys(forms["get_change_events"]!.fields)],
  ["get_change_events", ["timestamp", "type", "ledger"]],
])("%s has a section for each of %j", (name, fields) => {
  const sections = sectionsOf(name);
  expect(fields.filter((field) => !sections.get(field))).toEqual([]);
});

test.each([
  ["create_accounts", "Code", CreateAccountStatus],
  ["create_transfers", "Code", CreateTransferStatus],
  ["account", "Value", AccountFlags],
  ["transfer", "Value", TransferFlags],
])("%s explains every name with its number", (name, word, values) => {
  const sections = sectionsOf(name);
  // Statuses that differ only in a field share a sentence.
  const { prose } = pagesIn(`docs/reference/${name}.md`)[0]!;
  const shared = new Map(
    [...prose.matchAll(/`(\w+)`\s\((\d+)\)/g)].map(([, title, code]) => [title, Number(code)]),
  );
  const wrong = numbersOf(values).filter(
    ([title, number]) =>
      shared.get(title) !== number && !sections.get(title)?.startsWith(`${word} ${number}. `),
  );
  expect(wrong).toEqual([]);
});

test("every operation has a page", () => {
  const operations = Object.keys(forms);
  expect(operations.filter((name) => !exists(`docs/reference/${name}.md`))).toEqual([]);
});
