/** `pacioli books account`: the settings of one name, and for a shared branch its limits beside its balances. */
import type { NamedAccount } from "../../books/index.ts";
import type { Sheet } from "../../formats/sheets/sheets.ts";
import { jsonLine, oneLine } from "../../formats/sheets/text-forms.ts";
import { limitIn } from "../../protocol/books/chart.ts";
import { CommandError } from "../command-error.ts";
import type { BookRun } from "./option-values.ts";
import { tableText } from "./table-text.ts";

const figures = ["posted", "held", "available", "incoming"] as const;
const limitColumns = ["shared min", "shared max"];

/** Its items are currencies. One without accounts has no figures. */
const branchSheet = ({ shared, balances = {} }: NamedAccount): Sheet<string> => ({
  columns: ["currency", ...figures, ...limitColumns],
  figures: [...figures, ...limitColumns],
  rowsOf: (code) => [
    [
      code,
      ...figures.map((figure) => balances[code]?.[figure]?.split(" ")[0] ?? ""),
      ...[shared?.min, shared?.max].map((limit) => limitIn(limit, code) ?? ""),
    ],
  ],
});

export async function printAccount(run: BookRun, name: string): Promise<void> {
  const { books, chart, values, terminal } = run;
  const account = await books.account(name);
  if (account === undefined)
    throw new CommandError(
      `${name} is neither an account of the chart nor a group with settings; 'pacioli books accounts' lists those in use.`,
    );
  if (values.json) return terminal.out(`${jsonLine(account)}\n`);
  const { shared, balances: _, groupOnly, ...settings } = account;
  const facts = {
    ...settings,
    ...(groupOnly && { type: "group" }),
    ...(shared && { "shared side": shared.side }),
  };
  for (const [field, value] of Object.entries(facts))
    terminal.out(
      `${oneLine(`${field}: ${typeof value === "string" ? value : JSON.stringify(value)}`)}\n`,
    );
  if (!shared) return;
  const table = tableText(branchSheet(account), Object.keys(chart.currencies), limitColumns);
  for await (const text of table) terminal.out(`\n${text}`);
}
