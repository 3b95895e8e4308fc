/**
 * What tests may need that some machines lack, as probe-machine.mjs finds it. These are the only reasons to leave a
 * test out of `npm test`, which names them in its last line.
 *
 *     test("the addon refuses shared memory", needs("addon"), () => …);
 *
 * If PACIOLI_MAY_LACK is set, as in CI, it lists the features that may be missing, and the lack of another is an error.
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { TestOptions } from "vitest";

type Feature =
  | "addon"
  | "ring"
  | "linuxAbi"
  | "directIo"
  | "uncachedReads"
  | "cachedPages"
  | "alignedReads"
  | "storedZeros"
  | "localDisk"
  | "proc"
  | "devices"
  | "symbolicLinks"
  | "removalOfOpenFiles"
  | "freedPages"
  | "memoryLimit"
  | "signals"
  | "loopDevices"
  | "testHosts"
  | "root";

declare module "vitest" {
  interface TaskMeta {
    /** Why the test is skipped, for scripts/test.mjs. */
    lack?: string;
  }
}

// vitest.config.ts loads this file first, so a run probes once and its workers inherit the result.
process.env["PACIOLI_PROBED"] ??= execFileSync(
  process.execPath,
  [join(import.meta.dirname, "probe-machine.mjs")],
  { encoding: "utf8" },
);
const lacks: Record<Feature, string | null> = JSON.parse(process.env["PACIOLI_PROBED"]);

const mayLack = process.env["PACIOLI_MAY_LACK"]?.split(",");
for (const [feature, lack] of Object.entries(lacks)) {
  if (lack === null || mayLack === undefined || mayLack.includes(feature)) continue;
  throw new Error(
    `this run demands every feature, but ${lack}; use another machine, or add '${feature}' to PACIOLI_MAY_LACK.`,
  );
}

export const has = Object.fromEntries(
  Object.entries(lacks).map(([feature, lack]) => [feature, lack === null]),
) as Readonly<Record<Feature, boolean>>;

/** Options for a test, or a group of tests, that is skipped without one of these. */
export function needs(...features: Feature[]): Pick<TestOptions, "skip" | "meta"> {
  const unknown = features.find((feature) => !(feature in lacks));
  if (unknown !== undefined)
    throw new Error(`there is no feature '${unknown}'; they are: ${Object.keys(lacks).join(" ")}`);
  const lack = features.map((feature) => lacks[feature]).find((each) => each !== null);
  return lack === undefined ? {} : { skip: true, meta: { lack } };
}

/** The cases of a table that need a feature, or none without it. */
export function casesWith<const Case>(feature: Feature, ...cases: Case[]): Case[] {
  return has[feature] ? cases : [];
}
