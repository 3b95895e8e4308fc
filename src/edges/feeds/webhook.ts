/**
 * Webhooks by the Standard Webhooks specification: one signed POST per event or batch, and the next only after a 2xx
 * answer. A retry continues with the first event that was not accepted, or with the first of its atomic list: neither a
 * batch nor the stored cursor ends within a list.
 *
 * After a failure, batches start again at one event, and double with each success. So an event that the receiver
 * cannot handle ends up alone in its request, with all earlier ones delivered, and the log can name it.
 */
import { createHash, createHmac } from "node:crypto";
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import type { FeedEvent } from "../../client/feed/types.ts";
import type { Log } from "../../core/log.ts";
import { UserError } from "../../core/user-error.ts";
import { version } from "../../core/version.ts";
import { formatTimestamp } from "../../formats/timestamps.ts";
import type { CursorStore } from "./cursor-file.ts";
import { eventJson } from "./event-json.ts";
import { eventText } from "./event-types.ts";
import { type EventSink, only } from "./events.ts";
import type { ClearTextBan } from "./route.ts";
import { Setback } from "./runner.ts";
import { SinkAddresses } from "./sink-addresses.ts";
import { agentFor, proxyFor, withoutProxyLogin } from "./webhook-agent.ts";

export interface BatchLimits {
  readonly events: number;
  /** Of a body. An event or list that exceeds a limit is sent alone. */
  readonly bytes: number;
}

export interface WebhookOptions {
  readonly url: URL;
  readonly keys: readonly Buffer[];
  /** Undefined: each body is one bare event. */
  readonly batch: BatchLimits | undefined;
  /** The ids of events that the operator has given up. */
  readonly skip: ReadonlySet<string>;
  readonly ban: ClearTextBan;
  readonly timeoutMs: number;
}

interface Message {
  readonly id: string;
  readonly body: string;
  readonly events: readonly FeedEvent[];
  /** The position in the page behind its last event, which may be a skipped one. */
  readonly end: number;
}

/** Statuses that blame the body, so that a retry is unlikely to help. */
const refusals = [400, 409, 413, 422];
/** An answer's body is read only to keep the connection. */
const answerBytesMax = 64 * 1024;
const retryAfterMsMax = 3_600_000;

/** Several secrets give several signatures, so that a receiver can change its own at any time. */
export function parseSecrets(source: string, text: string): Buffer[] {
  return text
    .trim()
    .split(/\s+/)
    .map((secret) => {
      const key = Buffer.from(
        /^(?:whsec_)?([A-Za-z\d+/]+={0,2})$/.exec(secret)?.[1] ?? "",
        "base64",
      );
      if (key.length >= 24 && key.length <= 64) return key;
      throw new UserError(
        `${source} must hold whsec_ and 24 to 64 bytes in base64; ` +
          `make a secret with 'echo whsec_$(openssl rand -base64 32)'.`,
      );
    });
}

/**
 * Events per read. Single events save the cursor once per page, so a crash repeats at most this many. A page has room
 * for several batches, because a filter may leave little of it.
 */
export function pageLimitOf(batch: BatchLimits | undefined): number {
  return Math.min(8000, Math.max(100, 8 * (batch?.events ?? 1)));
}

