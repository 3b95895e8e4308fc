/** Opens the book that the options name, and turns its failures into sentences. */
import { existsSync } from "node:fs";
import { openBook } from "../../books/book.ts";
import { type Books, Refused } from "../../books/index.ts";
import { openLedger } from "../../embedded/open-ledger.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { visible } from "../../formats/terminal/visible.ts";
import { volatileText } from "../../native/system/volatile-file.ts";
import { CommandError } from "../command-error.ts";
import { withCluster } from "../export/with-cluster.ts";
import { userPath } from "../paths.ts";
import { withFile } from "../with-file.ts";
import { type Action, type BooksValues, canWrite } from "./syntax.ts";

/** The library's advice names its own method. */
export const forCommand = (message: string): string =>
  message.replace("with define()", "with 'pacioli books define'");

/** A read takes its side as an option, while an entry has it in its JSON. */
const forRead = (message: string): string => message.replace(/side: "(\w+)"/g, "--side=$1");

export async function withBooks(
  action: Action,
  values: BooksValues,
  terminal: Terminal,
  use: (books: Books, ledger: object) => Promise<void>,
): Promise<void> {
  const writes = canWrite(action) && !values["dry-run"];
  const consequence = writes ? "It is safe to repeat the command." : "Nothing was changed.";
  const over = async (ledger: object): Promise<void> => {
    try {
      await use(await openBook(ledger, { book: values.book, by: values.by }), ledger);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      const message = forCommand(error.message);
      throw new CommandError(`${canWrite(action) ? message : forRead(message)}.`);
    }
  };
  if (values.file === undefined) return withCluster(values.addresses, values, consequence, over);
  // A dry run creates no file.
  const needsNoBook =
    (action === "define" && values["dry-run"]) || values["write-chart"] !== undefined;
  if (needsNoBook && !existsSync(userPath(values.file))) {
    const empty = await openLedger(":memory:");
    return over(empty).finally(empty.close);
  }
  const ifMissing =
    action === "define" ? null : "check --file, or create it with 'pacioli books define'";
  const volatile = writes ? volatileText(userPath(values.file)) : null;
  if (volatile !== null) throw new CommandError(`${volatile}.`);
  const note = (text: string): void => terminal.error(`pacioli: ${visible(text)}\n`);
  const purpose = writes ? "writes" : "looks";
  return withFile(values.file, { ifMissing, consequence, purpose, note }, over);
}
