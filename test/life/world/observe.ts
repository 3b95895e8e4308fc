/**
 * Reads the facts of a real ledger, in the form in which the model states its own (../model/model.ts).
 *
 * Invariant: the model says only which books to open. Every account, entry and transfer comes from a list of the
 * ledger, so one too many shows as well as one too few.
 */
import type { Entry } from "../../../src/books/index.ts";
import {
  describedGroups,
  descriptionFact,
  entryFact,
  type Facts,
  firmAccounts,
  firms,
  hourOf,
  plainLedger,
  type Settings,
  settingsFact,
  wallets,
} from "../model/calls.ts";
import { addAccount, addTransfer } from "../model/model.ts";
import { type Application, figureOf, lineOf } from "./application.ts";

const plainRows = { ledger: plainLedger, limit: 8000 };

/** The release that stands for an expiry after an import or a resubmit. The hold's state shows it. */
export const isExpiryKey = (key: string): boolean => key.startsWith("expiry:");

export async function readBalances(reader: Application, names: Iterable<string>): Promise<Facts> {
  const facts: Facts = new Map();
  for (const account of await reader.client.queryAccounts(plainRows)) addAccount(account, facts);
  const readCurrency = async (name: string, currency: string): Promise<void> => {
    const books = await reader.books(name);
    const add = (what: string, account: string, money: string): void => {
      if (figureOf(money) !== 0)
        facts.set(`${name}: ${what} ${account} ${currency}`, `${figureOf(money)}`);
    };
    await Promise.all([
      books.report("trial-balance", currency).then(({ rows }) => {
        for (const { account, debits, closing } of rows) {
          add("posted to", account, closing);
          add("debits of", account, debits);
        }
      }),
      (async () => {
        for await (const { account, held } of books.balances(currency, { match: "guests:*:*" }))
          add("held of", account, held);
      })(),
      ...["bank", "sales", ...wallets, ...firmAccounts].map(async (account) =>
        add("held of", account, (await books.balance(account, currency, { exact: true })).held),
      ),
    ]);
  };
  await Promise.all(
    [...names].map(async (name) => {
      const { currencies = {} } = (await (await reader.books(name)).chart()) ?? {};
      await Promise.all(Object.keys(currencies).map((currency) => readCurrency(name, currency)));
    }),
  );
  return facts;
}

export async function readRecords(reader: Application, names: Iterable<string>): Promise<Facts> {
  const facts: Facts = new Map();
  for (const transfer of await reader.client.queryTransfers(plainRows))
    addTransfer(transfer, facts);
  for (const name of names) {
    const books = await reader.books(name);
    const chart = await books.chart();
    if (chart === undefined) continue;
    facts.set(`${name}: currencies`, Object.keys(chart.currencies).sort().join());
    facts.set(`${name}: locked through`, chart.lockedThrough ?? "");
    for (const wallet of wallets) {
      const settings = (await books.account(wallet)) as Settings;
      facts.set(`${name}: settings of ${wallet}`, settingsFact(wallet, settings));
    }
    for (const group of describedGroups) {
      const settings = (await books.account(group)) as Settings | undefined;
      facts.set(`${name}: description of ${group}`, descriptionFact(settings));
    }
    for (const firm of firms) {
      const { exact = [], ...settings } = (await books.account(firm))!;
      const fact = `${settingsFact(firm, settings as Settings)}, exact ${exact}`;
      facts.set(`${name}: settings of ${firm}`, fact);
    }
    for await (const entry of books.entries()) {
      if (!isExpiryKey(entry.key)) facts.set(`${name}: entry ${entry.key}`, factOf(entry));
    }
  }
  return facts;
}

function factOf(entry: Entry): string {
  const { memo, tags, data, recorded, hold } = entry;
  return entryFact({
    ...entry,
    lines: entry.lines.map(lineOf),
    left: entry.remaining?.map(({ amount }) => figureOf(amount)) ?? [],
    deadline: hold?.seconds && hourOf(Date.parse(recorded) + 1000 * hold.seconds),
    texts: { ...(memo && { memo }), ...(tags && { tags }), ...(data ? { data: `${data}` } : {}) },
  });
}

/** One line for each subject that differs. */
export function differences(model: Facts, ledger: Facts): string[] {
  const shown = (value = "nothing"): string => value.slice(0, 200);
  return [...new Set([...model.keys(), ...ledger.keys()])]
    .filter((id) => model.get(id) !== ledger.get(id))
    .map(
      (id) =>
        `${id}: the model has ${shown(model.get(id))}; the ledger has ${shown(ledger.get(id))}`,
    );
}
