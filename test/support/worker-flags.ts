/**
 * V8 options for the processes that run test files. Tests open thousands of short-lived ledgers, and the memory of each
 * causes several full garbage collections. These options make a collection cheaper, and keep compiled code through it.
 * Servers and commands that tests start do not get them, so those run as they do for users.
 */
import { execFileSync } from "node:child_process";

const wanted = [
  // The other processors are busy with other files.
  "--single-threaded-gc",
  // Marking then takes longer, so that one collection covers more allocations.
  "--no-incremental-marking-task",
  "--min-semi-space-size=16",
  // Code and object layouts age by collections, and the next ledger needs them again.
  "--no-flush-bytecode",
  "--retain-maps-for-n-gc=1000",
  // Most functions run too briefly to repay optimisation.
  "--interrupt-budget=1000000",
];

const known = execFileSync(process.execPath, ["--v8-options"], { encoding: "utf8" });

/** Options come and go between versions of V8, and Node.js does not start with an unknown one. */
export const workerFlags = wanted.filter((flag) =>
  known.includes(`\n  ${flag.replace("--no-", "--").split("=")[0]} (`),
);
