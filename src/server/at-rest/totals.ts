/** Compares the maintained totals of groups and the sums of shared limits with their accounts, in the checkpoint of a file at rest. */
import { BookAccounts } from "../../ledger/books/book-accounts.ts";
import { Disk, type Work } from "../../ledger/books/disk.ts";
import { defaultReadBudgets } from "../../ledger/books/read-budgets.ts";
import { ScanTables } from "../../ledger/books/scan-tables.ts";
import { type SumsReport, VerifySums } from "../../ledger/books/shared/verify.ts";
import { type TotalsReport, verifyTotals } from "../../ledger/books/totals/verify.ts";
import { verifyParents } from "../../ledger/books/verify-parents.ts";
import { Recycler } from "../../ledger/indexes/recycler.ts";
import { allocateOnHeap } from "../../ledger/indexes/slabs.ts";
import { LedgerState } from "../../ledger/ledger-state.ts";
import { rootSettings } from "../../storage/checkpoint/root.ts";
import type { DataFileLayout } from "../../wal/data-file.ts";
import type { SuperblockContent } from "../../wal/inspect.ts";
import type { StoppedFile } from "./file-at-rest.ts";
import { openEngine } from "./grid.ts";

/** With a cache, pages are read only on demand. So a ledger's plain accounts take no memory. */
const pageCache = { limitBytes: 0, memory: { allocateWords: allocateOnHeap, discard: () => {} } };

export type SumsAndTotals = TotalsReport & {
  readonly shared: SumsReport;
  /** Accounts that lack a parent row. */
  readonly orphans: readonly string[];
};

function* verify(disk: Disk): Work<SumsAndTotals> {
  const totals = yield* verifyTotals(disk);
  const accounts = new BookAccounts(disk, 0, new Recycler(allocateOnHeap), 0);
  const scan = new ScanTables(disk, accounts);
  const shared = yield* new VerifySums(scan).run();
  return { ...totals, shared, orphans: yield* verifyParents(scan) };
}

/** For a grid that has passed its integrity check. Null if it has no totals, or a sentence if they cannot be read. */
export async function checkTotals(
  file: StoppedFile,
  layout: DataFileLayout,
  superblock: SuperblockContent,
): Promise<SumsAndTotals | string | null> {
  if (!rootSettings(superblock.storageRoot)?.level.keepsTotals) return null;
  let end: (result: SumsAndTotals | string) => void = () => {};
  const onDamaged = (): void => end("a block that the totals of groups need cannot be read.");
  const engine = await openEngine(file, layout, superblock, { pageCache, onDamaged });
  if (typeof engine === "string") return engine;
  if (engine.books.accounts.count === 0) return null;
  const state = new LedgerState(engine, {
    allocateWords: allocateOnHeap,
    seed: 0,
    accountIdsMax: 0,
  });
  return new Promise((resolve) => {
    end = resolve;
    const resume = (): void => {
      const step = work.next();
      if (step.done) end(step.value);
    };
    const work = verify(new Disk(state, engine, engine.books, resume, defaultReadBudgets));
    resume();
  });
}
