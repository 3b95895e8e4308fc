/**
 * The package as others get it: packed, installed in an empty folder, and used there. Needs npm's registry, or its
 * cache, for the dependencies.
 */
import { execFileSync, spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { transformSync } from "rolldown/utils";
import { afterAll, beforeAll, expect, test } from "vitest";
import { version } from "../../src/core/version.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { exists, linksOf, pagesIn } from "../docs/pages.ts";
import { serveHttp } from "../gateway/command.ts";
import { scrape } from "../monitoring/scrape.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { cleanUp, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";

let folder = "";

/** Variables of the npm that runs these tests would speak of the project's folder. */
const env = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_|INIT_CWD|PACIOLI_)/.test(name)),
);

function run(command: string, ...args: string[]): string {
  return execFileSync(command, args, { cwd: folder, env, encoding: "utf8", stdio: "pipe" });
}

beforeAll(() => {
  folder = temporaryFolder();
  // Packs the existing build: building again would rewrite dist/ under the other tests.
  execFileSync(process.execPath, [join("scripts", "prebuild.mjs")], { cwd: projectRoot });
  const copies = join(projectRoot, "scripts", "deploy-copies.mjs");
  run("node", copies);
  const packed = execFileSync(
    "npm",
    ["pack", "--ignore-scripts", "--silent", "--pack-destination", folder],
    {
      cwd: projectRoot,
      // Some versions of npm run `prepare` despite --ignore-scripts.
      env: { ...env, PACIOLI_BUILDING: "1" },
      encoding: "utf8",
    },
  );
  run("node", copies, "--remove");
  writeFileSync(join(folder, "package.json"), '{ "private": true }');
  const tarball = packed.trim().split("\n").at(-1)!;
  run("npm", "install", "--prefer-offline", "--no-audit", "--no-fund", `./${tarball}`);
  const official = join("node_modules", "tigerbeetle-node");
  symlinkSync(join(projectRoot, official), join(folder, official));
});
afterAll(cleanUp);

test("holds what runs, and neither tests nor sources in TypeScript", () => {
  const files = readdirSync(join(folder, "node_modules", "pacioli"), {
    recursive: true,
    encoding: "utf8",
  });
  expect(files).toContain("README.md");
  expect(files).toContain("LICENSE");
  for (const name of ["index.html", "console.js", "console.css", "icon.svg", "THIRD-PARTY.md"])
    expect(files).toContain(join("dist", "console", name));
  expect(files).toContain(join("dist", "command", "THIRD-PARTY.md"));
  expect(files.filter((file) => /\.test\.|^test|^src/.test(file))).toEqual([]);
  expect(files.filter((file) => /(?<!\.d)\.ts$/.test(file))).toEqual([
    join("examples", "marketplace.ts"),
  ]);
});

