/**
 * `npm run exhaustive`: runs the searches with their full bounds, each in a process of its own
 * (docs/testing/README.md). It exits with 0 only if every search that it was asked for has ended as it must.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { useChecksumImplementation } from "../../src/native/kernels/checksum.ts";
import type { Canary } from "../simulator/canaries/canary.ts";
import { promiseCanaries } from "../simulator/canaries/promises.ts";
import { fullBounds as electionBounds, searchOfCanary } from "./elections/bounds.ts";
import { searchElections } from "./elections/search.ts";
import { fullBounds as recoveryBounds, searchRecovery } from "./recovery/search.ts";
import { stormCanaries } from "./storms/canaries.ts";
import { familyNames } from "./storms/families.ts";
import { fullSeeds, searchStorms } from "./storms/search.ts";

type Search = (canary?: Canary) => { cases: number; failure: string | null };

const searches = new Map<string, Search>();
for (const [name, bounds] of Object.entries(electionBounds)) {
  searches.set(name, (canary) => searchElections(bounds, canary));
}
searches.set("recovery", (canary) => searchRecovery(recoveryBounds, { canary }));
for (const family of familyNames) {
  searches.set(family, (canary) => searchStorms(family, fullSeeds, canary));
}

/** Each with the search that must find it, and a part of the failure. */
const canaries = new Map<string, [Canary, string, string?]>();
for (const canary of promiseCanaries) {
  canaries.set(canary.name, [canary, searchOfCanary[canary.name] ?? "recovery"]);
}
for (const canary of stormCanaries) {
  canaries.set(canary.name, [canary, canary.family, canary.reason]);
}

const usage = `Usage: npm run exhaustive -- [--canaries] [--jobs=COUNT] [NAME...]

Runs all searches, or those named: ${[...searches.keys()].join(", ")}.

  --canaries  Takes out each safety fix in turn instead, or those named. A search must then find the fault.
              ${[...canaries.keys()].join(", ")}
  --jobs      Runs so many searches side by side (default: one for each processor).`;

/** Returns whether the search of this name, or the search for this canary, has ended as it must. */
function runOne(name: string): boolean {
  useChecksumImplementation("native");
  const [canary, search, reason = ""] = canaries.get(name) ?? [undefined, name];
  const { cases, failure } = searches.get(search)!(canary);
  const { user, system } = process.cpuUsage();
  const cost = `${cases.toLocaleString("en-US")} cases, ${Math.round((user + system) / 1e6)} CPU s`;
  if (canary === undefined) {
    console.log(
      `${name}: ${failure === null ? `passed, ${cost}` : `FAILED after ${cost}\n${failure}`}`,
    );
    return failure === null;
  }
  const isFound = failure?.includes(reason) ?? false;
  console.log(`${name}: ${isFound ? "found" : "NOT FOUND"} by '${search}', ${cost}`);
  if (failure !== null) console.log(failure.replace(/^/gm, "    "));
  return isFound;
}

async function runAll(names: string[], jobs: number): Promise<void> {
  const runJob = async (): Promise<void> => {
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      const [code, signal] = await once(fork(process.argv[1]!, [name]), "exit");
      if (signal !== null) console.log(`${name}: FAILED, ended by ${signal}`);
      if (code !== 0) process.exitCode = 1;
    }
  };
  await Promise.all(Array.from({ length: jobs }, runJob));
}

/** Returns null for --help. */
function parseCommandLine(): { names: string[]; jobs: number } | null {
  const { values, positionals } = parseArgs({
    options: { canaries: { type: "boolean" }, jobs: { type: "string" }, help: { type: "boolean" } },
    allowPositionals: true,
  });
  if (values.help) return null;
  const known = [...(values.canaries ? canaries : searches).keys()];
  const unknown = positionals.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`There is no ${values.canaries ? "canary" : "search"} '${unknown}'`);
  const jobs = Number(values.jobs ?? availableParallelism());
  if (!(jobs >= 1)) throw new Error("--jobs needs a number of at least 1");
  return { names: positionals.length > 0 ? positionals : known, jobs };
}

if (process.send !== undefined) {
  process.exitCode = runOne(process.argv[2]!) ? 0 : 1;
} else {
  try {
    const asked = parseCommandLine();
    if (asked === null) console.log(usage);
    else await runAll(asked.names, asked.jobs);
  } catch (error) {
    console.error(`exhaustive: ${(error as Error).message.split(". ")[0]}; see --help.`);
    process.exitCode = 1;
  }
}
