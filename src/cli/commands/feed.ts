/** `pacioli feed`: delivers the ledger's events to PostgreSQL, a webhook or stdout. */
import { defineCommand } from "../command.ts";
import { jobOptions } from "../feed/job-options.ts";
import { flag, integer, type OptionValues, size, text, texts } from "../options.ts";

const options = {
  to: text({
    help: "postgres://USER@HOST/DATABASE, the http(s) URL of a webhook, or stdout",
    valueName: "SINK",
    defaultText: "the variable PACIOLI_FEED_TO",
  }),
  schema: text({
    help: "PostgreSQL: the schema of the tables",
    valueName: "NAME",
    defaultText: "pacioli",
  }),
  "secret-file": text({
    help: "Webhook: sign with each secret in this file",
    valueName: "FILE",
    defaultText: "the variable PACIOLI_WEBHOOK_SECRET",
  }),
  "cursor-file": text({
    help: "Webhook and stdout: keep the position in this file",
    valueName: "FILE",
  }),
  after: text({
    help: "Webhook and stdout: where to begin if no position is stored",
    valueName: "CURSOR|now",
    defaultText: "the beginning",
  }),
  book: text({ help: "Only the records of this book", valueName: "NAME" }),
  types: text({
    help: "Webhook and stdout: only events of these types, such as transfer,record.entry",
    valueName: "LIST",
    defaultText: "all",
  }),
  balances: flag("Webhook and stdout: give each entry the balances that it left"),
  "batch-events": integer({
    help: "Webhook: send batches of up to so many events",
    min: 1,
    max: 8000,
    defaultText: "no batches",
  }),
  "batch-bytes": size({
    help: "Webhook: the largest body of a batch",
    min: 1024,
    max: 16 * 2 ** 20,
    defaultText: "1MiB",
  }),
  skip: texts({
    help: "Webhook: leave out the event with this id, which the log names; may be repeated",
    valueName: "ID",
  }),
  resume: text({
    help: "Continue in a restored ledger; the feed's error names the value",
    valueName: "CURSOR",
  }),
  once: flag("Exit when all events are delivered, or fail after five attempts"),
  "timeout-seconds": integer({
    help: "Retry after so long without an answer",
    min: 1,
    max: 3600,
    initial: 30,
  }),
  ...jobOptions,
};

export type FeedValues = OptionValues<typeof options>;

export const feedCommand = defineCommand({
  name: "feed",
  summary: "Deliver every change to PostgreSQL, a webhook or stdout",
  description:
    "Follows accounts, transfers, expiries and the records of books, in order. PostgreSQL gets each event exactly " +
    "once, and a webhook at least once. It retries until it is stopped, and never skips an event by itself.\n\n" +
    "Beyond loopback, a webhook needs https, and PostgreSQL's sslmode is verify-full by default. " +
    "Keep passwords out of the command line: use PGPASSWORD or PACIOLI_FEED_TO.",
  options,
  positionals: [],
  examples: [
    "pacioli feed --to=postgres://ledger@localhost/reports",
    "pacioli feed --to=https://example.com/hook --secret-file=hook.secret --cursor-file=hook.cursor",
    "pacioli feed --to=stdout --after=now",
  ],
  async run(values, _positionals, terminal) {
    const { runFeed } = await import("../feed/run-feed.ts");
    await runFeed(values, terminal);
    return 0;
  },
});
