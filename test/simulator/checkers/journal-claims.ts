/**
 * The journal's table decides what a replica acknowledges and repairs. It must not list a prepare as present when it has
 * just seen the opposite: after a write of another prepare to that slot, or after a read that found damage.
 */
import { headerOp } from "../../../src/wal/headers.ts";
import type { Journal } from "../../../src/wal/journal.ts";
import { PrepareRead } from "../../../src/wal/prepare-reads.ts";
import { watched } from "../watched.ts";
import { checksumNumber } from "./disk-facts.ts";
import type { Fail } from "./history.ts";

export function watchJournalClaims(journal: Journal, fail: Fail): void {
  journal.writePrepare = watched(journal.writePrepare, {
    done: (buffer) => {
      const op = headerOp(buffer.words, 0);
      const written = checksumNumber(buffer.words, 0);
      return () => {
        if (
          journal.hasPrepare(op) &&
          checksumNumber(journal.headers, journal.headerAt(op)) !== written
        ) {
          fail(`lists op ${op} as present, but has just written another prepare to its slot`);
        }
      };
    },
  });
  journal.readPrepare = watched(journal.readPrepare, {
    done: (op) => (result) => {
      if (result === PrepareRead.damaged && journal.hasPrepare(op)) {
        fail(`lists op ${op} as present, but has just found its prepare damaged`);
      }
    },
  });
}