export function webhookSink(
  { url, keys, batch, skip, ban, timeoutMs }: WebhookOptions,
  store: CursorStore,
  log: Log,
): EventSink {
  const { request } = url.protocol === "https:" ? https : http;
  const proxy = proxyFor(url);
  const addresses = new SinkAddresses();
  let batchEvents = batch?.events ?? 1;
  let unaccepted: Message | undefined;

  function messageAt(events: readonly FeedEvent[], at: number): Message {
    const first = events[at]!;
    if (batch === undefined)
      return { id: first.id, body: eventJson(first), events: [first], end: at + 1 };
    batchEvents = unaccepted === undefined ? Math.min(batch.events, 2 * batchEvents) : 1;
    return batchOf(events, at, { events: batchEvents, bytes: batch.bytes }, skip);
  }

  function pass(event: FeedEvent): void {
    if (skip.has(event.id))
      log("warn", `left out ${eventText(event)} because of --skip`, "feed_event_skipped");
    if (!event.listContinues) store.cursor = event.cursor;
  }

  function post({ id, body }: Message, agent: http.Agent): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const headers = headersOf(id, body, keys);
      const sent = request(url, { method: "POST", agent, headers }, (answer) => {
        if (answer.statusCode! < 300) addresses.prefer(answer.socket.remoteAddress);
        let size = 0;
        answer.on("data", (chunk: Buffer) => {
          size += chunk.length;
          if (size > answerBytesMax) answer.destroy();
        });
        answer.on("close", () => resolve(answer));
      });
      sent.on("error", (error) => reject(withoutProxyLogin(error, proxy))).end(body);
    });
  }

  return {
    // A path or a query may be a secret.
    name: url.origin,
    get stuckAt() {
      if (unaccepted === undefined) return undefined;
      const { events } = unaccepted;
      return `${events.length > 1 ? `a batch of ${events.length} from ` : ""}${eventText(events[0]!)}`;
    },
    async open(signal) {
      store.save();
      const agent = await agentFor({ url, proxy, ban, timeoutMs }, addresses.forSession());
      signal.addEventListener("abort", () => agent.destroy());
      return {
        get cursor() {
          return store.cursor;
        },
        async write({ events, cursor }, onDelivered) {
          for (let at = 0; at < events.length;) {
            const first = events[at]!;
            if (skip.has(first.id)) {
              pass(first);
              at += 1;
              continue;
            }
            const message = messageAt(events, at);
            unaccepted = message;
            checkAnswer(url, message, await post(message, agent));
            signal.throwIfAborted();
            unaccepted = undefined;
            for (; at < message.end; at += 1) pass(events[at]!);
            if (batch !== undefined) store.save();
            onDelivered(message.events.length);
          }
          store.cursor = cursor;
          store.save();
        },
      };
    },
  };
}

/** The event at `start` with the rest of its list, and as many more events and whole lists as fit. */
function batchOf(
  page: readonly FeedEvent[],
  start: number,
  limits: BatchLimits,
  skip: ReadonlySet<string>,
): Message {
  const timestamp = formatTimestamp(page[start]!.timestamp);
  const wrap = (list: string) => `{"type":"batch","timestamp":"${timestamp}","data":[${list}]}`;
  const events: FeedEvent[] = [];
  const texts: string[] = [];
  // The first event has no comma.
  let bytes = wrap("").length - 1;
  let end = start;
  while (end < page.length && !skip.has(page[end]!.id)) {
    let next = end + 1;
    while (page[next - 1]!.listContinues) next += 1;
    const whole = only(page.slice(end, next), ({ id }) => !skip.has(id));
    const more = whole.map(eventJson);
    for (const text of more) bytes += 1 + Buffer.byteLength(text);
    if (end > start && (bytes > limits.bytes || events.length + whole.length > limits.events))
      break;
    events.push(...whole);
    texts.push(...more);
    end = next;
  }
  // Receivers drop an id that they know, so only the very same events may have it again.
  const digest = createHash("sha256")
    .update(events.map(({ id }) => id).join())
    .digest("hex");
  return { id: `b${digest.slice(0, 32)}`, body: wrap(texts.join()), events, end };
}

function headersOf(id: string, body: string, keys: readonly Buffer[]): Record<string, string> {
  const seconds = String(Math.floor(Date.now() / 1000));
  const sign = (key: Buffer) =>
    createHmac("sha256", key).update(`${id}.${seconds}.${body}`).digest("base64");
  return {
    "content-type": "application/json",
    "user-agent": `pacioli/${version}`,
    "webhook-id": id,
    "webhook-timestamp": seconds,
    "webhook-signature": keys.map((key) => `v1,${sign(key)}`).join(" "),
  };
}

function checkAnswer(
  url: URL,
  message: Message,
  { statusCode = 0, headers }: IncomingMessage,
): void {
  if (statusCode >= 200 && statusCode < 300) return;
  if (statusCode === 410)
    throw new UserError(
      `${url.origin} wants no more events (status 410); remove this feed, or correct --to.`,
    );
  const after = headers["retry-after"] ?? "";
  const pauseMs = /^\d+$/.test(after) ? 1000 * Number(after) : Date.parse(after) - Date.now();
  const text = `status ${statusCode}${hintOf(statusCode, message)}`;
  throw new Setback(text, "sink", Math.min(pauseMs || 0, retryAfterMsMax));
}

function hintOf(status: number, { events }: Message): string {
  if (status >= 300 && status < 400) return ", and redirects are not followed";
  if (events.length > 1) return status === 413 ? " (lower --batch-bytes)" : "";
  return refusals.includes(status) ? ` (--skip=${events[0]!.id} would leave it out)` : "";
}
