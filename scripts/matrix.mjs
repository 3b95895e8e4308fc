// Installs the package as its users do, and runs examples/embedded.mjs and a small book everywhere that they write
// programs: package managers, module systems, TypeScript, test runners and bundlers. One line for each; exits with 1 if
// one fails, and keeps the folder then. Needs git, and the npm registry or its cache; everything else is fetched at the
// versions below.
// Usage: node scripts/matrix.mjs [--sample] [WORD]…
//   --sample   only npm with the tarball, which CI runs
//   WORD       only the combinations that contain it
import { spawn } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const managers = { pnpm: "12.31.0", yarn: "4.19.0" };
const tools = {
  "@types/node": "26.6.13",
  // TypeScript 4.9 cannot read later declarations.
  "@types/node-20": "npm:@types/node@20.19.0",
  esbuild: "0.28.2",
  jest: "30.5.2",
  typescript: "7.1.2",
  "typescript-4.9": "npm:typescript@4.9.5",
  vitest: "5.1.2",
  webpack: "5.114.6",
};
const limitMs = 300_000;

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const work = mkdtempSync(join(tmpdir(), "pacioli-matrix-"));

// ------------------------------------------------------------------------------ running programs

/** Omits the settings of the npm that runs this script, because they refer to the project's folder. */
const inherited = Object.entries(process.env).filter(
  ([name]) => !/^(npm_|INIT_CWD$|PACIOLI_|NODE_OPTIONS$)/i.test(name),
);
const env = {
  ...Object.fromEntries(inherited),
  CI: "true",
  NO_COLOR: "1",
  npm_config_audit: "false",
  npm_config_fund: "false",
  npm_config_update_notifier: "false",
  npm_config_prefer_offline: "true",
  // npm 12 asks for it.
  npm_config_allow_git: "all",
  // pnpm and yarn keep what they fetch here, for one run.
  XDG_CACHE_HOME: join(work, "cache"),
  YARN_GLOBAL_FOLDER: join(work, "yarn"),
  YARN_ENABLE_TELEMETRY: "0",
  YARN_ENABLE_IMMUTABLE_INSTALLS: "0",
  GIT_AUTHOR_NAME: "matrix",
  GIT_AUTHOR_EMAIL: "matrix@localhost",
  GIT_COMMITTER_NAME: "matrix",
  GIT_COMMITTER_EMAIL: "matrix@localhost",
};

/** Returns the program's output. If the program fails, the error includes all of it. */
function run(folder, command, args, more = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      cwd: folder,
      env: { ...env, ...more },
      stdio: ["ignore", "pipe", "pipe"],
      timeout: limitMs,
    });
    let text = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (chunk) => {
        text += chunk;
      });
    }
    child.on("error", reject);
    child.on("close", (code, signal) => {
      if (code === 0) resolve(text);
      else
        reject(
          new Error(
            `'${basename(command)} ${args.join(" ")}' ended with ${signal ?? code}:\n${text}`,
          ),
        );
    });
  });
}

const node = (folder, ...args) => run(folder, process.execPath, args);

function folderOf(name, files = {}) {
  const folder = join(work, name);
  mkdirSync(folder, { recursive: true });
  for (const [file, content] of Object.entries(files)) {
    writeFileSync(
      join(folder, file),
      typeof content === "string" ? content : JSON.stringify(content),
    );
  }
  return folder;
}

// ----------------------------------------------------------------------------------- the example

const example = readFileSync(join(root, "examples", "embedded.mjs"), "utf8")
  // Some test runners use the program's first argument themselves.
  .replace("process.argv[2] ?? ", "");
