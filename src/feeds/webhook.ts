/**
 * Webhooks by the Standard Webhooks specification: one signed POST per event, and the next only after a 2xx answer.
 * A retry continues with the event that failed. A crash repeats at most one batch.
 */
import { createHmac } from "node:crypto";
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import type { FeedEvent } from "../client/feed/types.ts";
import { UserError } from "../core/user-error.ts";
import { version } from "../core/version.ts";
import type { CursorStore } from "./cursor-file.ts";
import { eventJson } from "./event-json.ts";
import type { EventSink } from "./events.ts";
import { Setback } from "./runner.ts";

/** Events between two saves of the cursor. */
export const webhookBatchMax = 100;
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

export function webhookSink(url: URL, keys: readonly Buffer[], store: CursorStore): EventSink {
  const { Agent, request } = url.protocol === "https:" ? https : http;

  function post(event: FeedEvent, agent: http.Agent): Promise<IncomingMessage> {
    const body = eventJson(event);
    return new Promise((resolve, reject) => {
      const headers = headersOf(event.id, body, keys);
      const sent = request(url, { method: "POST", agent, headers }, (answer) => {
        let size = 0;
        answer.on("data", (chunk: Buffer) => {
          size += chunk.length;
          if (size > answerBytesMax) answer.destroy();
        });
        answer.on("close", () => resolve(answer));
      });
      sent.on("error", reject).end(body);
    });
  }

  return {
    // A path or a query may be a secret.
    name: url.origin,
    async open(signal) {
      store.save();
      // The timeout drops an idle connection before most receivers do.
      const agent = new Agent({ keepAlive: true, timeout: 4000 });
      signal.addEventListener("abort", () => agent.destroy());
      return {
        get cursor() {
          return store.cursor;
        },
        async write({ events, cursor }, onDelivered) {
          for (const event of events) {
            checkAnswer(url, await post(event, agent));
            signal.throwIfAborted();
            store.cursor = event.cursor;
            onDelivered(1);
          }
          store.cursor = cursor;
          store.save();
        },
      };
    },
  };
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

function checkAnswer(url: URL, { statusCode = 0, headers }: IncomingMessage): void {
  if (statusCode >= 200 && statusCode < 300) return;
  if (statusCode === 410)
    throw new UserError(
      `${url.origin} wants no more events (status 410); remove this feed, or correct --to.`,
    );
  const after = headers["retry-after"] ?? "";
  const pauseMs = /^\d+$/.test(after) ? 1000 * Number(after) : Date.parse(after) - Date.now();
  const hint = statusCode >= 300 && statusCode < 400 ? ", and redirects are not followed" : "";
  throw new Setback(`status ${statusCode}${hint}`, "sink", Math.min(pauseMs || 0, retryAfterMsMax));
}
