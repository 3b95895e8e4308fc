/** `pacioli resubmit`: submits the transfers or records of books in a file to a running cluster again. */

import { clientTlsOptions } from "../client-tls-options.ts";
import { clusterOptions } from "../cluster-options.ts";
import { defineCommand } from "../command.ts";
import { encodingOption } from "../encoding-option.ts";
import { flag } from "../options.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";

export const resubmitCommand = defineCommand({
  name: "resubmit",
  summary: "Submit the transfers of a file again, with their ids",
  description:
    "Reads transfers as 'pacioli import' does, such as those that a restore has left out. It " +
    "submits nothing unless every row can be booked as it was, and reads each one back. It is " +
    "safe to run twice. It also takes a restore's .books.jsonl, and stops after a batch in which a record is refused. " +
    "To remove a mistake, use 'pacioli restore --without' instead.",
  options: {
    ...clusterOptions(),
    "skip-unknown-columns": flag("Leave out columns that are no fields, such as notes"),
    encoding: { ...encodingOption, help: "Of a file of transfers without a byte order mark" },
    ...clientTlsOptions,
  },
  positionals: ["FILE"],
  examples: ["pacioli resubmit --addresses=3001,3002,3003 0.pacioli.later-transfers.csv"],
  async run(values, [file], terminal) {
    const { openList } = await import("../../tools/copy/resubmit/list.ts");
    const { resubmit } = await import("../../tools/copy/resubmit/resubmit.ts");
    const { withCluster } = await import("../export/with-cluster.ts");
    const progress = new Progress(terminal);
    const report = (line: string): void => {
      progress.clear();
      terminal.error(`${line}\n`);
    };
    const { isBooksFile } = await import("../../tools/copy/import/books-file.ts");
    const path = userPath(file!);
    const consequence = "It is safe to repeat the command.";
    if (isBooksFile(path, values.encoding)) {
      const { senderOf } = await import("../../client/raw-requests.ts");
      const { checkBooks } = await import("../../tools/copy/import/book-steps.ts");
      const { resubmitBooks } = await import("../../tools/copy/resubmit/resubmit-books.ts");
      const books = await checkBooks(path, true);
      await withCluster(values.addresses, values, consequence, (client) =>
        resubmitBooks(senderOf(client)!, books, report),
      );
      terminal.out(`${books.entries} entries and all other records are in the books\n`);
      return 0;
    }
    const count = await openList(path, values["skip-unknown-columns"], progress, values.encoding)
      .then((list) =>
        withCluster(values.addresses, values, consequence, (client) =>
          resubmit(client, list, report),
        ),
      )
      .finally(() => progress.clear());
    terminal.out(`${count} transfers are in the ledger\n`);
    return 0;
  },
});
