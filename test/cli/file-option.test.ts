/** `backup`, `export` and `gateway` on a data file, without a server. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { run } from "../../src/cli/run.ts";
import { serveHttp } from "../gateway/command.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { recordingTerminal } from "../support/terminal.ts";

afterAll(cleanUp);

const chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { bank: { type: "asset" }, sales: { type: "income" } },
} as const;
/** The temporary folder may be in memory. */
const gateway = ["gateway", "--listen=0", "--development"];
const headers = { "content-type": "application/json" };
const sale = { lines: [{ debit: "bank", credit: "sales", amount: "12.50 USD" }] };

async function pacioli(...args: string[]) {
  const { terminal, printed } = recordingTerminal();
  const code = await run(args, terminal);
  return { code, ...printed };
}

const refusal = (text: string) => ({ code: 1, out: "", error: `pacioli: ${text}\n` });

test("a file is backed up and exported, and its backup exports the same", async () => {
  const folder = temporaryFolder();
  const [path, backup] = [join(folder, "shop.pacioli"), join(folder, "backup")];
  const books = await openBooks(path);
  await books.define(chart);
  await books.post("sale-1", sale);
  await books.close();
  const taken = await pacioli("backup", `--file=${path}`, "--keep=30d", "--json", backup);
  expect(taken.code).toBe(0);
  expect(JSON.parse(taken.out)).toMatchObject({ gaps: 0, problems: [] });
  const texts: string[] = [];
  for (const source of [`--file=${path}`, `--from=${backup}`]) {
    const target = join(folder, `${texts.length}.jsonl`);
    expect(await pacioli("export", source, "--what=books", target)).toMatchObject({
      code: 0,
      error: "",
    });
    texts.push(readFileSync(target, "utf8"));
  }
  expect(texts[0]).toContain("sale-1");
  expect(texts[1]).toBe(texts[0]);
});

test("what does not go with a file is refused, and creates none", async () => {
  const folder = temporaryFolder();
  const [path, target] = [join(folder, "shop.pacioli"), join(folder, "out.csv")];
  const common = ["--addresses=3001", "--cluster=1", "--tls-ca=ca.pem"];
  for (const [command, options] of [
    [
      ["backup", target],
      [...common, "--follow"],
    ],
    [
      ["export", target],
      [...common, "--from=backup", "--read-from=followers"],
    ],
    [["gateway"], [...common, "--sessions-max=2"]],
  ] as const) {
    for (const option of options) {
      expect(await pacioli(...command, `--file=${path}`, option)).toEqual(
        refusal(`give --file or ${option.split("=")[0]}, not both.`),
      );
    }
  }
  for (const command of ["backup", "export"]) {
    expect(await pacioli(command, `--file=${path}`, target)).toEqual(
      refusal(`'${path}' does not exist; check --file.`),
    );
  }
  expect((await pacioli("backup", target)).error).toContain(
    "needs --addresses=ADDRESSES or --file=FILE",
  );
  const exposed = await pacioli("gateway", `--file=${path}`, "--listen=0.0.0.0:0");
  expect(exposed.error).toContain("--file knows no tokens");
  expect([path, target].filter(existsSync)).toEqual([]);
});

test("a gateway serves a new file, keeps others out, and closes it on SIGTERM", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "shop.pacioli");
  const { url, child, stop } = await serveHttp([...gateway, `--file=${path}`]);
  for (const [route, body] of Object.entries({ chart, "entries/sale-1": sale })) {
    const put = { method: "PUT", headers, body: JSON.stringify(body) };
    expect((await fetch(`${url}/v1/books/main/${route}`, put)).ok).toBe(true);
  }
  for (const route of ["", "readyz", "v1/books", "v1/books/main/reports/income?currency=USD"])
    expect((await fetch(`${url}/${route}`)).status).toBe(200);
  expect(await (await fetch(`${url}/v1/status`)).json()).toMatchObject({
    healthy: true,
    replicas: [{ address: "this process", health: "ready" }],
  });
  for (const command of [["backup", folder], ["export", join(folder, "out.csv")], gateway]) {
    expect(await pacioli(...command, `--file=${path}`)).toMatchObject({
      code: 1,
      error: expect.stringMatching(
        new RegExp(`^pacioli: .* is in use by process ${child.pid}.*\n$`),
      ),
    });
  }
  const stream = await fetch(`${url}/v1/books/main/events`, {
    headers: { accept: "text/event-stream" },
  });
  expect(stream.status).toBe(200);
  expect(await stop()).toBe(0);
  expect(existsSync(`${path}.lock`)).toBe(false);
  const books = await openBooks(path);
  expect(await books.post("sale-1", sale)).toMatchObject({ replayed: true });
  await books.close();
});

test("a gateway ends with an error when its ledger fails", async () => {
  const path = join(temporaryFolder(), "shop.pacioli");
  const { url, child, output } = await serveHttp([...gateway, `--file=${path}`]);
  const closed = once(child, "close");
  // The journal's headers follow the start by a moment. Their failure would end the gateway before the request.
  for (let written = 0; written !== statSync(path).mtimeMs; await sleep(500))
    written = statSync(path).mtimeMs;
  // Every write to the file fails from now on.
  execFileSync("prlimit", [`--pid=${child.pid}`, "--fsize=0"]);
  const body = JSON.stringify(chart);
  expect((await fetch(`${url}/v1/books/main/chart`, { method: "PUT", headers, body })).status).toBe(
    503,
  );
  expect((await closed)[0]).toBe(1);
  expect(output.stderr).toMatch(/^pacioli: .*\. The gateway has stopped\.$/m);
});
