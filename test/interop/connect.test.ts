/**
 * The official client, unmodified, behind `pacioli connect`, and the other commands over TLS. Certificates and tokens
 * come from the commands that users run.
 */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect, promisify } from "node:util";
import { createClient } from "tigerbeetle-node";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { patienceMs } from "../../src/tools/status/cluster-status.ts";
import { makeAccount } from "../reference/make.ts";
import { created } from "../reference/records.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { ConnectorProcess, tlsArguments } from "../support/processes/connector.ts";
import {
  cleanUp,
  freshDataFile,
  killAtCleanUp,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { watched, watchedClient } from "../support/processes/server-watch.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";
import { at, makePing, command as messageCommand } from "./messages.ts";
import { suiteTests, withSuite } from "./official-suite.ts";
import { checkReply, RawConnection, SessionState } from "./raw-client.ts";

afterAll(cleanUp);

const folder = temporaryFolder();
const ca = join(folder, "ca.pem");
const filesOf = (name: string) => ({
  ca,
  cert: join(folder, `${name}.pem`),
  key: join(folder, `${name}.key`),
});

async function output(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await pacioliHere(args);
  expect(status, stderr).toBe(0);
  return stdout;
}

beforeAll(async () => {
  await output("certificates", "--replica-count=3", folder);
  for (const name of ["payments", "nobody"])
    await output("certificates", `--client=${name}`, folder);
});

/** Three replicas, each with a certificate for its own index, and a connector to them. */
async function connectedCluster() {
  const cluster = await ClusterProcesses.format(3);
  const { addresses, files, ports, servers } = cluster;
  await Promise.all(
    files.map(async (file, replica) => {
      const args = tlsArguments(filesOf(`replica-${replica}`));
      servers[replica] = await ServerProcess.start(file, { addresses, args });
    }),
  );
  const connector = await ConnectorProcess.start(ports, filesOf("client"));
  const stop = async (): Promise<void> => {
    expect(await connector.stop(), connector.log).toBe(0);
    await cluster.stop();
    cluster.remove();
  };
  return { cluster, connector, stop };
}

test("the official client's tests pass through a connector against three replicas", async () => {
  const { code, output, passed } = await withSuite(async (runSuite) => {
    const { cluster, connector, stop } = await connectedCluster();
    const result = await watched(runSuite(connector.ports.join()), cluster.ports);
    await stop();
    return { ...result, output: `${result.output}\n${connector.log}\n${cluster.logs}` };
  });
  expect(code, output).toBe(0);
  expect(passed, output).toBe(suiteTests.length);
});

test("an official client sends and receives full batches, and outlives the primary", async () => {
  const { cluster, connector, stop } = await connectedCluster();
  const client = watchedClient(
    createClient({ cluster_id: 0n, replica_addresses: connector.ports.map(String) }),
    cluster.ports,
  );
  try {
    const ids = Array.from({ length: 8189 }, (_, index) => BigInt(index + 1));
    const results = await client.createAccounts(ids.map((id) => makeAccount(id)));
    expect(results.filter(({ status }) => status === created)).toHaveLength(ids.length);
    const asking = [
      "status",
      "--json",
      `--addresses=${cluster.addresses}`,
      ...tlsArguments(filesOf("client")),
    ];
    let primary = -1;
    await until(
      async () => {
        primary = JSON.parse((await pacioliHere(asking)).stdout).leader?.replica ?? -1;
        return primary >= 0;
      },
      () => `a primary\n${cluster.logs}`,
    );
    await cluster.kill(primary);
    expect((await client.lookupAccounts(ids)).map(({ id }) => id)).toEqual(ids);
  } finally {
    client.destroy();
  }
  await stop();
});

/**
 * Prints one line per call, and rejects if the program crashes. It has a process of its own because an evicted client of
 * release 0.17.9 cannot be closed: its `destroy` aborts the process, whatever caused the eviction.
 */
function runOfficial(port: number, calls: readonly string[]): Promise<{ stdout: string }> {
  const program = `
    import { createClient } from "tigerbeetle-node";
    const client = createClient({ cluster_id: 0n, replica_addresses: ["${port}"] });
    const create = async (id, ledger) =>
      (await client.createAccounts([{ ...${inspect(makeAccount(1n))}, id, ledger }]))[0].status;
    const lookup = async (id) => (await client.lookupAccounts([id])).length + " found";
    ${calls.map((call) => `console.log(await ${call}.catch((error) => error.code));`).join("\n")}
    process.stdout.write("", () => process.exit(0));`;
  const running = promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program]);
  killAtCleanUp(running.child);
  return running;
}

