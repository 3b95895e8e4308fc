/** Without --insecure, a server that would serve other machines without a credential does not run. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, describe, expect, test, vi } from "vitest";
import { memoryFileSystem } from "../../src/native/system/page-cache.ts";
import { serveHttp } from "../gateway/command.ts";
import { type Host, TestNetwork } from "../support/hosts.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  format,
  freshDataFile,
  pacioli,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { needs } from "../support/systems.ts";
import { SecurityFolder } from "./secured.ts";

afterAll(cleanUp);
afterEach(() => void vi.unstubAllEnvs());

const files = await SecurityFolder.make();
const [cert, key, ca] = files.tls as [string, string, string];
const missing = join(files.folder, "missing.pacioli");
const withPlain = files.withAccess([{ name: "old", plain: true, read: "all" }]);
const three = "--addresses=10.0.0.1,10.0.0.2,10.0.0.3";

/** The file does not exist, so a server that passes the checks ends without listening. */
async function lastWords(...args: string[]): Promise<string> {
  const { status, stderr } = await pacioliHere(["start", ...args, missing]);
  expect(status).toBe(1);
  return stderr;
}

test.each([
  [["--addresses=0.0.0.0:3001"], "add --tls-cert, --tls-key and --tls-ca"],
  [["--addresses=[::]:0", "--development"], "[::]:0 is not a loopback address"],
  [["--addresses=[::ffff:10.0.0.1]"], "is not a loopback address"],
  [["--addresses=[fe80::1%eth0]"], "is not a loopback address"],
  [[three], "as in a rolling upgrade"],
  [["--addresses=3001,10.0.0.2,3003", "--new-address"], "10.0.0.2:3001 is not"],
  [["--addresses=3001,3002,3003", "--standbys=10.0.0.4"], "10.0.0.4:3001 is not"],
  [["--addresses=10.0.0.1", cert, key], "add --tls-ca or --access"],
  [[three, cert, key, ca.replace("--", "--peer-")], "add --tls-ca or --access"],
  [["--addresses=3001", cert, key, "--plain=10.0.0.1"], "would get all rights"],
  [["--addresses=3001", ...files.tls, "--plain=10.0.0.1"], "would get all rights"],
  [["--addresses=3001", ...withPlain, "--plain=[fd00::1]"], "would get the identity 'old'"],
])("Open command line %# needs the option or the variable.", async (args, advice) => {
  vi.stubEnv("PACIOLI_INSECURE", "0");
  const refusal = await lastWords(...args);
  expect(refusal).toContain(advice);
  expect(refusal).toContain("add --insecure or set PACIOLI_INSECURE=1");
  expect(await lastWords(...args, "--insecure")).toContain(missing);
  vi.stubEnv("PACIOLI_INSECURE", "1");
  expect(await lastWords(...args)).toContain(missing);
});

test.each([
  [["--addresses=127.0.0.2,[::1],[::ffff:127.0.0.1]", "--standbys=localhost:3004"]],
  [["--addresses=0.0.0.0", ...files.tls, "--plain=3101"]],
  [["--addresses=0.0.0.0", cert, key, withPlain.at(-1)!]],
])("Closed command line %# needs neither.", async (args) => {
  expect(await lastWords(...args)).toContain(missing);
});

test("A development server is refused before it creates its file.", async () => {
  const result = await pacioliHere(["development", "--addresses=10.0.0.1", `--file=${missing}`]);
  expect(result).toMatchObject({ status: 1, stderr: expect.stringContaining("add --insecure") });
  expect(existsSync(missing)).toBe(false);
});

