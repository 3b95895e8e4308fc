/**
 * Responses that are written piece by piece, as fast as the caller reads.
 *
 * Invariant: a CSV file that failed halfway never looks complete. Its response lacks the last chunk, which HTTP clients
 * report. A proxy or HTTP/1.0 may hide that, so it also ends in a line that says so and that no strict parser accepts.
 */
import type { ServerResponse } from "node:http";
import type { FastifyReply } from "fastify";
import Negotiator from "negotiator";
import type { Items, Sheet } from "../../formats/sheets/sheets.ts";
import { csvText, inChunks, incomplete } from "../../formats/sheets/text-forms.ts";
import { checkConditions, untagged } from "./conditions.ts";
import { apiHeaders } from "./guards.ts";
import { malformed } from "./problem.ts";
import type { Pace } from "./slow-readers.ts";

export const csvType = "text/csv";

const paces = new WeakMap<ServerResponse, Pace>();

/** After this, an error of the handler breaks the connection. The answer to HEAD ends here. */
export function beginStream(reply: FastifyReply, headers: Record<string, string>): ServerResponse {
  checkConditions(reply.request, untagged);
  const response = reply.hijack().raw.writeHead(200, { ...apiHeaders, ...headers });
  paces.set(response, reply.request.visit!.pace);
  return reply.request.method === "HEAD" ? response.end() : response;
}

/** Resolves once the text has left, or with false if the caller has gone or wants no body. */
export async function written(response: ServerResponse, text: string): Promise<boolean> {
  const { socket } = response.req;
  if (socket.destroyed || response.writableEnded) return false;
  const pace = paces.get(response)!;
  pace.sending(text.length);
  return new Promise((resolve) => {
    const done = (): void => {
      socket.off("close", done);
      pace.sent();
      // Through the event loop, so that a fast reader leaves time for other requests.
      setImmediate(() => resolve(!socket.destroyed));
    };
    socket.on("close", done);
    response.write(text, done);
  });
}

const csvOffer = `${csvType};charset=utf-8;header=present`;
const offers = ["application/json;charset=utf-8", csvOffer];

/** `format` overrides `Accept`. A caller that accepts neither type gets JSON, as RFC 9110 allows. */
export function wantsCsv(
  { request }: FastifyReply,
  { format, after, limit }: { format?: string; after?: string; limit?: number },
): boolean {
  const isCsv =
    format === undefined
      ? new Negotiator(request).mediaType(offers) === csvOffer
      : format === "csv";
  if (!isCsv) return false;
  if ((after ?? limit) !== undefined) throw malformed("CSV has all rows; omit after and limit");
  return true;
}

/** An error before the first chunk still gets its own status. */
export async function sendCsv<Item>(
  reply: FastifyReply,
  fileName: string,
  sheet: Sheet<Item>,
  items: Items<Item>,
): Promise<void> {
  let response: ServerResponse | undefined;
  try {
    for await (const chunk of inChunks(csvText(sheet, items))) {
      response ??= beginStream(reply, {
        "content-type": `${csvType}; charset=utf-8`,
        "content-disposition": `attachment; filename="${fileName}.csv"`,
      });
      if (!(await written(response, chunk))) return;
    }
    response?.end();
  } catch (error) {
    if (response !== undefined) await written(response, incomplete);
    throw error;
  }
}
