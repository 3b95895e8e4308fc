import { readdirSync, readFileSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { plainExports } from "./test/support/plain-exports.ts";
import "./test/support/systems.ts";
import { tierOf } from "./test/support/tiers.ts";
import { workerFlags } from "./test/support/worker-flags.ts";

/** scripts/test.mjs sets it. Without it every file is included, so `npx vitest run FILE` runs any file. */
const tier = process.env["PACIOLI_TIER"];

/** A worker, with its share of Vitest itself and of the servers that it starts, needs up to 1 GiB. */
const memoryBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
const workersMax = Math.max(1, Math.min(4, Math.round(memoryBytes / 2 ** 30)));

/**
 * Starting a process, loading the code and optimising it takes longer than most files run, so the files of a group
 * share processes. A file must therefore close what it opens. The groups run in this order.
 */
const groups = {
  /** Installs packages from the registry. */
  registry: waiting(true),
  /** Files that change or measure their process get one each. */
  isolated: waiting(true),
  /** Real servers and sockets. */
  servers: waiting(false),
  /** Mostly embedded ledgers and commands in the test's own process. */
  books: waiting(false),
  /** The simulator adds its probes to the classes of the product. */
  simulator: computing(),
  /** Disks and networks in memory. Three groups, because a process slows down as its heap grows. */
  replicas: computing(),
  ledger: computing(),
  storage: computing(),
};

/** Long tests wait for disks and clocks much of their time, and four files keep two processors busy. Quick ones do not. */
function waiting(isolate: boolean) {
  if (tier === "quick") return { ...computing(), isolate };
  return { isolate, maxWorkers: workersMax, sequence: { groupOrder: 1 }, include: [] as string[] };
}

/** More processes than processors would only compile the same code more often. */
function computing() {
  const maxWorkers = Math.min(workersMax, availableParallelism());
  return { isolate: false, maxWorkers, sequence: { groupOrder: 2 }, include: [] as string[] };
}

const changesProcess =
  /\bvi\b|preventOverlap|useChecksumImplementation|process\.env\[[^\]]*\] = |\/proc\/self\//;

function groupOf(path: string, text: string): keyof typeof groups {
  if (path === "test/package/install.test.ts" || /\binstallOfficial\b/.test(text))
    return "registry";
  if (changesProcess.test(text) || /^\w+\/(io|life)\//.test(path)) return "isolated";
  if (tier === "long" && /^test\/(books|export|restore)\//.test(path)) return "books";
  if (/^test\/(exhaustive|simulator)\//.test(path)) return "simulator";
  if (/^\w+\/(bus|consensus|model|replica)\//.test(path)) return "replicas";
  if (/^\w+\/(conformance|ledger|protocol|reference)\//.test(path)) return "ledger";
  return /^\w+\/(core|storage|wal|wire)\//.test(path) ? "storage" : "servers";
}

for (const folder of ["src", "test"]) {
  const names = readdirSync(join(import.meta.dirname, folder), {
    recursive: true,
    encoding: "utf8",
  });
  for (const name of names.filter((each) => each.endsWith(".test.ts"))) {
    const path = join(folder, name).replaceAll("\\", "/");
    const text = readFileSync(join(import.meta.dirname, path), "utf8");
    if (!tier || tier === tierOf(path, text)) groups[groupOf(path, text)].include.push(path);
  }
}

/** Files that take longest, the longest first. One that began last would leave the other processors idle. */
const longest = [
  "test/native/sanitizers.test.ts",
  "test/interop/official-client.test.ts",
  "test/process/soak.test.ts",
  "test/process/upgrades.test.ts",
  "test/docs/samples.test.ts",
  "test/feeds/sink-faults.test.ts",
  "test/process/cluster.test.ts",
  "test/console/browser.test.ts",
  "test/process/restore.test.ts",
  "test/interop/cluster.test.ts",
  "test/interop/conformance.test.ts",
  "test/process/catch-up.test.ts",
  "test/releases/data-files.test.ts",
  "test/process/disk-full.test.ts",
  "test/restore/undo-cluster.test.ts",
  "test/restore/way-back.test.ts",
  "test/interop/fuzz.test.ts",
  "test/cli/server-process.test.ts",
  "test/cli/local-cluster.test.ts",
  "test/process/crash.test.ts",
  "test/process/stalled-log.test.ts",
  "test/simulator/canaries/finding.test.ts",
  "test/simulator/failures.test.ts",
  "test/simulator/moments.test.ts",
  "test/simulator/clients/clients.test.ts",
  "test/replica/weakened.test.ts",
  "test/replica/bit-flip.test.ts",
  "test/ledger/long-model.test.ts",
  "test/ledger/model.test.ts",
  "test/ledger/large-rows.test.ts",
  "test/storage/engine.test.ts",
  "test/replica/recorded-crash.test.ts",
  "test/replica/crash.test.ts",
  "test/storage/repair.test.ts",
  "test/storage/state-sync.test.ts",
];

/**
 * Where vitest does not know yet how long files take, as in a fresh clone, it goes by their size. The files of a group
 * stay together: vitest ends a process when a file of another group is next.
 */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const place = ({ moduleId, project }: TestSpecification): number => {
      const found = longest.findIndex((name) => moduleId.endsWith(`/${name}`));
      const group = Object.keys(groups).indexOf(project.name);
      return group * (longest.length + 1) + (found === -1 ? longest.length : found);
    };
    return (await super.sort(files)).sort((a, b) => place(a) - place(b));
  }
}

export default defineConfig({
  plugins: [plainExports],
  test: {
    projects: Object.entries(groups).map(([name, group]) => ({
      extends: true,
      // Parsing extra certificates can triple the time that Node takes to start, and only npm uses TLS here.
      test: { name, ...group, env: name === "registry" ? {} : { NODE_EXTRA_CA_CERTS: "" } },
    })),
    tags: [
      { name: "sweep", description: "Has two sizes; see test/support/sweeps.ts." },
      { name: "quick" },
      { name: "nightly" },
    ],
    runner: "test/support/runner.ts",
    setupFiles: ["test/support/seeds.ts", "test/support/equal-bytes.ts"],
    // Only for tests that hang: many start processes or sweep thousands of cases, and the machine may have other work.
    // It is well below the limit of .ci/run, so that the report names the test.
    testTimeout: process.env["PACIOLI_WHOLE_SWEEPS"] === "1" ? 4_800_000 : 900_000,
    hookTimeout: 900_000,
    pool: "forks",
    execArgv: workerFlags,
    // Otherwise each group, in each run, would translate the same sources again. Entries are found by a file's content.
    fsModuleCache: true,
    sequence: { sequencer: LongestFirst },
  },
});
