/** A release run resumes (scripts/stages.mjs), but never claims a stage that has not passed on this very commit. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";

let folder = "";

const git = (...args: string[]) =>
  execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@localhost", ...args], {
    cwd: folder,
  });
const commit = () => git("commit", "--quiet", "--no-gpg-sign", "--allow-empty", "--message=test");

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-stages-"));
  writeFileSync(join(folder, ".gitignore"), "build/\n");
  git("init", "--quiet");
  git("add", ".");
  commit();
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Runs the stages a, b and c, of which b returns the given expression. Returns those that ran, and the exit code. */
function run(b = "true", only: string[] = [], settings = {}): string {
  const program = `
    import { writeFileSync } from "node:fs";
    import { runStages } from "${pathToFileURL(resolve("scripts", "stages.mjs"))}";
    const stages = { a: () => true, b: () => ${b}, c: () => true };
    process.exitCode = runStages(stages, { only: ${JSON.stringify(only)}, record: "build/record" }) ? 0 : 1;`;
  const { stdout, status } = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
    cwd: folder,
    env: { ...process.env, ...settings },
    encoding: "utf8",
  });
  return `${stdout.match(/(?<=^stage ).*/gm)?.join("") ?? "none"} ${status}`;
}

test("only the stages that failed or never ended run again", () => {
  expect(run("process.exit(9)")).toBe("ab 9");
  expect(run("false")).toBe("bc 1");
  expect(run()).toBe("b 0");
  expect(run()).toBe("none 0");
});

test("a named stage runs again, and its failure replaces its success", () => {
  expect(run()).toBe("abc 0");
  expect(run("false", ["b"])).toBe("b 1");
  expect(run()).toBe("b 0");
  expect(run("true", ["d"])).toBe("none 1");
});

test("another commit, or other settings, start anew", () => {
  expect(run()).toBe("abc 0");
  commit();
  expect(run()).toBe("abc 0");
  expect(run("true", [], { PACIOLI_OUTAGES: "1" })).toBe("abc 0");
});

test("a changed working copy neither uses the record nor adds to it", () => {
  expect(run("false")).toBe("abc 1");
  writeFileSync(join(folder, "new"), "");
  expect(run()).toBe("abc 0");
  git("clean", "--force");
  expect(run()).toBe("b 0");
});

test("a change during a stage ends the run, and that stage does not count", () => {
  expect(run('writeFileSync("new", "") ?? true')).toBe("ab 1");
  git("clean", "--force");
  expect(run()).toBe("bc 0");
});
