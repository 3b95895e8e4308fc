/** `pacioli export` and `pacioli import` as processes, between two servers. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { afterAll, expect, test } from "vitest";
import { run } from "../../src/cli/run.ts";
import { createClient, TransferFlags } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { readTimestamp } from "../../src/formats/timestamps.ts";
import { digestOf, SecurityFolder } from "../access/secured.ts";
import { writeCredentials } from "../support/certificates.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { pacioli, ServerProcess, startFresh } from "../support/processes/server.ts";
import {
  closeAll,
  emptyLedger,
  exported,
  fillBooks,
  move,
  newPath,
  open,
  send,
  untilReleased,
} from "./ledgers.ts";

afterAll(closeAll);

async function inProcess(...args: string[]): Promise<{ code: number; text: string }> {
  let text = "";
  const print = (more: string): void => {
    text += more;
  };
  const code = await run(args, { out: print, error: print, interactive: true });
  return { code, text };
}

test("the printed timestamp combines two exports of a changing cluster", async () => {
  const [from, to] = (await Promise.all([startFresh(), startFresh()])).map(
    ({ server }) => server.port,
  );
  const client = createClient({ cluster_id: 0n, replica_addresses: [from!] });
  await fillBooks(client);
  const [accounts, transfers] = [newPath("csv"), newPath("parquet")];
  const first = await inProcess("export", `--addresses=${from}`, "--what=accounts", accounts);
  expect(first.text).toContain(`writing   [${"#".repeat(30)}]100%`);
  expect(first.text).toContain("exported 11 rows of accounts");
  const until = /--until=\S+/.exec(first.text)![0];
  await send(client, [move(200n, 1n, 5n, 1n)]);
  client.destroy();
  const second = pacioli(["export", `--addresses=${from}`, until, "--json", transfers]);
  expect(JSON.parse(second.stdout)).toMatchObject({
    rows: 23,
    format: "parquet",
    until: until.slice(8),
  });

  const importing = ["import", `--addresses=${to}`, accounts, transfers];
  expect((await inProcess(...importing, "--dry-run")).text).toContain("nothing was imported");
  expect((await inProcess(...importing, "--dry-run", "--edited", "--zone=UTC")).text).toContain(
    "1 of the open ones had a timeout (ids 115)",
  );
  expect(pacioli(importing)).toEqual({
    status: 0,
    stdout: "imported 11 accounts and 23 transfers; all balances match\n",
    stderr: "",
  });
  expect(await inProcess(...importing)).toEqual({
    code: 1,
    text: expect.stringContaining("is not empty"),
  });
  expect((await inProcess(...importing, "--dry-run")).text).toContain("is not empty");
  expect((await inProcess(...importing, "--resume")).text).toContain("(34 were there already)");

  const path = newPath("csv");
  for (const [args, message] of [
    [["--from=backup", path], "give --from or --addresses, not both"],
    [[accounts], "exists and is not overwritten"],
    [["--until=2200-01-01T00:00Z", path], "is in the future"],
    [["--until=2200-01-01", "--zone=+01", path], "2200-01-01T22:59:59.999999999Z is in the future"],
    [["--until=1700000000", path], "must be a time with a zone"],
    [["--since=2021-01-01T00:00Z", "--until=2020-01-01T00:00Z", path], "--since is later"],
    [[`${path}.txt`], "does not tell the format"],
    [[`${path}/in.csv`], "cannot be created (ENOENT)"],
  ] as const) {
    const result = await inProcess("export", `--addresses=${from}`, ...args);
    expect(result).toEqual({ code: 1, text: expect.stringContaining(message) });
  }
  expect(existsSync(path)).toBe(false);
});

test("three replicas with TLS give the same file after one of them is lost", async () => {
  const cluster = await ClusterProcesses.format(3);
  const { addresses, files } = cluster;
  const security = await SecurityFolder.make([0, 1, 2]);
  const token = "a-token-that-may-only-read-0123456789";
  const args = security.withAccess([
    { name: "app", certificates: ["app"], admin: "all" },
    { name: "reader", tokens: [digestOf(token)], read: "all" },
  ]);
  const servers = files.map((file) => ServerProcess.spawn(file, { addresses, args }));
  await Promise.all(servers.map((server) => server.untilListening()));
  const { authority, folder } = security;
  const optionsOf = async (name: string): Promise<string[]> => {
    const issued = await authority.issue({ name, usage: "client" });
    const { ca, cert, key } = writeCredentials(folder, name, { ca: authority.ca, ...issued });
    return [`--addresses=${addresses}`, `--tls-ca=${ca}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
  };
  const options = await optionsOf("app");
  const reader = [...(await optionsOf("nobody")), `--token=${token}`];

  const ledger = await emptyLedger();
  await open(
    ledger,
    [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  await send(ledger, [
    move(1n, 1n, 2n, 5n),
    move(2n, 1n, 2n, 7n, { flags: TransferFlags.pending }),
  ]);
  const inputs = [await exported(ledger, "accounts"), await exported(ledger, "transfers")];
  const imported = await inProcess("import", ...options, ...inputs.map(({ path }) => path));
  expect(imported).toEqual({ code: 0, text: expect.stringContaining("all balances match") });

  const expected = readFileSync((await exported(ledger, "balances")).path, "utf8");
  for (const isLost of [false, true]) {
    if (isLost) await servers[0]!.kill();
    const path = newPath("jsonl");
    const result = await inProcess("export", ...reader, "--what=balances", path);
    expect(result).toEqual({ code: 0, text: expect.stringContaining("exported 2 rows") });
    expect(readFileSync(path, "utf8")).toBe(expected);
  }
});

test("a backup gives the rows that its ledger gave, and nothing that happened later", async () => {
  const ledger = await openLedger(newPath("pacioli"));
  await open(
    ledger,
    [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  await send(ledger, [
    move(1n, 1n, 2n, 5n),
    move(2n, 1n, 2n, 7n, { flags: TransferFlags.pending, timeout: 2 }),
  ]);
  const folder = newPath("backup");
  await ledger.backup(folder);
  // The temporary ledger will expire this hold too. On a busy machine, the backup may have the real expiry.
  await untilReleased(ledger, 1n);
  // The first time is inside an op.
  const [first] = await ledger.lookupTransfers([1n]);
  for (const [what, ...args] of [
    ["balances", `--until=${first!.timestamp}`],
    ["transfers"],
  ] as const) {
    const path = newPath("jsonl");
    const result = pacioli([
      "export",
      `--from=${folder}`,
      `--what=${what}`,
      ...args,
      "--json",
      path,
    ]);
    expect(result).toMatchObject({ status: 0, stderr: "" });
    const printed = JSON.parse(result.stdout);
    expect(printed.rows).toBeGreaterThanOrEqual(2);
    const live = await exported(ledger, what, { until: readTimestamp(printed.until) });
    expect(readFileSync(path, "utf8")).toBe(readFileSync(live.path, "utf8"));
    if (what === "balances") expect(live.until).toBe(first!.timestamp);
  }
  await ledger.close();
  const late = await inProcess(
    "export",
    `--from=${folder}`,
    "--until=2200-01-01T00:00Z",
    newPath("csv"),
  );
  expect(late).toEqual({ code: 1, text: expect.stringContaining("give another --until") });
  expect(readdirSync(dirname(folder)).filter((name) => name.endsWith(".draft"))).toEqual([]);
});
