/**
 * `pacioli simulate`: whole clusters on simulated time, networks and disks, from seeds. The simulator
 * is a test: it is compiled beside the command and loaded when it is asked for.
 */

import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { replicasMax } from "../../core/limits.ts";
import { nearest } from "../../formats/terminal/nearest.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { projectRoot } from "../../service/project-root.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { choice, flag, integer, text, u128 } from "../options.ts";
import { npm, userPath } from "../paths.ts";

/** What is used here of test/simulator/driver.ts. */
interface Simulator {
  readonly faultKinds: readonly string[];
  readonly canaryNames: readonly string[];
  readonly backupFaultKinds: readonly string[];
  readonly backupCanaryNames: readonly string[];
  readonly goalNames: readonly string[];
  /** The value of `--faults`, or what of it is neither a number nor a kind. */
  parseFaults(text: string): object | string;
  drive(options: Readonly<Record<string, unknown>>, terminal: Terminal): Promise<number>;
}

const compiled = join(projectRoot, "build", "simulator");
const driver = join(compiled, "test", "simulator", "driver.js");

const seedMax = 2n ** 64n - 1n;

const checksums = { addon: "native", typescript: "portable" } as const;

const options = {
  seed: u128({ help: "Run only this seed" }),
  seeds: integer({ help: "Run this many seeds", min: 1, max: 1_000_000_000, initial: 20 }),
  "first-seed": u128({
    help: "Run consecutive seeds, starting with this one",
    defaultText: "random",
  }),
  minutes: integer({ help: "Run seeds for this many minutes instead", min: 1, max: 1_000_000 }),
  replicas: integer({
    help: "Replicas of every cluster",
    min: 1,
    max: replicasMax,
    defaultText: "set by the seed",
  }),
  backup: flag("Simulate backups, their copies and restores instead"),
  resize: flag("Simulate resizes and promotions of standbys instead"),
  machines: flag("Move, rebuild, restore and clone machines in every seed"),
  names: flag("Change names and addresses, and silence links, in every seed"),
  mixed: flag("Start every cluster with members of the previous release"),
  books: flag("Post journal entries in every seed"),
  copies: flag("Copy records and read the feed in every seed"),
  without: text({
    help: "Comma-separated fault kinds to disable; an unknown name lists them",
    valueName: "KINDS",
  }),
  clients: integer({
    help: "With --seed: number of clients that send requests",
    min: 1,
    max: 1000,
    defaultText: "all",
  }),
  ops: integer({
    help: "With --seed: stop when the log has this many ops",
    min: 1,
    max: 1_000_000,
    defaultText: "set by the seed",
  }),
  safety: integer({
    help: "With --seed: inject faults for at most this many simulated seconds",
    min: 0,
    max: 1_000_000,
    defaultText: "set by the seed",
  }),
  earlier: integer({
    help: "With --seed: inject faults this many seconds earlier",
    min: 0,
    max: 1_000_000,
    defaultText: "0",
  }),
  faults: text({
    help:
      "With --seed: inject only these faults: numbers from the log, loss, duplication, " +
      "reordering, corruption or reset; 'none' disables all",
    valueName: "LIST",
  }),
  shrink: flag("With --seed: minimize the failing run and print the command that reproduces it"),
  canary: text({
    help: "Inject this deliberate bug into every replica; an unknown name lists them",
    valueName: "NAME",
  }),
  canaries: flag("Check that every deliberate bug, or the one given by --canary, is found"),
  record: flag("With --canaries: replace the stale seeds in the table that the tests use"),
  ci: flag("With --canaries: only the seeds that CI checks"),
  twice: flag("Run every seed twice and compare the digests"),
  jobs: integer({
    help: "Processes that share the seeds",
    min: 1,
    max: 256,
    defaultText: "one per processor",
  }),
  checksum: choice(["addon", "typescript"], {
    help: "Checksums of all replicas; the digests are the same",
    defaultText: "set by the seed",
  }),
  json: flag("Print the summary as JSON"),
  "add-to": text({
    help: "Merge the summary into this file, creating it if needed",
    valueName: "PATH",
  }),
  log: flag("With --seed: one line per event"),
  trace: text({
    help: "With --seed: write the events to this file as MessagePack",
    valueName: "PATH",
  }),
  html: text({
    help: "With --seed: write an HTML timeline to this file",
    valueName: "PATH",
  }),
  "save-disks": text({
    help: "With --seed: save the final disk images for 'pacioli inspect'",
    valueName: "FOLDER",
  }),
};

