/** Compares the maintained totals of groups, the sums of shared limits and the parent rows with their accounts. */
import { BookAccounts } from "../../../ledger/books/book-accounts.ts";
import type { Disk, Work } from "../../../ledger/books/disk.ts";
import { ScanTables } from "../../../ledger/books/scan-tables.ts";
import { type SumsReport, VerifySums } from "../../../ledger/books/shared/verify.ts";
import { type TotalsReport, verifyTotals } from "../../../ledger/books/totals/verify.ts";
import { verifyParents } from "../../../ledger/books/verify-parents.ts";
import { Recycler } from "../../../ledger/indexes/recycler.ts";
import { allocateOnHeap } from "../../../ledger/indexes/slabs.ts";

export type SumsAndTotals = TotalsReport & {
  readonly shared: SumsReport;
  /** Accounts that lack a parent row. */
  readonly orphans: readonly string[];
};

/** Returns null if the ledger has no totals. */
export function* verifySumsAndTotals(disk: Disk): Work<SumsAndTotals | null> {
  if (!disk.store.settings.level.keepsTotals || disk.books.accounts.count === 0) return null;
  const totals = yield* verifyTotals(disk);
  const accounts = new BookAccounts(disk, 0, new Recycler(allocateOnHeap), 0);
  const scan = new ScanTables(disk, accounts);
  const shared = yield* new VerifySums(scan).run();
  return { ...totals, shared, orphans: yield* verifyParents(scan) };
}