describe("with an access file", () => {
  const tokenFile = join(folder, "reports.token");
  let server: ServerProcess;

  beforeAll(async () => {
    const digest = (await output("token", tokenFile)).trim();
    const identities = [
      { name: "payments", certificates: ["payments"], write: [700] },
      { name: "reports", tokens: [digest], read: "all" },
    ];
    const access = join(folder, "access.json");
    writeFileSync(access, JSON.stringify({ identities }));
    server = await ServerProcess.start(freshDataFile(), {
      args: [...tlsArguments(filesOf("replica-0")), `--access=${access}`],
    });
  });

  /** Resolves with the outcome of each call of an official client, which must be evicted by the last. */
  async function outcomes(name: string, args: string[], calls: readonly string[]) {
    const connector = await ConnectorProcess.start([server.port], filesOf(name), args);
    const { stdout } = await watched(runOfficial(connector.ports[0]!, calls), [server.port]);
    await connector.untilLog(/evicted a client/);
    expect(await connector.stop()).toBe(0);
    return stdout.trimEnd().split("\n");
  }

  const evicted = "ERR_CLIENT_EVICTED";

  test("an official client works within its rights, and is evicted beyond them", async () => {
    const writes = ["create(1n, 700)", "create(2n, 701)"];
    expect(await outcomes("payments", [], writes)).toEqual([`${created}`, evicted]);
    const reads = ["lookup(1n)", "lookup(2n)", "create(3n, 700)"];
    const token = [`--token-file=${tokenFile}`];
    expect(await outcomes("nobody", token, reads)).toEqual(["1 found", "0 found", evicted]);
  });

  test("a client that connects again without a ping gets its reply on the new connection", async () => {
    const connector = await ConnectorProcess.start([server.port], filesOf("payments"));
    const session = new SessionState();
    const ping = makePing(session.client, 0n);
    const old = await RawConnection.open(connector.ports[0]!);
    old.send(ping);
    expect(await old.receive()).not.toBe(null);

    // The replica still holds the old connection, as it does after a firewall has forgotten it.
    const fresh = await RawConnection.open(connector.ports[0]!);
    const request = session.registerRequest();
    fresh.send(request);
    const reply = await fresh.receive();
    expect(reply).not.toBe(null);
    checkReply(request, reply!);
    await old.closed;

    fresh.send(ping);
    expect((await fresh.receive())![at.command]).toBe(messageCommand.pongClient);
    expect(await connector.stop()).toBe(0);
  });

  test.each([
    ["an unknown certificate", []],
    ["an unknown token", ["--token=unknown"]],
  ])("an official client with %s is evicted", async (_, args) => {
    expect(await outcomes("nobody", args, ["lookup(1n)"])).toEqual([evicted]);
  });

  const command = (name: string, identity: string, ...args: string[]) =>
    pacioliHere([name, `--addresses=${server.port}`, ...tlsArguments(filesOf(identity)), ...args]);

  test("the shell says in one sentence what is not allowed, and goes on", async () => {
    const statements = [11, 12, 13].map(
      (id) => `create_accounts id=${id} ledger=${id === 13 ? 700 : 701} code=1;`,
    );
    const { status, stdout, stderr } = await command(
      "repl",
      "payments",
      "--keep-going",
      `--command=${statements.join("")}`,
    );
    expect(status).toBe(1);
    expect(stderr).toMatch(/^(.*may write only in ledger 700\.\n){2}$/);
    expect(stderr).not.toContain("may have been executed");
    expect(stdout).toMatch(/13 +created/);
  });

  test("status and the shell name the cause of a refused connection", async () => {
    const says = (code: number, text: RegExp, ...args: Parameters<typeof command>) =>
      repeatIfDisturbed(async () => {
        const startMs = performance.now();
        const { status, stdout, stderr } = await command(...args);
        const said = stdout + stderr;
        // The shell waits longer than `status`.
        if (!text.test(said) && performance.now() - startMs >= patienceMs)
          throw new Disturbed(`${args[0]} gave up waiting for the server:\n${said}`);
        expect({ status, said }).toEqual({ status: code, said: expect.stringMatching(text) });
      });
    await says(0, / primary /, "status", "payments");
    await says(0, / primary /, "status", "nobody", `--token-file=${tokenFile}`);
    const causes: [string, string[], RegExp][] = [
      ["nobody", [], /'nobody' is not in the access file/],
      ["payments", ["--tls-server-name=elsewhere"], /wrong name/],
    ];
    for (const [identity, args, cause] of causes) {
      await says(1, cause, "status", identity, ...args);
      await says(1, cause, "repl", identity, ...args, "--command=lookup_accounts id=1;");
    }
  });
});