/** Options that say something about one seed. */
const oneSeedOnly = [
  "log",
  "trace",
  "html",
  "save-disks",
  "clients",
  "ops",
  "safety",
  "earlier",
  "faults",
  "shrink",
] as const;

const notForMachines = [
  "mixed",
  "books",
  "copies",
  ...oneSeedOnly.filter((name) => name !== "log" && name !== "trace"),
];

const notForNames = [...notForMachines, "machines", "without"];

const notForBackups = [...notForMachines, "machines", "names"];

const notForResizes = [...notForBackups, "backup", "canary", "canaries", "without"];

/** Other options change what a seed does, so a test could not repeat what was recorded. */
const forRecording = ["canaries", "record", "ci", "canary", "jobs", "json"];

export const simulateCommand = defineCommand({
  name: "simulate",
  summary: "Test clusters on simulated machines",
  description:
    "Runs the real code on simulated clocks, networks and disks, injects survivable faults, " +
    "and checks every reply and every replica against a model. The seed determines the whole " +
    "run, so failures are reproducible. Exit code 1 when a seed failed.",
  options,
  positionals: [],
  examples: [
    "pacioli simulate",
    "pacioli simulate --seed=42 --log",
    "pacioli simulate --seed=42 --html=seed-42.html",
    "pacioli simulate --seed=42 --shrink",
    "pacioli simulate --minutes=60",
    "pacioli simulate --seeds=100 --first-seed=1 --replicas=3 --without=rot,latent",
    "pacioli simulate --canaries",
    "pacioli simulate --canaries --record --ci",
    "pacioli simulate --backup --seeds=100",
  ],
  async run(values, _positionals, terminal, parsed) {
    const { seed, backup, resize } = values;
    const firstSeed = values["first-seed"];
    for (const [name, value] of [
      ["seed", seed],
      ["first-seed", firstSeed],
    ] as const) {
      if (value !== undefined && value > seedMax) {
        throw new CommandError(`--${name} must be below 2^64, not '${value}'.`);
      }
    }
    checkRecording(values, parsed.given);
    for (const [kind, names] of [
      ["resize", notForResizes],
      ["backup", notForBackups],
      ["machines", notForMachines],
      ["names", notForNames],
    ] as const) {
      const unfit = names.find((name) => values[kind] && parsed.given.has(name));
      if (unfit !== undefined) {
        throw new CommandError(`--${unfit} does not apply to --${kind}; leave one of them out.`);
      }
    }
    if ((values.machines || values.names) && values.replicas === 1) {
      const kind = values.names ? "names" : "machines";
      throw new CommandError(`--${kind} needs a cluster; give --replicas=2 or more.`);
    }
    if (seed === undefined) {
      for (const name of oneSeedOnly) {
        if (parsed.given.has(name)) {
          throw new CommandError(`--${name} applies to one seed; give --seed=N as well.`);
        }
      }
    }
    for (const mode of ["shrink", "canaries"] as const) {
      const output = ["html", "save-disks"].find((name) => parsed.given.has(name));
      if (values[mode] && output !== undefined) {
        throw new CommandError(`--${output} records a single run; use it without --${mode}.`);
      }
    }
    const simulator = await load();
    const kinds = backup ? simulator.backupFaultKinds : simulator.faultKinds;
    const canaries = backup ? simulator.backupCanaryNames : simulator.canaryNames;
    const without = values.without === undefined ? [] : values.without.split(",");
    for (const kind of without) check("fault kind", kind, kinds);
    if (values.canary !== undefined)
      check("canary", values.canary, values.record ? simulator.goalNames : canaries);
    const faults = values.faults === undefined ? undefined : simulator.parseFaults(values.faults);
    if (typeof faults === "string") {
      throw new CommandError(
        `--faults takes numbers of faults, loss, duplication, reordering, corruption and reset, not '${faults}'.`,
      );
    }
    return simulator.drive(
      {
        seed,
        seeds: values.seeds,
        firstSeed,
        minutes: values.minutes,
        replicas: values.replicas,
        backup,
        resize,
        machines: values.machines,
        names: values.names,
        mixed: values.mixed,
        books: values.books,
        copies: values.copies,
        without,
        cuts: {
          clients: values.clients,
          ops: values.ops,
          safety: values.safety,
          earlier: values.earlier,
          faults,
        },
        shrink: values.shrink,
        canary: values.canary,
        canaries: values.canaries,
        record: values.record,
        ci: values.ci,
        twice: values.twice,
        jobs: values.jobs ?? availableParallelism(),
        checksum: values.checksum === undefined ? undefined : checksums[values.checksum],
        json: values.json,
        addTo: values["add-to"] === undefined ? undefined : userPath(values["add-to"]),
        log: values.log,
        trace: values.trace === undefined ? undefined : userPath(values.trace),
        html: values.html === undefined ? undefined : userPath(values.html),
        saveDisks: values["save-disks"] === undefined ? undefined : userPath(values["save-disks"]),
        command: `${npm} run --silent pacioli -- simulate`,
      },
      terminal,
    );
  },
});