const [, imported, from] = /^import (\{.*?\}) from "(.*?)";$/m.exec(example);
const body = `${example.replace(/^import .*$/m, "")}
const books = await openBooks(":memory:");
await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts: { "cash:*": { type: "asset" } } });
await books.post("first", { lines: [{ debit: "cash:a", credit: "cash:b", amount: "10 USD" }], data: { order: [1] } });
console.log("cash:a has " + (await books.balance("cash:a", "USD")).posted);
await books.close();
`;
const imports = `import ${imported} from "${from}";\nimport { openBooks } from "pacioli/books";\n`;
const requires = `const ${imported} = require("${from}");\nconst { openBooks } = require("pacioli/books");\n`;
const inFunction = `(async () => {\n${body}\n})();\n`;
const inTest = `test("the example", async () => {\n${body}\n});\n`;
/** Fakes the timers with the runner's defaults, before or after it loads the package, and never advances them. */
const withFakeTimers = (runner, load, isEarly) => `test("fake timers", async () => {
  ${isEarly ? "" : `await (await (${load}).openBooks(":memory:")).close();`}
  ${runner}.useFakeTimers();
  ${runner}.setSystemTime(Date.UTC(2025, 2, 31));
  const books = await (${load}).openBooks(":memory:");
  await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts: { "cash:*": { type: "asset" } } });
  const lines = [{ debit: "cash:a", credit: "cash:b", amount: "10 USD" }];
  expect((await books.post("cart", { hold: { seconds: 60 }, lines })).date).toBe("2025-03-31");
  for await (const { type } of books.events()) {
    if (type === "expiry") break;
    if (type === "entry") ${runner}.setSystemTime(Date.now() + 60_000);
  }
  expect((await books.entry("cart")).state).toBe("expired");
  await books.close();
  ${runner}.useRealTimers();
}, 60_000);
`;
const fakeTimerTests = (runner, load) => ({
  "early.test.js": withFakeTimers(runner, load, true),
  "late.test.js": withFakeTimers(runner, load, false),
});
const programs = {
  module: imports + body,
  required: requires + inFunction,
  /** TypeScript that is compiled to CommonJS. */
  typed: imports + inFunction,
  test: imports + inTest,
  /** Jest leaves `import` alone unless it is told to compile it. */
  requiredTest: requires + inTest,
};

function check(output) {
  for (const expected of ["account 2 has received 10", "cash:a has 10.00 USD"]) {
    if (!output.includes(expected)) throw new Error(`'${expected}' is missing in:\n${output}`);
  }
}

// ----------------------------------------------------------------------------- package managers

/** A git dependency: the working copy as it is. */
async function commitSource() {
  const folder = join(work, "source");
  const left = new Set(["node_modules", "build", "prebuilt", "data", ".git"]);
  cpSync(root, folder, {
    recursive: true,
    filter: (path) => dirname(path) !== root || !left.has(basename(path)),
  });
  await run(folder, "git", ["init", "--quiet"]);
  await run(folder, "git", ["add", "--all"]);
  await run(folder, "git", ["commit", "--quiet", "--no-gpg-sign", "--message=matrix"]);
  const commit = await run(folder, "git", ["rev-parse", "HEAD"]);
  return `git+file://${folder}#${commit.trim()}`;
}

async function packTarball() {
  const packed = await run(root, "npm", ["pack", "--silent", "--pack-destination", work]);
  return join(work, packed.trim().split("\n").at(-1));
}

/**
 * How each manager installs a package, and runs a file. A package with install scripts would fail here, as it does for
 * users of pnpm. A git dependency needs permissions: for its source, and for the script that compiles it. One manager
 * builds the addon with it, and the others find no compiler.
 */
const installs = {
  async npm(folder, spec) {
    writePackage(folder, spec);
    await run(folder, "npm", ["install"]);
    return (file) => node(folder, file);
  },
  async pnpm(folder, spec) {
    writePackage(folder, spec);
    const allowed = spec.startsWith("git") ? `allowBuilds: { "pacioli@${spec}": true }\n` : "";
    writeFileSync(join(folder, "pnpm-workspace.yaml"), `strictDepBuilds: true\n${allowed}`);
    const pnpm = join(work, "tools/node_modules/pnpm/bin/pnpm.mjs");
    const store = `--store-dir=${join(work, "pnpm-store")}`;
    await run(folder, process.execPath, [pnpm, "install", store], { CXX: "none" });
    return (file) => node(folder, file);
  },
  async yarn(folder, spec) {
    // Yarn 4 does not accept git+file:, so git is configured to map another address to that folder.
    const [origin, commit] = spec.replace("git+", "").split("#");
    const address = "https://pacioli.invalid/pacioli.git";
    const isGit = spec.startsWith("git");
    writePackage(folder, isGit ? `git+${address}#${commit}` : spec);
    const settings = `enableScripts: true\napprovedGitRepositories: ["${address}"]\n`;
    writeFileSync(join(folder, ".yarnrc.yml"), isGit ? settings : "");
    writeFileSync(join(folder, "yarn.lock"), "");
    const yarn = join(work, "tools/node_modules/@yarnpkg/cli-dist/bin/yarn.js");
    await run(folder, process.execPath, [yarn, "install"], {
      CXX: "none",
      GIT_CONFIG_COUNT: "1",
      GIT_CONFIG_KEY_0: `url.${origin}.insteadOf`,
      GIT_CONFIG_VALUE_0: address,
    });
    return (file) => node(folder, yarn, "node", file);
  },
};

