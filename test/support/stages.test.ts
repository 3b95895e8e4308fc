/**
 * A release run resumes and runs stages side by side (scripts/stages.mjs), but never claims a stage that has not passed
 * on the files that it reads. Each test has a small repository, and lines of shell as its stages.
 */
import { execFileSync, spawnSync } from "node:child_process";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";

let folder = "";
let output = "";

const git = (...args: string[]) =>
  execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@localhost", ...args], {
    cwd: folder,
  });
const read = (path: string) => readFileSync(join(folder, path), "utf8");

function write(path: string, text = ""): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

function commit(): void {
  git("add", ".");
  git("commit", "--quiet", "--no-gpg-sign", "--allow-empty", "--message=test");
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "pacioli-stages-"));
  write(".gitignore", "build/\n");
  git("init", "--quiet");
  commit();
});
afterEach(() => rmSync(folder, { recursive: true }));

const shell = (line: string) => ({ command: ["sh", "-c", line] });

/** Runs the stages a, b and c, of which c does not read the manual. Returns those that started, and the exit code. */
function run(
  b = "true",
  { only = [] as string[], jobs = 1, settings = {}, others = {}, build = "true" } = {},
): string {
  const stages = {
    a: shell("true"),
    b: shell(b),
    c: { ...shell("true"), readsManual: false },
    ...others,
  };
  const options = JSON.stringify({ only, jobs, logs: "build", record: "build/record" });
  const program = `
    import { writeFileSync } from "node:fs";
    import { runStages } from "${pathToFileURL(resolve("scripts", "stages.mjs"))}";
    process.exitCode = await runStages(${JSON.stringify(stages)}, { ...${options}, build: () => ${build} }) ? 0 : 1;`;
  const { stdout, stderr, status, signal } = spawnSync(
    process.execPath,
    ["--input-type=module", "-e", program],
    {
      cwd: folder,
      env: { ...process.env, ...settings },
      encoding: "utf8",
      timeout: 300_000,
    },
  );
  output = stdout + stderr;
  return `${stdout.match(/(?<=^stage )\w/gm)?.join("") ?? "none"} ${status ?? signal}`;
}

test("only the stages that failed or never ended run again", () => {
  expect(run("kill -9 $PPID")).toBe("ab SIGKILL");
  expect(run("false")).toBe("bc 1");
  expect(run()).toBe("b 0");
  expect(run()).toBe("none 0");
  expect(output).toContain("3 of 3 stages passed");
});

test("a named stage runs again, and its failure or interruption replaces its success", () => {
  expect(run()).toBe("abc 0");
  expect(run("false", { only: ["b"] })).toBe("b 1");
  expect(run()).toBe("b 0");
  expect(run("kill -9 $PPID", { only: ["b"] })).toBe("b SIGKILL");
  expect(run()).toBe("b 0");
});

test("an unknown stage, a wrong number of jobs or a failed build starts nothing", () => {
  expect(run("true", { only: ["d"] })).toBe("none 1");
  expect(run("true", { jobs: 0 })).toBe("none 1");
  expect(run("true", { build: "false" })).toBe("none 1");
});

test("a stage fails if a signal ends it, or if its program is missing", () => {
  expect(run("kill -9 $$", { others: { a: { command: ["./missing"] } } })).toBe("abc 1");
  expect(run()).toBe("ab 0");
});

test("a change to any file outside the manual, or to a setting, voids every result", () => {
  const paths = ["src/a", "native/a", "test/docs/a.md", "scripts/a", ".ci/a", "package-lock.json"];
  for (const path of paths) write(path);
  commit();
  expect(run()).toBe("abc 0");
  for (const path of paths) {
    write(path, "changed");
    commit();
    expect(run(), path).toBe("abc 0");
  }
  expect(run("true", { settings: { PACIOLI_OUTAGES: "1" } })).toBe("abc 0");
});

test("a change to the manual voids only its readers, and the report names each result's commit", () => {
  const head = () => `${git("rev-parse", "HEAD")}`.trim();
  const first = head();
  expect(run()).toBe("abc 0");
  commit();
  expect(run()).toBe("none 0");
  write("README.md");
  write("docs/guide/start.md");
  commit();
  expect(run("true", { only: ["a"] })).toBe("a 0");
  expect(JSON.parse(read("build/record"))).toEqual({
    a: expect.objectContaining({ commit: head(), node: process.version }),
    c: expect.objectContaining({ commit: first }),
  });
  expect(run()).toBe("b 0");
});

