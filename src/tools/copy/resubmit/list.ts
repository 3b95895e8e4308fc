/** A file of transfers to submit again, in batches that split no chain. Only one batch is in memory at a time. */
import { type Transfer, TransferFlags } from "../../../client/records.ts";
import { batchEventsMax } from "../../../client/schema.ts";
import { UserError } from "../../../core/user-error.ts";
import { openTable } from "../../../formats/tables/open-table.ts";
import { CellError, errorAt } from "../../../formats/tables/table.ts";
import { isBookRow } from "../book-rows.ts";
import { IdMap } from "../history/id-map.ts";
import { Meter, type ProgressBar } from "../history/meter.ts";
import { RecordFile, type TransferRow, transferKind } from "../import/records.ts";
import { RepeatedIds } from "../import/repeated-ids.ts";
import { idOf, isExpiry, transferOf } from "../import/row-transfer.ts";

export const isLinked = (row: TransferRow): boolean => (row.flags & TransferFlags.linked) !== 0;

/** The transfer gets a new timestamp, so it is not imported. */
export function submissionOf(row: TransferRow): Transfer {
  const transfer = transferOf(row);
  transfer.flags &= ~TransferFlags.imported;
  return transfer;
}

/** The first field in which a transfer is not what the row says. */
export function differenceOf(row: TransferRow, booked: Transfer): keyof Transfer | undefined {
  const wanted = submissionOf(row);
  return (Object.keys(wanted) as (keyof Transfer)[]).find((name) => {
    if (name === "timestamp") return false;
    if (name === "flags") return wanted.flags !== (booked.flags & ~TransferFlags.imported);
    if (wanted[name] === booked[name]) return false;
    // A post or void inherits the user data of its hold.
    return !(row.pending_id !== 0n && name.startsWith("user_data") && !wanted[name]);
  });
}

export interface List {
  /** Reads the file again. A row that is repeated exactly, as in lists that overlap, comes once. */
  eachBatch(what: string, use: (rows: TransferRow[]) => Promise<void>): Promise<void>;
}

/** Reads the whole file, and checks its values and chains. @throws {UserError} */
export async function openList(
  path: string,
  skipUnknownColumns: boolean,
  bar?: ProgressBar,
  encoding?: string,
): Promise<List> {
  const rules = { edited: true, withoutTimes: true, wholeRows: true, skipUnknownColumns };
  const file = new RecordFile(await openTable(path, encoding), transferKind, rules);
  const ids = new RepeatedIds();
  const openChain = "a linked chain does not end; keep or delete a chain as a whole.";
  let [links, lastLine] = [0, 0];
  const { digest } = await file.read(new Meter(bar, "reading"), (row, line) => {
    if (isBookRow(row)) {
      throw new CellError(
        "id",
        "this transfer is a line of a book; delete the rows of its ledger, and post their entries instead.",
      );
    }
    if (links === batchEventsMax || (links > 0 && isExpiry(row)))
      throw new CellError("flags", openChain);
    links = isLinked(row) ? links + 1 : 0;
    lastLine = line;
    ids.add(idOf(row));
  });
  if (links > 0) throw errorAt(file.table, lastLine, "flags", openChain);
  const isSuspect = ids.suspects();

  return {
    async eachBatch(what, use) {
      const rows: TransferRow[] = [];
      const seen = new IdMap<Transfer>();
      function add(row: TransferRow): void {
        const id = idOf(row);
        const first = seen.get(id);
        if (first === undefined) {
          if (isSuspect?.(id)) seen.set(id, submissionOf(row));
          rows.push(row);
        } else if (differenceOf(row, first) !== undefined || rows.slice(-1).some(isLinked)) {
          throw new CellError(
            "id",
            `an earlier row has the id ${id} too; give each transfer its own id.`,
          );
        }
      }
      async function drain(countMin: number): Promise<void> {
        while (rows.length >= countMin) {
          const count = rows.findLastIndex((row, at) => at < batchEventsMax && !isLinked(row)) + 1;
          if (count === 0) throw changed();
          await use(rows.splice(0, count));
        }
      }
      const changed = () =>
        new UserError(`'${path}' changed while it was read; repeat the command.`);
      const read = await file.read(new Meter(bar, what), add, () => drain(batchEventsMax));
      if (read.digest !== digest) throw changed();
      await drain(1);
    },
  };
}