function writePackage(folder, spec) {
  const content = { private: true, dependencies: { pacioli: spec } };
  writeFileSync(join(folder, "package.json"), JSON.stringify(content));
}

/** Fails unless the installed command serves the console and the API. */
const serving = `import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
const main = join(createRequire(import.meta.url).resolve("pacioli/package.json"), "../scripts/pacioli.mjs");
const args = [main, "development", "--port=0", "--file=" + join(process.cwd(), "served.pacioli")];
const server = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"], timeout: 120_000 });
process.exitCode = 1;
try {
  for await (const line of createInterface(server.stdout)) {
    const url = /http:\\S+/.exec(line)?.[0];
    if (url === undefined) continue;
    for (const path of ["/", "/console/console.js", "/openapi.json", "/v1/books"]) {
      const response = await fetch(url + path);
      const text = await response.text();
      if (!response.ok) throw new Error(path + ": " + text);
    }
    process.exitCode = 0;
    break;
  }
} finally {
  server.kill();
}
`;

async function installAndRun(manager, source, spec) {
  const folder = folderOf(`${manager}-${source}`, {
    "app.mjs": programs.module,
    "serve.mjs": serving,
  });
  const runFile = await installs[manager](folder, spec);
  check(await runFile("app.mjs"));
  await runFile("serve.mjs");
}

// ------------------------------------------------------------------------- languages and bundlers

const projects = join(work, "projects");
const bin = (name, file) => join(projects, "node_modules", name, file);

/** Compiles with one version of TypeScript, then runs the output. */
async function typeScript(name, compiler, file, options) {
  const folder = folderOf(`projects/${name}`, {
    "package.json": { type: file.endsWith(".cts") ? "commonjs" : "module" },
    [file]: file.endsWith(".cts") ? programs.typed : programs.module,
    "tsconfig.json": {
      compilerOptions: {
        strict: true,
        target: "es2022",
        types: ["node"],
        outDir: "out",
        ...options,
      },
      files: [file],
    },
  });
  await node(folder, bin(compiler, "bin/tsc"));
  check(await node(folder, join("out", file.replace(/ts$/, "js"))));
}

async function esbuild(name, ...options) {
  const folder = folderOf(`projects/${name}`, {
    "app.mjs": programs.module,
    "app.cjs": programs.required,
  });
  const [source, out] = options.includes("--format=esm")
    ? ["app.mjs", "out.mjs"]
    : ["app.cjs", "out.cjs"];
  const args = [source, "--bundle", "--platform=node", `--outfile=${out}`, ...options];
  await run(folder, bin("esbuild", "bin/esbuild"), args);
  check(await node(folder, out));
}