test("holds every page of the manual, and whatever they and the README link to", () => {
  const root = relative(projectRoot, installed());
  const pages = pagesIn(root);
  const written = [...pagesIn("README.md"), ...pagesIn("docs")].map(({ path }) => join(root, path));
  expect(pages.map(({ path }) => path)).toEqual(expect.arrayContaining(written));
  const broken = pages.flatMap((page) =>
    linksOf(page)
      .filter((link) => !exists(join(dirname(page.path), link.split("#")[0]!)))
      .map((link) => `${relative(root, page.path)}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test("holds the deployment files, also at their paths of 0.4.0", () => {
  for (const name of readdirSync(join(projectRoot, "deploy"))) {
    const text = readFileSync(join(projectRoot, "deploy", name), "utf8");
    expect(readFileSync(installed("deploy", name), "utf8")).toBe(text);
    expect(readFileSync(installed("docs", "operating", name), "utf8")).toBe(text);
  }
});

test("its release files list the installed and bundled libraries, but no test tool", () => {
  const [tarball, bill] = [`pacioli-${version}.tgz`, `pacioli-${version}.cdx.json`];
  run("node", join(projectRoot, "scripts", "release-files.mjs"), tarball);
  expect(run("sha256sum", "--check", "SHA256SUMS")).toBe(`${tarball}: OK\n${bill}: OK\n`);
  const { metadata, components } = JSON.parse(readFileSync(join(folder, bill), "utf8"));
  expect(metadata.component).toMatchObject({ name: "pacioli", version });
  const names = components.map(({ name }: { name: string }) => name);
  for (const name of ["@noble/hashes", "node-addon-api", "fastify", "pg-protocol", "preact"])
    expect(names).toContain(name);
  for (const name of ["vitest", "typescript", "pino"]) expect(names).not.toContain(name);
});

test("the command formats, serves, asks, measures and tells its version", async () => {
  const command = (...args: string[]): string => run("npx", "--no-install", "pacioli", ...args);
  expect(command("version")).toContain(version);
  expect(command("format", "--cluster=0", "--development", "books.pacioli")).toContain("formatted");
  expect(existsSync(join(folder, "books.pacioli"))).toBe(true);

  const main = join(folder, "node_modules", "pacioli", "scripts", "pacioli.mjs");
  const server = await ServerProcess.start(join(folder, "books.pacioli"), {
    main,
    args: ["--metrics=0"],
  });
  expect(existsSync(join(folder, "node_modules", "prom-client"))).toBe(false);
  const metrics = await scrape(Number(/:(\d+)\/metrics/.exec(server.log)![1]));
  expect(metrics["pacioli_ready"]).toBe(1);
  const example = "payment.mjs";
  copyFileSync(join(projectRoot, "examples", example), join(folder, example));
  expect(run("node", example, String(server.port))).toContain("the shop has 20, and 0 to come");
  const at = `--addresses=${server.port}`;
  expect(command("repl", at, "--command=query_accounts limit=1")).toContain("credits_posted");
  const measured = command("benchmark", at, "--transfers=20000", "--accounts=100", "--json");
  expect(JSON.parse(measured)).toMatchObject({ ok: true, transfers: 20_000 });
  expect((await server.stop()).code).toBe(0);
});

test("the command makes certificates, although their library is not installed", () => {
  expect(existsSync(join(folder, "node_modules", "@peculiar"))).toBe(false);
  expect(run("npx", "--no-install", "pacioli", "certificates", "certs")).toContain("replica.pem");
  expect(readdirSync(join(folder, "certs"))).toHaveLength(6);
});

test("a ledger opens in a program, imported and required", () => {
  const example = "embedded.mjs";
  copyFileSync(join(projectRoot, "examples", example), join(folder, example));
  expect(run("node", example, "own.pacioli")).toBe("account 2 has received 10\n");
  writeFileSync(
    join(folder, "required.cjs"),
    `const { openLedger } = require("pacioli/embedded");
     const { id } = require("pacioli/client");
     openLedger("own.pacioli").then(async (ledger) => {
       const [account] = await ledger.lookupAccounts([2n]);
       console.log(typeof id(), account.credits_posted);
       await ledger.close();
     });`,
  );
  const { status, stdout, stderr } = spawnSync("node", ["required.cjs"], {
    cwd: folder,
    env,
    encoding: "utf8",
  });
  expect({ status, stdout, stderr }).toEqual({ status: 0, stdout: "bigint 10n\n", stderr: "" });
});

const compiler = join(projectRoot, "node_modules", "typescript", "bin", "tsc");

/** What the compiler says of a program, which may use this project's copies of the official client and of Node's types. */
function compile(
  name: string,
  text: string,
  module: string,
): { stdout: string; status: number | null } {
  writeFileSync(join(folder, name), text);
  const types = join(projectRoot, "node_modules", "@types");
  const options = ["--strict", "--exactOptionalPropertyTypes", "--noEmit", "--target", "es2023"];
  const { stdout, status } = spawnSync(
    "node",
    [compiler, ...options, "--module", module, "--typeRoots", types, "--types", "node", name],
    { cwd: folder, env, encoding: "utf8" },
  );
  return { stdout, status };
}

test("programs in TypeScript see its types, strictly", () => {
  const program = `import { createClient, type ExtendedClient, type Transfer, TransferFlags } from "pacioli/client";
     import { openLedger } from "pacioli/embedded";
     const client: ExtendedClient = createClient({ cluster_id: 0n, replica_addresses: [3001] });
     const found: Promise<Transfer[]> = client.lookupTransfers([1n], { timeoutMs: 5, signal: undefined });
     const flags: number = TransferFlags.linked;
     const ledger: Promise<ExtendedClient> = openLedger("x.pacioli");
     // @ts-expect-error An id is a bigint.
     client.lookupAccounts([1]);
     export { flags, found, ledger };`;
  expect(compile("typed.mts", program, "nodenext")).toEqual({ stdout: "", status: 0 });
});

test("a program for tigerbeetle-node 0.16 compiles and runs, imported and required", () => {
  const source = readFileSync(join(projectRoot, "test", "client", "program-016.ts"), "utf8");
  const program = source.replace("../../src/client-0.16/index.ts", "pacioli/client-0.16");
  for (const name of ["old.mts", "old.cts"])
    expect(compile(name, program, "nodenext")).toEqual({ stdout: "", status: 0 });
  const both = `import("pacioli/client-0.16").then(({ id }) => console.log(id === require("pacioli/client-0.16").id))`;
  expect(run("node", "--eval", both)).toBe("true\n");
});

test("books work imported and required, and have types in both", () => {
  const body = `openBooks("books.pacioli").then(async (books) => {
       await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts: { "cash:*": { type: "asset" } } });
       const line = { debit: "cash:a", credit: "cash:b", amount: "1 USD" };
       const { replayed } = await books.post("first", { lines: [line] });
       // @ts-expect-error An amount is text.
       const error = await books.post("second", { lines: [{ ...line, amount: 1 }] }).catch((thrown) => thrown);
       console.log(replayed, error instanceof Refused && error.code);
       await books.close();
     });`;
  const imported = `import { openBooks, Refused } from "pacioli/books";\n${body}`;
  writeFileSync(join(folder, "books.mjs"), imported);
  writeFileSync(
    join(folder, "books.cjs"),
    `const { openBooks, Refused } = require("pacioli/books");\n${body}`,
  );
  expect(run("node", "books.mjs")).toBe("false malformed\n");
  expect(run("node", "books.cjs")).toBe("true malformed\n");
  for (const name of ["books.mts", "books.cts"]) {
    expect(compile(name, imported, "node16")).toEqual({ stdout: "", status: 0 });
  }
});

const installed = (...path: string[]): string => join(folder, "node_modules", "pacioli", ...path);
const marketplace = (): string => readFileSync(installed("examples", "marketplace.ts"), "utf8");

/** @param place - The command's option for the program's ledger. */
function expectMarketplace(program: string, place: string): void {
  writeFileSync(join(folder, "marketplace.mjs"), transformSync("marketplace.ts", program).code);
  const printed = run("node", "marketplace.mjs");
  expect(printed).toContain("expectation_failed sellers:bob would have 6.79 USD");
  expect(printed).toContain("To euros 55.01 USD\norder-7 partly_reversed\nrefund-7a posted\n");
  const rows = [...printed.matchAll(/account: '(\w+)'.*?closing: '(\S+) USD'/gs)];
  expect(rows.map(([, name, closing]) => `${name} ${closing}`)).toEqual([
    "bank 105.00",
    "income 4.00",
    "sellers 45.99",
    "wallets 55.01",
  ]);
  expect(
    run(
      "node",
      installed("scripts", "pacioli.mjs"),
      "books",
      "balances",
      "--format=csv",
      place,
    ).split("\n"),
  ).toEqual(
    expect.arrayContaining([
      "sellers:bob,liability,36.79,USD",
      "wallets:ada,liability,55.01,USD",
      "wallets:ada,liability,9.21,EUR",
    ]),
  );
}

test("the marketplace compiles and runs as written", () => {
  expect(compile("marketplace.mts", marketplace(), "nodenext")).toEqual({ stdout: "", status: 0 });
  expectMarketplace(marketplace(), "--file=shop.pacioli");
});

nightlyTest("the marketplace runs on three replicas", async () => {
  const cluster = await ClusterProcesses.start(3, { main: installed("scripts", "pacioli.mjs") });
  const client = `createClient({ cluster_id: 0n, replica_addresses: ["${cluster.addresses}"] })`;
  const program = marketplace().replace('"shop.pacioli"', client);
  expectMarketplace(
    `import { createClient } from "pacioli/client";\n${program}`,
    `--addresses=${cluster.addresses}`,
  );
  await cluster.stop();
});

test("the demo serves the console and the API, although their libraries are not installed", async () => {
  for (const name of ["fastify", "typebox", "preact"])
    expect(existsSync(join(folder, "node_modules", name))).toBe(false);
  const demo = await serveHttp(
    ["development", "--demo", "--port=0"],
    installed("scripts", "pacioli.mjs"),
    folder,
  );
  const get = (path: string) => fetch(new URL(path, demo.url));
  const page = await get("/");
  expect(page.headers.get("content-security-policy")).toContain(
    "default-src 'none'; script-src 'self';",
  );
  const files = (await page.text()).match(/console\/[\w.]+/g)!;
  expect(files).toContain("console/console.js");
  for (const path of [...files, "/openapi.json"]) expect((await get(path)).status, path).toBe(200);
  const report = await get("/v1/books/main/reports/income?currency=USD&format=csv");
  expect(await report.text()).toMatch(/net income,,,,[1-9]/);
  expect(await demo.stop()).toBe(0);
  expect(readdirSync(join(folder, "data"))).toEqual(["demo.pacioli"]);
});

/** Every name that the official client exports, used as its own types allow. */
const migrated = `
  import {
    Account, AccountBalance, AccountFilter, AccountFilterFlags, AccountFlags, AccountID, amount_max,
    Client, ClientInitArgs, Context, createClient, CreateAccountResult, CreateAccountStatus,
    CreateTransferResult, CreateTransferStatus, ErrorCodes, Event, id, Operation, QueryFilter,
    QueryFilterFlags, RequestError, Result, ResultCallback, Transfer, TransferFlags, TransferID,
  } from "CLIENT";
  const place: ClientInitArgs = { cluster_id: 0n, replica_addresses: ["3001"] };
  const open = (): Client => createClient(place);
  const imitation: Client = {
    createAccounts: async (batch: Account[]): Promise<CreateAccountResult[]> =>
      batch.map(() => ({ timestamp: 0n, status: CreateAccountStatus.created })),
    createTransfers: async (batch: Transfer[]): Promise<CreateTransferResult[]> =>
      batch.map(() => ({ timestamp: 0n, status: CreateTransferStatus.created })),
    lookupAccounts: async (_: AccountID[]) => [], lookupTransfers: async (_: TransferID[]) => [],
    getAccountTransfers: async (_: AccountFilter) => [], getAccountBalances: async () => [],
    queryAccounts: async (_: QueryFilter) => [], queryTransfers: async () => [], destroy: () => {},
  };
  const row = (balance: AccountBalance): Record<string, bigint | number> => balance;
  const message: string = RequestError.errorMessage(new RequestError(ErrorCodes.ERR_CLIENT_CLOSED).code);
  const numbers: number[] = [AccountFlags.linked, TransferFlags.linked, AccountFilterFlags.debits,
    QueryFilterFlags.reversed, Operation.create_transfers];
  const rest: [Event?, Result?, ResultCallback?, Context?] = [id()];
  export { open, imitation, row, message, numbers, rest, amount_max };`;

test.each(
  firstInCi(1, [
    ["migrated.ts", "commonjs"],
    ["migrated.cts", "node16"],
    ["migrated.mts", "node16"],
  ]),
)("%s as %s: a program for the official client compiles with another import", (name, module) => {
  for (const client of ["tigerbeetle-node", "pacioli/client"]) {
    const program = migrated.replace("CLIENT", client);
    expect(compile(name, program, module), client).toEqual({ stdout: "", status: 0 });
  }
});
