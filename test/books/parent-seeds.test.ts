/**
 * Seeds of growing-names.ts, with restarts and the raise to level 8. The model judges every answer, and a second ledger without
 * the kernel must write the same replies and blocks. Each canary gives a stale answer about what is below a name.
 */
import { afterEach, expect, test, vi } from "vitest";
import type { Work } from "../../src/ledger/books/disk.ts";
import { EntryKernel } from "../../src/ledger/books/entry-kernel.ts";
import { LoneTerms } from "../../src/ledger/books/lone-terms.ts";
import { Parents } from "../../src/ledger/books/parents.ts";
import { PlannedAccounts } from "../../src/ledger/books/planned-accounts.ts";
import { RecordIndex } from "../../src/ledger/books/record-index.ts";
import { loadAddon } from "../../src/native/addon.ts";
import { replacing } from "../simulator/canaries/patch.ts";
import { seedsBeforeStale } from "../simulator/seeds/search.ts";
import { everyNthSeed, sweep } from "../support/sweeps.ts";
import { needs } from "../support/systems.ts";
import { GrowingNames } from "./growing-names.ts";
import { Rig } from "./rig.ts";

afterEach(() => vi.restoreAllMocks());

function runSeed(seed: number): Promise<void> {
  const rig = new Rig(seed, { level: 7, twin: true, cutRows: 1000 });
  rig.harness.kernels = loadAddon();
  rig.dropKernelOfTwin();
  return new GrowingNames(rig).run();
}

/** Puts `bug` in the place of a method, which may be private. It gets the object, and a call of the real method. */
function plant<Owner extends object, Result>(
  { prototype }: { prototype: Owner },
  name: string,
  bug: (owner: Owner, real: () => Result) => Result,
): void {
  const methods = prototype as Record<string, (...values: unknown[]) => Result>;
  const real = methods[name]!;
  vi.spyOn(methods, name).mockImplementation(function (this: Owner, ...values) {
    return bug(this, () => real.apply(this, values));
  });
}

const canaries: Record<string, () => void> = {
  "an account gets no parent rows": () =>
    plant(Parents, "gather", (parents) => {
      parents["keysEnd"].fill(0);
      return 0;
    }),
  "missing parent rows count as proof before the pass has ended": () =>
    plant(Parents, "begin", (parents) => {
      parents.areCurrent = parents.areKept;
    }),
  "a start takes the pass for ended": () =>
    plant(Parents, "load", function* (parents, real: () => Work): Work {
      yield* real();
      if (parents.areKept) parents.next = parents["parts"].accounts.table.count;
    }),
  "a guard misses what an earlier entry of its request has opened": () =>
    plant(RecordIndex, "addAncestors", (index, real) => {
      real();
      index.opened.clear();
    }),
  "a guard misses what an earlier entry of its list will open": () =>
    plant(PlannedAccounts, "openedIn", () => []),
  "a refused list leaves its accounts below their parents": () =>
    plant(PlannedAccounts, "clear", (planned, real) => {
      const kept = planned.areBooked ? [] : [...planned["opened"]];
      real();
      for (const [name, slots] of kept) planned["opened"].set(name, slots);
    }),
};

const kernelCanaries: Record<string, () => void> = {
  "the kernel misses what an earlier entry of its request has opened": () =>
    plant(RecordIndex, "addTerm", (index, real) =>
      index["disk"].store.settings.level.keepsParents
        ? replacing(index, "loneTerms", null, real)
        : real(),
    ),
  "a name with nothing below it vouches for another with the same term": () =>
    plant(EntryKernel, "sift", function* (kernel, real: () => Work): Work {
      kernel["loneTerms"].forget = () => {};
      yield* real();
      kernel["loneTerms"].forget = LoneTerms.prototype.forget;
    }),
};

const objection = /^(wrong balances|result \d+ is|an accepted entry is accepted again)/;
const passedSeeds = new Set<number>();

async function expectToPass(seed: number): Promise<void> {
  if (!passedSeeds.has(seed)) await runSeed(seed);
  passedSeeds.add(seed);
}

/** As in the simulator, a failure counts only if it is an objection, and the seed passes without the canary. */
async function expectToFind(install: () => void): Promise<void> {
  install();
  let seed = 1;
  const search = async (): Promise<void> => {
    for (; seed <= seedsBeforeStale; seed += 1) await runSeed(seed);
  };
  await expect(search()).rejects.toThrow(objection);
  vi.restoreAllMocks();
  await expectToPass(seed);
}

test.each(everyNthSeed(50, 100))(
  "guards and balances count all below a name in seed %i",
  sweep,
  expectToPass,
);

test.each(Object.keys(canaries))("ten seeds find that %s", (what) => expectToFind(canaries[what]!));

test.each(Object.keys(kernelCanaries))("ten seeds find that %s", needs("addon"), (what) =>
  expectToFind(kernelCanaries[what]!),
);
