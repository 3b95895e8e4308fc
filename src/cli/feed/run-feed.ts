/** Chooses the sink of `pacioli feed`. Its URL may hold a secret, so no message repeats it. */
import { balancesPageEvents, readWithBalances } from "../../books/reads/event-balances.ts";
import { CursorFile } from "../../edges/feeds/cursor-file.ts";
import { eventIdPattern, parseTypes } from "../../edges/feeds/event-types.ts";
import { type EventSink, eventSource } from "../../edges/feeds/events.ts";
import type { ClearTextBan } from "../../edges/feeds/route.ts";
import { stdoutSink } from "../../edges/feeds/stdout.ts";
import {
  pageLimitOf,
  parseSecrets,
  type WebhookOptions,
  webhookSink,
} from "../../edges/feeds/webhook.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { bookNamePattern } from "../../protocol/books/chart.ts";
import { CommandError } from "../command-error.ts";
import type { FeedValues } from "../commands/feed.ts";
import { readSmallText } from "../credential-files.ts";
import { userPath } from "../paths.ts";
import { banOf, secretFileSizeMax } from "./job-options.ts";
import { runJob } from "./run-job.ts";

const idleMs = 100;
const secretVariable = "PACIOLI_WEBHOOK_SECRET";
/** The largest body that nginx accepts by default. */
const batchBytesDefault = 2 ** 20;
/** A system's list of authorities has about 200 KiB, and revocation lists can be longer. */
const pemFileSizeMax = 4 * 2 ** 20;

const webhookOnly = ["secret-file", "batch-events", "batch-bytes", "skip"] as const;
/** The options that each sink refuses. Tables that lack events would give wrong sums. */
const foreign = {
  PostgreSQL: [...webhookOnly, "cursor-file", "after", "types", "balances"],
  webhooks: ["schema"],
  stdout: [...webhookOnly, "schema"],
} as const;

export async function runFeed(values: FeedValues, terminal: Terminal): Promise<void> {
  const { after, resume, book, balances, once, schema = "pacioli", "cursor-file": path } = values;
  const to = values.to ?? process.env["PACIOLI_FEED_TO"] ?? "";
  const kind = kindOf(to);
  for (const name of foreign[kind]) {
    if (name === "skip" ? values.skip.length > 0 : (values[name] ?? false) !== false)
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
  const wants = values.types === undefined ? undefined : parseTypes(values.types, book);
  const timeoutMs = 1000 * values["timeout-seconds"];
  const webhook = kind === "webhooks" ? webhookOf(to, values, timeoutMs) : undefined;

  const file = path === undefined ? undefined : new CursorFile(userPath(path), book);
  try {
    const database =
      kind === "PostgreSQL" ? await databaseOf(to, schema, timeoutMs, banOf(values)) : undefined;
    const pageLimit = webhook && pageLimitOf(webhook.batch);
    // Each page costs stdout a flush, so that takes the largest pages.
    const limit =
      webhook && balances
        ? Math.min(balancesPageEvents, pageLimit ?? Number.POSITIVE_INFINITY)
        : pageLimit;
    const readerOf = balances ? readWithBalances : undefined;
    await runJob(values, terminal, timeoutMs, (link, log) => ({
      source: eventSource(link, { after, resume, book, limit, readerOf, wants }),
      sink: database ?? (webhook ? webhookSink(webhook, file!, log) : stdoutSink(file)),
      // A write to a pipe cannot be taken back and repeated.
      timeoutMs: kind === "stdout" ? undefined : timeoutMs,
      idleMs,
      failuresMax: once ? 5 : Number.POSITIVE_INFINITY,
      once,
    })).catch((error: unknown) => {
      try {
        file?.save();
      } catch {
        // The first failure is the one to report. An older cursor only repeats events.
      }
      throw error;
    });
    file?.save();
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

async function databaseOf(
  to: string,
  schema: string,
  timeoutMs: number,
  ban: ClearTextBan,
): Promise<EventSink> {
  const { postgresSink } = await import("../../edges/feeds/postgres/sink.ts");
  const readText = (subject: string, path: string) =>
    readSmallText(subject, userPath(path), pemFileSizeMax);
  return postgresSink(to, { environment: process.env, readText, ban }, schema, timeoutMs);
}

function webhookOf(to: string, values: FeedValues, timeoutMs: number): WebhookOptions {
  const { "batch-events": events, "batch-bytes": bytes, skip } = values;
  if (events === undefined && bytes !== undefined)
    throw new CommandError("--batch-bytes limits batches; turn them on with --batch-events=N.");
  const odd = skip.find((id) => !eventIdPattern.test(id));
  if (odd !== undefined)
    throw new CommandError(
      `--skip takes the id of one event from the log, such as r12-345, not '${odd}'.`,
    );
  return {
    url: new URL(to),
    keys: keysOf(values["secret-file"]),
    batch: events === undefined ? undefined : { events, bytes: bytes ?? batchBytesDefault },
    skip: new Set(skip),
    ban: banOf(values),
    timeoutMs,
  };
}

function keysOf(file: string | undefined): Buffer[] {
  if (file === undefined)
    return parseSecrets(`--secret-file or ${secretVariable}`, process.env[secretVariable] ?? "");
  return parseSecrets(
    "--secret-file",
    readSmallText("--secret-file", userPath(file), secretFileSizeMax),
  );
}