const uses = {
  "ES module": async () => {
    check(await node(folderOf("projects/esm", { "app.mjs": programs.module }), "app.mjs"));
  },
  CommonJS: async () => {
    check(await node(folderOf("projects/cjs", { "app.cjs": programs.required }), "app.cjs"));
  },
  "TypeScript 7, node16": () =>
    typeScript("ts-node16", "typescript", "app.mts", { module: "node16" }),
  "TypeScript 7, node16, CommonJS": () =>
    typeScript("ts-cjs", "typescript", "app.cts", { module: "node16" }),
  "TypeScript 7, bundler": () =>
    typeScript("ts-bundler", "typescript", "app.ts", {
      module: "esnext",
      moduleResolution: "bundler",
    }),
  "TypeScript 4.9, node16": () => {
    // The old declarations refer to "node" themselves, so they must be found under that name.
    const types = folderOf("projects/ts-old/node_modules/@types");
    symlinkSync(bin("@types/node-20", ""), join(types, "node"), "junction");
    return typeScript("ts-old", "typescript-4.9", "app.mts", { module: "node16" });
  },
  Jest: async () => {
    const folder = folderOf("projects/jest", {
      "package.json": {},
      "example.test.js": programs.requiredTest,
      ...fakeTimerTests("jest", 'require("pacioli/books")'),
    });
    check(await node(folder, bin("jest", "bin/jest.js"), "--rootDir=."));
  },
  "Vitest with threads": async () => {
    const folder = folderOf("projects/vitest", {
      "example.test.js": programs.test,
      ...fakeTimerTests("vi", 'await import("pacioli/books")'),
    });
    check(await node(folder, bin("vitest", "vitest.mjs"), "run", "--globals", "--pool=threads"));
  },
  "esbuild to CommonJS": () => esbuild("esbuild-cjs", "--format=cjs"),
  "esbuild to a module": () => esbuild("esbuild-esm", "--format=esm"),
  webpack: async () => {
    const folder = folderOf("projects/webpack", {
      "app.mjs": programs.module,
      "build.cjs": `require("webpack")({
        mode: "production", target: "node", context: __dirname, entry: "./app.mjs",
        output: { path: __dirname, filename: "out.cjs" }, optimization: { minimize: false },
      }, (error, stats) => {
        if (error || stats.hasErrors() || stats.hasWarnings()) throw error ?? new Error(stats.toString());
      });`,
    });
    await node(folder, "build.cjs");
    check(await node(folder, "out.cjs"));
  },
};

// ------------------------------------------------------------------------------------- the matrix

const words = process.argv.slice(2).filter((word) => word !== "--sample");
let failed = 0;

async function combination(name, work) {
  if (words.length > 0 && !words.some((word) => name.toLowerCase().includes(word.toLowerCase())))
    return;
  const startedMs = performance.now();
  try {
    await work();
    console.log(`works: ${name} (${((performance.now() - startedMs) / 1000).toFixed(1)} s)`);
  } catch (error) {
    failed += 1;
    console.log(`FAILS: ${name}: ${error.message}`);
  }
}

async function inTurn(list) {
  for (const next of list) await next();
}

async function sample() {
  const spec = `file:${await packTarball()}`;
  await combination("npm, tarball", () => installAndRun("npm", "tarball", spec));
}

async function whole() {
  // The copy comes first, because `npm pack` rewrites dist/.
  const git = await commitSource();
  const [tarball] = await Promise.all([
    packTarball(),
    run(folderOf("tools", { "package.json": {} }), "npm", [
      "install",
      "--ignore-scripts",
      `pnpm@${managers.pnpm}`,
      `@yarnpkg/cli-dist@${managers.yarn}`,
    ]),
  ]);
  const managerNames = Object.keys(installs);
  const viaTarball = managerNames.map(
    (name) => () =>
      combination(`${name}, tarball`, () => installAndRun(name, "tarball", `file:${tarball}`)),
  );
  const viaGit = managerNames.map(
    (name) => () => combination(`${name}, git`, () => installAndRun(name, "git", git)),
  );
  const inProjects = async () => {
    folderOf("projects", {
      "package.json": { private: true, devDependencies: { ...tools, pacioli: `file:${tarball}` } },
    });
    await run(projects, "npm", ["install"]);
    await inTurn(
      Object.entries(uses).map(
        ([name, use]) =>
          () =>
            combination(name, use),
      ),
    );
  };
  await Promise.all([inTurn(viaGit), inTurn([...viaTarball, inProjects])]);
}

try {
  await (process.argv.includes("--sample") ? sample() : whole());
} catch (error) {
  failed += 1;
  console.log(`FAILS: ${error.message}`);
}
if (failed === 0) rmSync(work, { recursive: true, force: true, maxRetries: 5 });
else console.log(`${failed} failed; see ${work}`);
process.exit(failed === 0 ? 0 : 1);