test("a change to a test file voids only the stages that read it", () => {
  const others = {
    b: { ...shell("true"), testFiles: ["test/b.test.ts"] },
    c: { ...shell("true"), testFiles: [] },
  };
  const change = (path: string) => {
    write(path, "changed");
    commit();
    return run("true", { others });
  };
  write("test/b.test.ts");
  expect(change("src/a.test.ts")).toBe("abc 0");
  expect(change("test/other.test.ts")).toBe("a 0");
  write("test/b.test.ts", "changed");
  expect(run("true", { others })).toBe("ab 0");
  expect(change("test/b.test.ts")).toBe("ab 0");
  expect(change("test/helper.ts")).toBe("abc 0");
});

test("a change to a helper voids the stages that can reach it, and all if its users are unknown", () => {
  const others = {
    b: { ...shell("true"), testFiles: ["test/b.test.ts"] },
    c: { ...shell("true"), testFiles: ["test/c.test.ts"] },
  };
  const files = {
    "test/b.test.ts": `import "./b/first.ts"; import "./simulator/driver.ts"; run("b/tool"); run("b/used");`,
    "test/b/first.ts": `import "../shared/second.ts"; join(folder, "worker.ts");`,
    "test/shared/second.ts": "",
    "test/far/worker.ts": "",
    "test/b/tool.ts": "",
    "scripts/tool.mjs": `run("b/tool");`,
    "test/b/used.ts": "",
    "test/unnamed.ts": `import "./b/used.ts";`,
    "test/simulator/driver.ts": "",
    "test/b/data.json": "",
    "scripts/stages.mjs": "",
    "test/c.test.ts": "",
  };
  for (const [path, text] of Object.entries(files)) write(path, text);
  commit();
  expect(run("true", { others })).toBe("abc 0");
  const voided = {
    "test/shared/second.ts": "ab",
    "test/far/worker.ts": "ab",
    "test/b/tool.ts": "abc",
    "test/b/used.ts": "abc",
    "test/unnamed.ts": "abc",
    "test/simulator/driver.ts": "abc",
    "test/b/data.json": "abc",
    "scripts/stages.mjs": "a",
  };
  for (const [path, stages] of Object.entries(voided)) {
    write(path, `${read(path)} `);
    commit();
    expect(run("true", { others }), path).toBe(`${stages} 0`);
  }
  rmSync(join(folder, "test/far/worker.ts"));
  commit();
  expect(run("true", { others })).toBe("abc 0");
});

test("a change to a stage's script spares the other stages, unless a program names it", () => {
  const others = {
    b: { command: ["sh", "scripts/own.mjs"], testFiles: [] },
    c: { ...shell("true"), testFiles: [] },
  };
  const change = (path: string, text: string) => {
    write(path, text);
    commit();
    return run("true", { others });
  };
  expect(change("scripts/own.mjs", "true")).toBe("abc 0");
  expect(change("scripts/own.mjs", "true 2")).toBe("ab 0");
  expect(change("scripts/user.mjs", `import "./own.mjs";`)).toBe("abc 0");
  expect(change("scripts/own.mjs", "true 3")).toBe("abc 0");
});

test("a change to the sets of seeds voids the stages that run them, and so does one to a script that they call", () => {
  const others = {
    b: { command: ["sh", ".ci/simulate"], testFiles: [] },
    c: { command: ["sh", "scripts/own.mjs"], testFiles: [] },
  };
  const change = (path: string, text: string) => {
    write(path, text);
    commit();
    return run("true", { others });
  };
  write("scripts/own.mjs", "true");
  expect(change(".ci/simulate", "true")).toBe("abc 0");
  expect(change(".ci/simulate", "sh scripts/own.mjs")).toBe("ab 0");
  expect(change("scripts/own.mjs", "true 2")).toBe("abc 0");
});

