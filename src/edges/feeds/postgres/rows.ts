/**
 * Events as rows of the tables in schema.ts. PostgreSQL stores neither NUL nor half a surrogate pair. Both become
 * U+FFFD, and the record's column `exact` then keeps its unchanged JSON.
 */
import type { FeedEvent } from "../../../client/feed/types.ts";
import type { Account, Transfer } from "../../../client/records.ts";
import { CopyText } from "./copy-text.ts";
import type { Table } from "./schema.ts";

/** `JSON.stringify` escapes a surrogate only if it stands alone. */
function storable(json: string): string {
  return json.replace(/\\(?:\\|u0000|ud[89a-f]..)/g, (found) =>
    found.length === 2 ? found : "\ufffd",
  );
}

function begin(out: CopyText, seq: number, { timestamp }: FeedEvent): CopyText {
  return out.integer(seq).bigint(timestamp).time(timestamp);
}

function endWithLabels(out: CopyText, data: Account | Transfer): void {
  out.integer(data.ledger).integer(data.code).integer(data.flags);
  out.bigint(data.user_data_128).bigint(data.user_data_64).integer(data.user_data_32).endRow();
}

/** The rows that an event adds to each table. */
const writers: Record<Table, (out: CopyText, seq: number, event: FeedEvent) => void> = {
  accounts(out, seq, event) {
    if (event.type === "account")
      endWithLabels(begin(out, seq, event).bigint(event.data.id), event.data);
  },
  transfers(out, seq, event) {
    if (event.type !== "transfer") return;
    const { id, debit_account_id, credit_account_id, amount, pending_id, timeout } = event.data;
    begin(out, seq, event).bigint(id).bigint(debit_account_id).bigint(credit_account_id);
    endWithLabels(out.bigint(amount).bigint(pending_id).integer(timeout), event.data);
  },
  expiries(out, seq, event) {
    if (event.type === "expiry") begin(out, seq, event).bigint(event.data.id).endRow();
  },
  records(out, seq, event) {
    if (event.type !== "record") return;
    const json = JSON.stringify(event.data);
    const stored = storable(json);
    const exact = stored === json ? undefined : json;
    begin(out, seq, event).text(event.book).text(event.data.type).text(stored).text(exact).endRow();
  },
  entries(out, seq, event) {
    if (event.type !== "record" || event.data.type !== "entry") return;
    const { key, date, entry } = event.data;
    const hold = entry.hold ? "t" : "f";
    const tags = entry.tags && storable(JSON.stringify(entry.tags));
    out.integer(seq).text(event.book).text(key).text(date).text(hold);
    out.text(entry.memo).text(tags).text(entry.settles).text(entry.reverses);
    out
      .text(entry.action)
      .text(entry.force && JSON.stringify(entry.force))
      .endRow();
  },
  lines(out, seq, event) {
    if (event.type !== "record" || event.data.type !== "entry") return;
    const { key, date, entry, lines } = event.data;
    const hold = entry.hold ? "t" : "f";
    for (let line = 1; line <= lines.length; line += 1) {
      const { debit, credit, amount, memo } = lines[line - 1]!;
      const [number, currency] = amount.split(" ");
      out.integer(seq).text(event.book).text(key).text(date).text(hold);
      out.integer(line).text(debit).text(credit).text(number).text(currency).text(memo).endRow();
    }
  },
};

/** Yields nothing if the table gets no rows. */
export function* chunksOf(
  table: Table,
  events: readonly FeedEvent[],
  firstSeq: number,
): Generator<Buffer, void> {
  const write = writers[table];
  const out = new CopyText();
  for (let index = 0; index < events.length; index += 1) {
    write(out, firstSeq + index, events[index]!);
    if (out.isFull) yield out.take();
  }
  if (out.size > 0) yield out.take();
}