/** `npm start` leaves the simulator out of its build. */
function compile(): void {
  const script = join(projectRoot, "scripts", "build.mjs");
  if (!existsSync(script)) {
    throw new CommandError(
      "the simulator is not available: it comes with a clone of the project; run 'npm run build' there.",
    );
  }
  const args = [script, "--quiet", "--simulator"];
  // Standard output is for the results alone.
  if (spawnSync(process.execPath, args, { stdio: ["ignore", 2, 2] }).status !== 0) {
    throw new CommandError(
      "the simulator could not be compiled; see above, and run 'npm run build'.",
    );
  }
}

async function load(): Promise<Simulator> {
  if (!existsSync(join(compiled, ".stamp"))) compile();
  // It is compiled together with a copy of the sources, from which the addon is elsewhere.
  process.env["PACIOLI_ADDON_PATH"] ??= join(projectRoot, "build", "pacioli.node");
  return (await import(pathToFileURL(driver).href)) as Simulator;
}

function checkRecording(
  { canaries, record, ci }: Readonly<Record<"canaries" | "record" | "ci", boolean>>,
  given: ReadonlySet<string>,
): void {
  if (!record && !ci) return;
  const mode = record ? "--record" : "--ci";
  if (!canaries) throw new CommandError(`${mode} applies to canaries; give --canaries as well.`);
  const unfit = Object.keys(options).find(
    (name) => given.has(name) && !forRecording.includes(name),
  );
  if (unfit !== undefined) {
    throw new CommandError(`--${unfit} does not apply to ${mode}; leave one of them out.`);
  }
  if (ci && given.has("canary")) {
    throw new CommandError("--canary does not apply to --ci; leave one of them out.");
  }
}

function check(what: string, given: string, names: readonly string[]): void {
  if (names.includes(given)) return;
  const guess = nearest(given, names);
  const hint = guess === undefined ? `there are ${names.join(", ")}` : `did you mean '${guess}'?`;
  const end = guess === undefined ? "." : "";
  throw new CommandError(`there is no ${what} '${given}'; ${hint}${end}`);
}
