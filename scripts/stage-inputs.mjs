// Tells whether the working copy differs from a commit in a file that a stage of scripts/stages.mjs reads.
//
// A stage reads every file, with these exceptions:
// - With `readsManual: false`, it does not read the manual.
// - With `testFiles`, it reads no other `*.test.ts`, and no helper in test/ that only those others name. Nor does it read
//   the two scripts that keep the record, or the script of another stage that only scripts/test.mjs names. It reads
//   .ci/simulate only if its command says so; test/support/stages.test.ts checks that no other program runs that file.
//
// Invariant: a file counts when in doubt. So does a helper that no file names, because a program may compute its path.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { posix } from "node:path";

const programPatterns = ["*.ts", "*.mjs", "*.cjs", "*.js"];
const seedSets = ".ci/simulate";
const keepsRecord = ["scripts/stages.mjs", "scripts/stage-inputs.mjs"];

const isManual = (path) => /^docs\/|^[^/]+\.md$/.test(path);
const isTest = (path) => path.endsWith(".test.ts");
/** The build compiles the simulator into the command, so tests use it without naming its files. */
const isHelper = (path) => /^test\/(?!simulator\/).*\.ts$/.test(path) && !isTest(path);

/** Returns the output, or null if git fails. It takes no lock that could disturb a commit. */
export function git(...args) {
  const { status, stdout } = spawnSync("git", ["--no-optional-locks", ...args], {
    encoding: "utf8",
  });
  return status === 0 ? stdout.trimEnd() : null;
}

const listed = (command, ...args) =>
  git(command, "-z", ...args)
    ?.split("\0")
    .filter(Boolean);

/** Returns the helpers that each program names in a string: by a path, as "power/main", or by a file's name alone. */
function namedHelpers() {
  const programs = (listed("ls-files", ...programPatterns) ?? []).filter(existsSync);
  const helpers = new Set(programs.filter(isHelper));
  const byName = Map.groupBy(helpers, (path) => posix.basename(path));
  const namedBy = (file) =>
    [...readFileSync(file, "utf8").matchAll(/(?<=["'`])[\w./-]+(?=["'`])/g)]
      .flatMap(
        ([name]) =>
          byName.get(name) ?? [posix.join(posix.dirname(file), name), name, `test/${name}.ts`],
      )
      .filter((path) => helpers.has(path));
  return new Map(programs.map((file) => [file, namedBy(file)]));
}

function reachedFrom(roots, named) {
  const reached = new Set(roots);
  for (const file of reached) for (const helper of named.get(file) ?? []) reached.add(helper);
  return reached;
}

/** Whether no program but the list of stages names that script, even in a comment. */
function isUnnamed(script) {
  const programs = [...programPatterns, seedSets, ":!scripts/test.mjs", `:!${script}`];
  const search = [
    "--no-optional-locks",
    "grep",
    "--quiet",
    "-F",
    posix.basename(script),
    "--",
    ...programs,
  ];
  return spawnSync("git", search).status === 1;
}

/** Returns, by the name of each stage, a function that says whether the stage reads a path. */
export function readersOf(stages) {
  const named = namedHelpers();
  const files = [...named.keys()];
  const ofTests = reachedFrom(files.filter(isTest), named);
  const others = files.filter((file) => !ofTests.has(file));
  const words = new Set(Object.values(stages).flatMap(({ command }) => command));
  const scripts = files
    .filter((file) => /^scripts\//.test(file) && words.has(file))
    .filter(isUnnamed);
  const readerOf = ({ command, readsManual = true, testFiles }) => {
    const reached = testFiles && reachedFrom([...others, ...testFiles], named);
    return (path) => {
      if (isManual(path)) return readsManual;
      if (!reached) return true;
      if (path === seedSets || scripts.includes(path)) return command.includes(path);
      return isTest(path) || ofTests.has(path) ? reached.has(path) : !keepsRecord.includes(path);
    };
  };
  return Object.fromEntries(Object.entries(stages).map(([name, stage]) => [name, readerOf(stage)]));
}

/** Whether all files for which `reads` holds are as in that commit. It is false if git cannot tell. */
export function isAsIn(commit, reads) {
  const committed = listed("diff", "--name-only", "--no-renames", `${commit}`, "HEAD", "--");
  const edited = listed("status", "--porcelain", "--no-renames", "--untracked-files=all");
  if (committed === undefined || edited === undefined) return false;
  return ![...committed, ...edited.map((line) => line.slice("XY ".length))].some(reads);
}
