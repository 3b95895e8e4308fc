/**
 * The journal's table decides what a replica acknowledges and repairs. It must not list a prepare as present when it has
 * just seen the opposite: after a write of another prepare to that slot, or after a read that found damage.
 */
import { headerOp } from "../../../src/wal/headers.ts";
import type { Journal } from "../../../src/wal/journal.ts";
import { PrepareRead } from "../../../src/wal/prepare-reads.ts";
import { checksumNumber } from "./disk-facts.ts";
import type { Fail } from "./history.ts";

export function watchJournalClaims(journal: Journal, fail: Fail): void {
  const { writePrepare, readPrepare } = journal;
  journal.writePrepare = (buffer, onDurable) => {
    const op = headerOp(buffer.words, 0);
    const written = checksumNumber(buffer.words, 0);
    writePrepare.call(journal, buffer, () => {
      if (
        journal.hasPrepare(op) &&
        checksumNumber(journal.headers, journal.headerAt(op)) !== written
      ) {
        fail(`lists op ${op} as present, but has just written another prepare to its slot`);
      }
      onDurable();
    });
  };
  journal.readPrepare = (op, checksum, checksumAt, target, onDone) => {
    readPrepare.call(journal, op, checksum, checksumAt, target, (result) => {
      if (result === PrepareRead.damaged && journal.hasPrepare(op)) {
        fail(`lists op ${op} as present, but has just found its prepare damaged`);
      }
      onDone(result);
    });
  };
}
