/**
 * `pacioli switchover` and SIGTERM reach the handover, through real sockets and the gate. What a handover does is decided
 * in test/consensus/handover.test.ts. The machine may be busy, so other elections may come between the steps.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { CreateAccountStatus, createClient } from "../../src/client/index.ts";
import type { ClusterStatus } from "../../src/tools/status/judge.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { ClusterCredentials } from "../support/processes/fault-credentials.ts";
import { cleanUp } from "../support/processes/server.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";

let cluster: ClusterProcesses;
let credentials: ClusterCredentials;

beforeAll(async () => {
  credentials = await ClusterCredentials.make(3, [
    { name: "operator", admin: "all" },
    { name: "app", write: "all" },
  ]);
  cluster = await ClusterProcesses.start(3, { credentials });
});
afterAll(cleanUp);

function runAs(name: string, command: string, ...args: string[]) {
  const { ca, cert, key } = credentials.clientFiles(name);
  const tls = [`--tls-ca=${ca}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
  return pacioliHere([command, `--addresses=${cluster.addresses}`, ...tls, ...args]);
}

/** Once all replicas are ready. */
async function leader(): Promise<{ replica: number; view: number }> {
  let status: ClusterStatus;
  await until(
    async () => {
      status = JSON.parse((await runAs("app", "status", "--json")).stdout);
      return status.leader !== null && status.replicas.every(({ health }) => health === "ready");
    },
    () => cluster.logs,
  );
  return status!.leader!;
}

/** A follower has missed its primary since this view began, as happens on a busy machine. */
function checkCalm(view: number): void {
  for (const [, left] of cluster.logs.matchAll(/changing from view (\d+) .* voted to replace/g)) {
    if (Number(left) >= view) throw new Disturbed(`view ${left} ended by votes`);
  }
}

test("an administrator moves the primary to the replica that it names", async () => {
  await repeatIfDisturbed(async () => {
    const { replica, view } = await leader();
    const to = (replica + 2) % 3;
    const result = await runAs("operator", "switchover", `--to=${to}`);
    checkCalm(view);
    expect(result).toEqual({
      status: 0,
      stdout: `replica ${to} is the primary now, instead of replica ${replica} (view ${view + 2})\n`,
      stderr: "",
    });
  });
});

test("an identity that may only write cannot move it", async () => {
  await leader();
  const handovers = (): number => cluster.logs.split("this primary hands over").length;
  const before = handovers();
  const { status, stderr } = await runAs("app", "switchover");
  expect([status, handovers()]).toEqual([1, before]);
  expect(stderr).toContain(`identity 'app' may not move the primary; give it "admin": "all"`);
});

test("a primary hands over on SIGTERM and exits with 0, while a client's writes are each booked once", async () => {
  const client = createClient({
    cluster_id: 0n,
    replica_addresses: [...cluster.ports],
    tls: credentials.read("app"),
  });
  let id = 0n;
  const write = async (): Promise<void> => {
    id += 1n;
    const [result] = await client.createAccounts([{ id, ledger: 1, code: 1 }]);
    expect(result!.status).toBe(CreateAccountStatus.created);
  };
  await write();
  await repeatIfDisturbed(async () => {
    const { replica, view } = await leader();
    const server = cluster.servers[replica]!;
    const stopped = cluster.end(replica, "stop");
    while (server.exit === null) await write();
    await stopped;
    await write();
    await cluster.startReplica(replica);
    checkCalm(view);
    expect(server.log).toMatch(/stopping.*this primary hands over to replica.*primary now/s);
  });
  client.destroy();
});
