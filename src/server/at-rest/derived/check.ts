/**
 * Compares what a ledger has derived with the rows that it comes from, in the checkpoint of a file at rest. Checksums
 * cannot show that a bug has written a wrong index or balance. The grid must have passed its integrity check.
 */
import { Disk, type Work } from "../../../ledger/books/disk.ts";
import { defaultReadBudgets } from "../../../ledger/books/read-budgets.ts";
import { allocateOnHeap } from "../../../ledger/indexes/slabs.ts";
import { LedgerState } from "../../../ledger/ledger-state.ts";
import { allocateSparse, canDiscard, discardPages } from "../../../native/system/memory.ts";
import { rootIsEmpty } from "../../../storage/checkpoint/root.ts";
import type { StorageEngine } from "../../../storage/engine.ts";
import type { DataFileLayout } from "../../../wal/data-file.ts";
import type { SuperblockContent } from "../../../wal/inspect.ts";
import type { StoppedFile } from "../file-at-rest.ts";
import { openEngine } from "../grid.ts";
import { type BalancesReport, verifyBalances } from "./balances.ts";
import { type IdsReport, verifyIds } from "./ids.ts";
import { scanLimits } from "./scan.ts";
import { type SumsAndTotals, verifySumsAndTotals } from "./totals.ts";

/** An eighth of it caches blocks, which is enough for the current block and filters of every run. */
const cacheBytes = 64 * 2 ** 20;

/** With a cache, pages are read only on demand. As in a server, only the addon can give their memory back. */
const pageCache = {
  limitBytes: 0,
  memory: {
    allocateWords: (count: number) =>
      canDiscard() ? allocateSparse(4 * count).words : allocateOnHeap(count),
    discard: discardPages,
  },
};

interface Checkpoint {
  readonly file: StoppedFile;
  readonly layout: DataFileLayout;
  readonly superblock: SuperblockContent;
}

type OnProgress = (step: string, done: number, all: number) => void;

/** A part is null if it was not checked. */
export interface DerivedReport {
  readonly totals: SumsAndTotals | null;
  readonly ids: IdsReport | null;
  readonly balances: BalancesReport | null;
}

/**
 * @param parts - What to check.
 * @returns A sentence if the checkpoint cannot be read, and null if none was written yet.
 */
export async function checkDerived(
  { file, layout, superblock }: Checkpoint,
  parts: readonly (keyof DerivedReport)[],
  onProgress: OnProgress,
): Promise<DerivedReport | string | null> {
  if (rootIsEmpty(superblock.storageRoot)) return null;
  let end: (result: DerivedReport | string) => void = () => {};
  const onDamaged = ({ name }: { name: string }): void => end(`${name} can no longer be read.`);
  const engine = await openEngine(file, layout, superblock, { pageCache, cacheBytes, onDamaged });
  if (typeof engine === "string") return engine;
  return new Promise((resolve, reject) => {
    end = resolve;
    const resume = (): void => {
      try {
        const step = work.next();
        if (step.done) end(step.value);
      } catch (error) {
        reject(error);
      }
    };
    const work = verifyDerived(engine, resume, parts, onProgress);
    resume();
  });
}

/** @param onRead - Called when the work can go on after a wait. */
export function* verifyDerived(
  engine: StorageEngine,
  onRead: () => void,
  parts: readonly (keyof DerivedReport)[],
  onProgress: OnProgress,
  limits = scanLimits,
): Work<DerivedReport> {
  const options = { allocateWords: allocateOnHeap, seed: 0, accountIdsMax: 0 };
  const state = new LedgerState(engine, options);
  const disk = new Disk(state, engine, engine.books, onRead, defaultReadBudgets);
  const step = (name: string) => (done: number, all: number) => onProgress(name, done, all);
  return {
    ids: parts.includes("ids") ? yield* verifyIds(engine, disk, limits, step("ids")) : null,
    balances: parts.includes("balances")
      ? yield* verifyBalances(disk, limits, step("balances"))
      : null,
    totals: parts.includes("totals") ? yield* verifySumsAndTotals(disk) : null,
  };
}
