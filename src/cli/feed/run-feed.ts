/** Chooses the sink of `pacioli feed`. Its URL may hold a secret, so no message repeats it. */
import { CursorFile } from "../../feeds/cursor-file.ts";
import { type EventSink, eventSource } from "../../feeds/events.ts";
import { stdoutSink } from "../../feeds/stdout.ts";
import { parseSecrets, webhookBatchMax, webhookSink } from "../../feeds/webhook.ts";
import { bookNamePattern } from "../../protocol/books/chart.ts";
import type { Terminal } from "../command.ts";
import { CommandError } from "../command-error.ts";
import type { FeedValues } from "../commands/feed.ts";
import { readSmallText } from "../credential-files.ts";
import { userPath } from "../paths.ts";
import { secretFileSizeMax } from "./job-options.ts";
import { runJob } from "./run-job.ts";

const idleMs = 100;
const secretVariable = "PACIOLI_WEBHOOK_SECRET";

/** The options that each sink refuses. Tables that began in the middle would give wrong sums. */
const foreign = {
  PostgreSQL: ["secret-file", "cursor-file", "after"],
  webhooks: ["schema"],
  stdout: ["schema", "secret-file"],
} as const;

export async function runFeed(values: FeedValues, terminal: Terminal): Promise<void> {
  const { after, resume, book, once, schema = "pacioli", "cursor-file": path } = values;
  const to = values.to ?? process.env["PACIOLI_FEED_TO"] ?? "";
  const kind = kindOf(to);
  for (const name of foreign[kind]) {
    if (values[name] !== undefined)
      throw new CommandError(`--${name} does not apply to ${kind}; remove it.`);
  }
  if (book !== undefined && !bookNamePattern.test(book))
    throw new CommandError(`--book must be the name of a book, not '${book}'.`);
  if (!/^[a-z_][a-z\d_]{0,62}$/.test(schema))
    throw new CommandError(`--schema takes up to 63 small letters, digits and _, not '${schema}'.`);
  if (kind === "webhooks" && path === undefined)
    throw new CommandError(
      "a webhook needs --cursor-file=FILE, so that a restart continues where it stopped.",
    );
  const keys = kind === "webhooks" ? keysOf(values["secret-file"]) : [];
  // This replaces the arguments in the process list.
  if (/\/\/.*:.*@|\?/.test(values.to ?? "")) process.title = "pacioli feed";

  const timeoutMs = 1000 * values["timeout-seconds"];
  const file = path === undefined ? undefined : new CursorFile(userPath(path), book);
  try {
    let sink: EventSink;
    if (kind === "stdout") sink = stdoutSink(file);
    else if (kind === "webhooks") sink = webhookSink(new URL(to), keys, file!);
    else sink = (await import("../../feeds/postgres/sink.ts")).postgresSink(to, schema, timeoutMs);
    await runJob(values, terminal, timeoutMs, (link) => ({
      source: eventSource(link, {
        after,
        resume,
        book,
        limit: kind === "webhooks" ? webhookBatchMax : undefined,
      }),
      sink,
      // A write to a pipe cannot be taken back and repeated.
      timeoutMs: kind === "stdout" ? undefined : timeoutMs,
      idleMs,
      failuresMax: once ? 5 : Number.POSITIVE_INFINITY,
      once,
    })).finally(() => file?.save());
  } finally {
    file?.close();
  }
}

function kindOf(to: string): keyof typeof foreign {
  if (to === "stdout" || to === "-") return "stdout";
  if (/^postgres(ql)?:\/\//.test(to)) return "PostgreSQL";
  if (/^https?:\/\//.test(to) && URL.canParse(to)) return "webhooks";
  throw new CommandError(
    "feed needs --to=postgres://USER@HOST/DATABASE, --to=https://HOST/PATH or --to=stdout; " +
      "for RabbitMQ, use 'pacioli amqp'.",
  );
}

function keysOf(file: string | undefined): Buffer[] {
  if (file === undefined)
    return parseSecrets(`--secret-file or ${secretVariable}`, process.env[secretVariable] ?? "");
  return parseSecrets(
    "--secret-file",
    readSmallText("--secret-file", userPath(file), secretFileSizeMax),
  );
}
