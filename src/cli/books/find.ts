/** What `books find` and `books accounts` add to printing a list: they show how far the scan has got. */
import { setImmediate } from "node:timers/promises";
import type { NamedAccount, Scan } from "../../books/index.ts";
import type { Sheet } from "../../formats/sheets/sheets.ts";
import { incomplete } from "../../formats/sheets/text-forms.ts";
import { formatCount } from "../../formats/terminal/output.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { CommandError } from "../command-error.ts";
import { Progress } from "../progress.ts";

export const accountSheet: Sheet<NamedAccount> = {
  columns: ["account", "type", "title"],
  figures: [],
  rowsOf: ({ name, type, title, groupOnly }) => [[name, groupOnly ? "group" : type, title ?? ""]],
};

/** Rewrites 1,250.50, 1.250,50 and 12,50. It leaves 1,250 for the library to refuse, because that has two meanings. */
export function plainAmount(text: string): string {
  if (/^[-+]?\d{1,3}(?:,\d{3})+\.\d+(?: |$)/.test(text)) return text.replaceAll(",", "");
  return text.replace(/^[-+]?(?:\d{1,3}(?:\.\d{3})+,\d+|\d+,\d\d?)(?= |$)/, (number) =>
    number.replaceAll(".", "").replace(",", "."),
  );
}

/** Ctrl-C ends the scan after its page, so that the matches so far are printed. A second one ends the process. */
export async function printScan<T>(
  scan: Scan<T>,
  what: "entries" | "accounts",
  terminal: Terminal,
  print: (found: AsyncIterable<T>) => Promise<void>,
): Promise<void> {
  const progress = new Progress(terminal);
  let isCancelled = false;
  let after: string | undefined;
  let extent = "";
  async function* matches(): AsyncGenerator<T> {
    let [scanned, found] = [0, 0];
    do {
      const page = await scan.page({ after, limit: 1000 }).finally(() => progress.clear());
      yield* page.items;
      after = page.next;
      if (after === undefined) return;
      scanned += page.scanned;
      found += page.items.length;
      extent = `${formatCount(scanned)} ${what}${page.reached ? `, up to ${page.reached}` : ""}`;
      progress.note(`found ${formatCount(found)} in ${extent}; Ctrl-C cancels`);
      // Signals arrive through the event loop, which a ledger in this process may not need.
      await setImmediate();
    } while (!isCancelled);
    progress.clear();
  }
  const cancel = (): void => {
    isCancelled = true;
  };
  process.once("SIGINT", cancel);
  await print(matches()).finally(() => process.off("SIGINT", cancel));
  if (!isCancelled || after === undefined) return;
  terminal.out(incomplete);
  throw new CommandError(`the search was cancelled after ${extent}; more may match.`);
}