test("only the list of stages and the script of CI run the sets of seeds", () => {
  // A path may be put together from parts, and a script may name its neighbour by a variable.
  const pattern = /\.ci(\/simulate|\/?["'`]|\/\$)|[$)}][\w"]*\/simulate\b(?![./-])/;
  const code = (path: string) => readFileSync(path, "utf8").replace(/^\s*(#|\/\/|\/?\*).*/gm, "");
  const namers = globSync([
    "{src,test,scripts,bench}/**/*.{ts,mjs,cjs,js,sh}",
    ".ci/*",
    "package.json",
  ]).filter((path) => pattern.test(code(path)));
  expect(namers.sort()).toEqual([
    ".ci/run",
    "scripts/stage-inputs.mjs",
    "scripts/test.mjs",
    "test/support/stages.test.ts",
  ]);
});

test("a result does not count for another Node.js, or if its commit is unknown", () => {
  expect(run()).toBe("abc 0");
  const { a, b, c } = JSON.parse(read("build/record"));
  write(
    "build/record",
    JSON.stringify({ a: { ...a, node: "v1" }, b: { ...b, commit: "1".repeat(40) }, c }),
  );
  expect(run()).toBe("ab 0");
});

test("a changed working copy neither uses the record nor adds to it", () => {
  expect(run("false")).toBe("abc 1");
  write("new");
  expect(run()).toBe("abc 0");
  git("clean", "--force");
  expect(run()).toBe("b 0");
});

test("a change during the build or a stage ends the run, and that stage does not count", () => {
  expect(run("true", { build: 'writeFileSync("new", "") ?? true' })).toBe("none 1");
  git("clean", "--force");
  expect(run("touch new")).toBe("ab 1");
  expect(output).toContain("0 of 3 stages passed");
  git("clean", "--force");
  expect(run()).toBe("bc 0");
});

test("a change to the manual during a run spares the stages that do not read it", () => {
  expect(run("touch README.md")).toBe("abc 1");
  commit();
  expect(run()).toBe("ab 0");
});

test("two jobs run two stages at once with a log each, and a stage that must be alone waits", () => {
  const meet = (own: string, other: string) =>
    `echo from ${own}; touch build/${own}; until [ -e build/${other} ]; do kill -0 $PPID || exit; sleep 0.01; done`;
  const others = {
    a: { ...shell("true"), alone: true },
    c: shell(meet("c", "b")),
    d: shell("true"),
  };
  expect(run(`${meet("b", "c")}; false`, { jobs: 2, others })).toBe("bcda 1");
  const endedBefore = (name: string) => output.split(`stage ${name}`)[0]!.match(/passed|FAILED/g);
  expect(endedBefore("d")).not.toBeNull();
  expect(endedBefore("a")).toHaveLength(3);
  expect(read("build/c.log")).toBe("from c\n");
  expect(output.match(/from \w/g)).toEqual(["from b"]);
  expect(run("true", { others })).toBe("b 0");
});

function releaseStages() {
  const list = execFileSync(process.execPath, ["scripts/test.mjs", "--release", "--list"]);
  return Object.values<{ command: string[]; readsManual?: false; testFiles?: string[] }>(
    JSON.parse(`${list}`),
  );
}

test("every test file runs in exactly one release stage, which counts it among its inputs", () => {
  const stages = releaseStages();
  const filesOf = (command: string[]) => command.filter((word) => word.endsWith(".test.ts"));
  const all = globSync("**/*.test.ts", { exclude: ["node_modules", "build"] });
  expect(stages.flatMap(({ command }) => filesOf(command)).sort()).toEqual(all.sort());
  for (const { command, testFiles = filesOf(command) } of stages)
    expect(testFiles).toEqual(expect.arrayContaining(filesOf(command)));
});

test("a release stage that claims not to read the manual imports no file that names a page", () => {
  const stages = releaseStages();
  const files = new Set(
    stages
      .flatMap(({ command, readsManual = true }) => (readsManual ? [] : command.slice(1)))
      .flatMap((word) =>
        word === ".ci/simulate" ? ["test/simulator/driver.ts", "test/simulator/job.ts"] : word,
      )
      .filter((word) => /^\w.*\.(ts|mjs)$/.test(word) && word !== "scripts/test.mjs"),
  );
  for (const file of files) {
    const text = readFileSync(file, "utf8");
    expect(text.match(/["`][./]*(docs["/]|[A-Z]+\.md).*/)?.[0], file).toBeUndefined();
    // Scripts name their programs as "test/model/replay.test.ts" or as "power/main".
    for (const [, name] of text.matchAll(/"([\w.-]+\/[\w./-]+)"/g))
      for (const path of [join(dirname(file), name!), name!, `test/${name}.ts`])
        if (/^(src|test|scripts)\/.*\.(ts|mjs)$/.test(path) && existsSync(path)) files.add(path);
  }
  expect(files).toContain("test/power/isolation.ts");
});
