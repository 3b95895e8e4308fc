/** Opens the book that the options name, and turns its failures into sentences. */
import { existsSync } from "node:fs";
import { type Books, openBooks, Refused, RequestError } from "../../books/index.ts";
import { openLedger } from "../../embedded/open-ledger.ts";
import { CommandError } from "../command-error.ts";
import { withCluster } from "../export/with-cluster.ts";
import { userPath } from "../paths.ts";
import type { Action, BooksValues } from "./syntax.ts";

/** The library's advice names its own method. */
export const forCommand = (message: string): string =>
  message.replace("with define()", "with 'pacioli books define'");

export async function withBooks(
  action: Action,
  values: BooksValues,
  use: (books: Books) => Promise<void>,
): Promise<void> {
  const writes = action === "define" || action === "import";
  const consequence = writes ? "It is safe to repeat the command." : "Nothing was changed.";
  const over = async (ledger: object): Promise<void> => {
    try {
      await use(await openBooks(ledger, { book: values.book }));
    } catch (error) {
      throw error instanceof Refused ? new CommandError(`${forCommand(error.message)}.`) : error;
    }
  };
  if (values.file === undefined) return withCluster(values.addresses, values, consequence, over);
  const path = userPath(values.file);
  if (action !== "define" && !existsSync(path)) {
    throw new CommandError(
      `'${path}' does not exist; check --file, or create it with 'pacioli books define'.`,
    );
  }
  let failure: Error | undefined;
  const onFailure = (error: Error): void => {
    failure = error;
  };
  const ledger = await openLedger(path, { onFailure }).catch((error: Error) => {
    // The embedded ledger refuses a file with a plain error. Other classes are explained later, or are bugs.
    throw error.constructor === Error ? new CommandError(error.message) : error;
  });
  try {
    await over(ledger);
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    throw new CommandError(`${(failure ?? error).message} ${consequence}`);
  } finally {
    await ledger.close();
  }
}