describe.runIf(memoryFileSystem("/dev/shm") !== null)("In memory", () => {
  test("a data file needs --development, and --insecure does not stand in.", async () => {
    const path = join(temporaryFolder("/dev/shm"), "0.pacioli");
    format(path);
    const refused = await pacioliHere(["start", "--addresses=0", "--insecure", path]);
    expect(refused.status).toBe(1);
    expect(refused.stderr).toMatch(/is stored in memory \(tmpfs\).*--development/);
    await (await ServerProcess.start(path, { args: ["--direct-io=off"] })).stop();
  });

  test("a gateway neither creates nor serves a file without --development.", async () => {
    const path = join(temporaryFolder("/dev/shm"), "0.pacioli");
    const gateway = ["gateway", `--file=${path}`, "--listen=0"];
    const refusal = {
      status: 1,
      stderr: expect.stringMatching(/is stored in memory \(tmpfs\).*--development/),
    };
    expect(await pacioliHere(gateway)).toMatchObject(refusal);
    expect(existsSync(path)).toBe(false);
    expect(await (await serveHttp([...gateway, "--development"])).stop()).toBe(0);
    expect(await pacioliHere([...gateway, "--insecure"])).toMatchObject(refusal);
  });

  nightlyTest("the benchmark says that it measures no disk.", () => {
    // A full data file may not fit, so only the first words count.
    const args = ["--accounts=2", "--transfers=1", "--direct-io=off", "--backend=portable"];
    const { stderr } = pacioli([
      "benchmark",
      `--directory=${temporaryFolder("/dev/shm")}`,
      ...args,
    ]);
    expect(stderr).toContain("so the server runs with --development");
    expect(stderr).not.toContain("a reboot would erase");
  });
});

describe("On a test host", needs("testHosts"), () => {
  const start = (host: Host, ...args: string[]) => host.pacioli("start", "--development", ...args);

  test("every address of a name must be loopback.", async () => {
    const network = await TestNetwork.open();
    network.setNames({ local: ["127.0.0.2", "::1"], mixed: ["127.0.0.2", "10.0.0.1"] });
    const host = await network.host("ledger", "10.0.0.1");
    const path = freshDataFile();
    const refused = start(host, "--addresses=mixed", path);
    await refused.untilLog(/'mixed' \(10\.0\.0\.1\) is not a loopback address/);
    expect(await refused.ended).toBe(1);
    await start(host, "--addresses=local", path).untilLog(/listening on/);
  });

  test("a name that appears late stops the server before it changes its file.", async () => {
    const network = await TestNetwork.open();
    const path = freshDataFile();
    const before = readFileSync(path);
    const server = start(await network.host("ledger", "10.0.0.1"), "--addresses=late:0", path);
    await server.untilLog(/is not known yet/);
    network.setNames({ late: "10.0.0.1" });
    await server.untilLog(/'late' \(10\.0\.0\.1\) is not a loopback address/);
    expect(await server.ended).toBe(1);
    expect(server.log).not.toContain("listening on");
    expect(readFileSync(path).equals(before)).toBe(true);
  });

  test("a replica stops when the name of a peer leaves loopback.", async () => {
    const network = await TestNetwork.open();
    network.setNames({ peer: "127.0.0.2" });
    const host = await network.host("ledger", "10.0.0.1");
    const path = freshDataFile({ replicaCount: 3 });
    const replica = start(host, "--addresses=3001,peer:3002,3003", path);
    await replica.untilLog(/this is replica 0/);
    network.setNames({ peer: "10.0.0.2" });
    await replica.untilLog(/'peer' \(10\.0\.0\.2\) is not a loopback address/);
    expect(await replica.ended).toBe(1);
  });

  test("a reload cannot open the plain listener.", async () => {
    const network = await TestNetwork.open();
    const [host, other] = [
      await network.host("ledger", "10.0.0.1"),
      await network.host("other", "10.0.0.9"),
    ];
    const own = await SecurityFolder.make();
    const app = { name: "app", certificates: ["app"], admin: "all" };
    const args = ["--addresses=3001", "--plain=10.0.0.1:3101", ...own.withAccess([app])];
    const server = start(host, ...args, freshDataFile());
    await server.untilLog(/listening on/);
    writeFileSync(own.accessPath, JSON.stringify({ identities: [{ ...app, plain: true }] }));
    await server.untilLog(/nothing was reloaded: --plain: every machine/);
    const lookup = ["repl", "--addresses=10.0.0.1:3101", "--command=lookup_accounts id=1;"];
    const stranger = other.pacioli(...lookup);
    expect(await stranger.ended).toBe(1);
    expect(stranger.log).toContain("no identity in the access file may use the plain listener");
  });
});
