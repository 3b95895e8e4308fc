/**
 * Events as rows in the text format of COPY. PostgreSQL stores neither NUL nor half a surrogate pair. Both become
 * U+FFFD, and the record's column `exact` then keeps its unchanged JSON.
 */
import type { FeedEvent } from "../../client/feed/types.ts";
import type { Account, Transfer } from "../../client/records.ts";
import type { Table } from "./schema.ts";

/** Small enough that the server parses one chunk while the next is written. Characters. */
const chunkSize = 32 * 1024;
const none = "\\N";
const escapes: Record<string, string> = {
  "\\": "\\\\",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\0": "\ufffd",
};

function cell(text: string | undefined): string {
  return text?.replace(/[\\\n\r\t\0]/g, (found) => escapes[found]!) ?? none;
}

/** `JSON.stringify` escapes a surrogate only if it stands alone. */
function storable(json: string): string {
  return json.replace(/\\(?:\\|u0000|ud[89a-f]..)/g, (found) =>
    found.length === 2 ? found : "\ufffd",
  );
}

let cachedSeconds = "";
let cachedDate = "";

/** The time is cut to microseconds, because rounding could move it into the next day. */
function head(seq: number, { timestamp }: FeedEvent): string {
  const digits = `${timestamp}`.padStart(10, "0");
  const seconds = digits.slice(0, -9);
  if (seconds !== cachedSeconds) {
    cachedSeconds = seconds;
    cachedDate = new Date(1000 * Number(seconds)).toISOString().slice(0, 20).replace("T", " ");
  }
  return `${seq}\t${digits}\t${cachedDate}${digits.slice(-9, -3)}+00`;
}

/** Most optional fields are 0, and comparing is much cheaper than printing. */
const wide = (value: bigint): string => (value === 0n ? "0" : `${value}`);

function labels({
  ledger,
  code,
  flags,
  user_data_128,
  user_data_64,
  user_data_32,
}: Account | Transfer): string {
  return `${ledger}\t${code}\t${flags}\t${wide(user_data_128)}\t${wide(user_data_64)}\t${user_data_32}`;
}

function entryOf(seq: number, event: FeedEvent) {
  if (event.type !== "record" || event.data.type !== "entry") return undefined;
  const { key, date, entry, lines } = event.data;
  return {
    start: `${seq}\t${cell(event.book)}\t${cell(key)}\t${date}\t${entry.hold !== undefined}`,
    entry,
    lines,
  };
}

/** The rows that an event adds to each table. */
const writers: Record<Table, (seq: number, event: FeedEvent) => string> = {
  accounts: (seq, event) =>
    event.type === "account"
      ? `${head(seq, event)}\t${event.data.id}\t${labels(event.data)}\n`
      : "",
  transfers(seq, event) {
    if (event.type !== "transfer") return "";
    const { id, debit_account_id, credit_account_id, amount, pending_id, timeout } = event.data;
    const move = `${debit_account_id}\t${credit_account_id}\t${amount}\t${wide(pending_id)}\t${timeout}`;
    return `${head(seq, event)}\t${id}\t${move}\t${labels(event.data)}\n`;
  },
  expiries: (seq, event) =>
    event.type === "expiry" ? `${head(seq, event)}\t${event.data.id}\n` : "",
  records(seq, event) {
    if (event.type !== "record") return "";
    const json = JSON.stringify(event.data);
    const stored = storable(json);
    const exact = stored === json ? none : cell(json);
    return `${head(seq, event)}\t${cell(event.book)}\t${event.data.type}\t${cell(stored)}\t${exact}\n`;
  },
  entries(seq, event) {
    const found = entryOf(seq, event);
    if (found === undefined) return "";
    const { memo, tags, settles, reverses } = found.entry;
    const cells = [memo, tags && storable(JSON.stringify(tags)), settles, reverses].map(cell);
    return `${found.start}\t${cells.join("\t")}\n`;
  },
  lines(seq, event) {
    const found = entryOf(seq, event);
    if (found === undefined) return "";
    const rows = found.lines.map(({ debit, credit, amount }, index) => {
      const cells = [debit, credit, ...amount.split(" ")].map(cell);
      return `${found.start}\t${index + 1}\t${cells.join("\t")}\n`;
    });
    return rows.join("");
  },
};

/** Yields nothing if the table gets no rows. */
export function* chunksOf(
  table: Table,
  events: readonly FeedEvent[],
  firstSeq: number,
): Generator<string, void> {
  const write = writers[table];
  let chunk = "";
  for (let index = 0; index < events.length; index += 1) {
    chunk += write(firstSeq + index, events[index]!);
    if (chunk.length < chunkSize) continue;
    yield chunk;
    chunk = "";
  }
  if (chunk !== "") yield chunk;
}
