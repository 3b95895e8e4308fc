/** What `books find` and `books accounts` add to printing a list: they show how far the scan has got. */
import type { NamedAccount, Scan } from "../../books/index.ts";
import type { Sheet } from "../../import-export/export/sheets.ts";
import type { Terminal } from "../command.ts";
import { formatCount } from "../output.ts";
import { Progress } from "../progress.ts";

export const accountSheet: Sheet<NamedAccount> = {
  columns: ["account", "type", "title"],
  figures: [],
  rowsOf: ({ name, type, title }) => [[name, type, title ?? ""]],
};

export async function* withProgress<T>(
  scan: Scan<T>,
  what: "entries" | "accounts",
  terminal: Terminal,
): AsyncGenerator<T> {
  const progress = new Progress(terminal);
  let after: string | undefined;
  for (let scanned = 0, found = 0; ; ) {
    const page = await scan.page({ after, limit: 1000 }).finally(() => progress.clear());
    yield* page.items;
    after = page.next;
    if (after === undefined) return;
    scanned += page.scanned;
    found += page.items.length;
    const reached = page.reached === undefined ? "" : `, up to ${page.reached}`;
    progress.note(
      `found ${formatCount(found)} in ${formatCount(scanned)} ${what}${reached}; Ctrl-C cancels`,
    );
  }
}
