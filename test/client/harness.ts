/** Scripted replicas and clients of one test, which end with it, and the time that passes for them. */
import { setImmediate as turn } from "node:timers/promises";
import type { TlsOptions } from "node:tls";
import { vi } from "vitest";
import { type ClientInitArgs, createClient, type ExtendedClient } from "../../src/client/client.ts";
import { Queue } from "../../src/client/queue.ts";
import type { Transfer } from "../../src/client/records.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { makeTransfer } from "../reference/make.ts";
import { freePorts } from "../support/ports.ts";
import { FakeReplica, type Received } from "./fake-replica.ts";
import { allOverTls, testCredentials } from "./over-tls.ts";

const replicas: FakeReplica[] = [];
const clients: ExtendedClient[] = [];

/** For `afterEach`. */
export async function endAll(): Promise<void> {
  vi.useRealTimers();
  for (const client of clients.splice(0)) client.destroy();
  for (const replica of replicas.splice(0)) await replica.close();
}

const everywhere = allOverTls ? await testCredentials() : undefined;

/** @param secure - Null: without TLS, whatever the environment says. */
export async function start(
  cluster = 0,
  secure: TlsOptions | null = everywhere?.server ?? null,
): Promise<FakeReplica> {
  const replica = new FakeReplica(cluster, secure ?? undefined);
  // Nobody else listens there while it does not.
  await replica.listen((await freePorts(1))[0]);
  replicas.push(replica);
  return replica;
}

export function connect(
  to: readonly { readonly port: number | string }[],
  options: Omit<ClientInitArgs, "cluster_id" | "replica_addresses"> = {},
): ExtendedClient {
  const addresses = to.map(({ port }) => port);
  const client = createClient({
    cluster_id: 0n,
    replica_addresses: addresses,
    tls: everywhere?.client,
    ...options,
  });
  clients.push(client);
  return client;
}

/** Until mocks are restored, clients send one request at a time, as that of an embedded ledger does. */
export function withoutWindows(): void {
  vi.spyOn(Queue.prototype, "wantsWindow", "get").mockReturnValue(false);
}

export function transfer(id: bigint): Transfer {
  return makeTransfer(id, 1n, 2n, 1n);
}

/** Requests but `register`. */
export function requests(replica: FakeReplica): Received[] {
  return replica.received.filter(({ operation }) => operation !== Operation.register);
}

export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await turn();
}

/**
 * For `beforeEach`: time passes only in `pass` and `inTime`. So no client gives up, or sends anything twice, because
 * the machine is busy.
 */
export function stopTime(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
}

/** Time passes in small steps, and what is on its way arrives between them. */
export async function pass(ms: number, until: () => boolean = () => false): Promise<void> {
  for (let passed = 0; passed < ms && !until(); passed += 10) {
    vi.advanceTimersByTime(10);
    for (let turns = 0; turns < 3; turns += 1) await turn();
    // Only Linux accepts or refuses a local connection at once.
    while (process.getActiveResourcesInfo().includes("ConnectWrap")) await turn();
  }
}

/** What becomes of a call while time passes, up to a minute of it. */
export async function inTime<T>(call: Promise<T>): Promise<T> {
  let settled = false;
  const end = (): void => {
    settled = true;
  };
  call.then(end, end);
  await pass(60_000, () => settled);
  if (!settled) throw new Error("the call has not ended after a minute");
  return call;
}
