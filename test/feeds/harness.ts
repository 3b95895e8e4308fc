/** What the tests of the sinks share: the commands as processes, a webhook receiver, and a ledger's content. */
import type { SpawnOptions } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Webhook } from "standardwebhooks";
import { expect, onTestFinished } from "vitest";
import type { FeedEvent } from "../../src/client/feed/types.ts";
import { CreateTransferStatus, createClient, type ExtendedClient } from "../../src/client/index.ts";
import type { NewTransfer } from "../../src/client/schema.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import { mainScript, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { Child, password } from "./services.ts";

export const secret = `whsec_${Buffer.alloc(32, 7).toString("base64")}`;
export const oddText = "a\0b\t\n\\.\r\\N \\u0000 \"' \u2028 \u0085 é😀";
export const chart = {
  zone: "UTC",
  currencies: { USD: 2 },
  accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
} as const;

export const newPath = (): string => join(temporaryFolder(), "file");

export function command(args: readonly string[], options: SpawnOptions = {}): Child {
  const env = { ...process.env, PACIOLI_WEBHOOK_SECRET: secret, PACIOLI_AMQP_PASSWORD: password };
  return new Child(process.execPath, [mainScript, ...args], { env, ...options });
}

export async function succeeds(child: Child): Promise<string> {
  expect(await child.ended, child.stderr).toBe(0);
  return child.stdout;
}

export async function fails(child: Child, words: string): Promise<string> {
  expect(await child.ended, child.stderr).toBe(1);
  expect(child.stderr).toContain(words);
  expect(child.stderr).not.toMatch(/s3cret|this is a bug/);
  return child.stderr;
}

/** It has the accounts 1 to 4, and closes with the test. */
export async function clientOf(ports: readonly number[]): Promise<ExtendedClient> {
  const client = createClient({ cluster_id: 0n, replica_addresses: ports });
  onTestFinished(() => client.destroy());
  await client.createAccounts([1, 2, 3, 4].map((code) => ({ id: BigInt(code), ledger: 1, code })));
  return client;
}

export async function freshLedger() {
  const { server, path } = await startFresh();
  onTestFinished(() => (server.alive ? server.kill() : undefined));
  return { server, path, client: await clientOf([server.port]), at: `--addresses=${server.port}` };
}

export async function pay(
  client: ExtendedClient,
  ...transfers: (Partial<NewTransfer> & { id: bigint })[]
) {
  const usual = { debit_account_id: 1n, credit_account_id: 2n, amount: 10n, ledger: 1, code: 1 };
  const results = await client.createTransfers(
    transfers.map((each) => ({ ...usual, ...each }) as NewTransfer),
  );
  expect(results.filter(({ status }) => status !== CreateTransferStatus.created)).toEqual([]);
}

export const ids = (first: number, count: number): { id: bigint }[] =>
  Array.from({ length: count }, (_, index) => ({ id: BigInt(first + index) }));

export async function allEvents(client: ExtendedClient): Promise<FeedEvent[]> {
  const events: FeedEvent[] = [];
  for (;;) {
    const page = await client.readEvents({ after: events.at(-1)?.cursor });
    events.push(...page.events);
    if (page.remaining === 0) return events;
  }
}

export function untilExpiries(client: ExtendedClient, count: number): Promise<void> {
  const expired = async () =>
    (await allEvents(client)).filter(({ type }) => type === "expiry").length >= count;
  return until(expired, () => `${count} expiries`);
}

/** A request with a wrong signature fails the run, as an unhandled rejection. */
export class Receiver {
  readonly requests: { path: string; id: string; body: string; event: unknown }[] = [];
  /** The ids of the events that were answered with 200. */
  readonly accepted: string[] = [];
  /** Other answers, by the request's index. */
  readonly faults = new Map<number, (response: ServerResponse) => void>();
  /** Such bodies get the status 422. */
  refuses: RegExp | undefined;
  private readonly server = createServer(async (request, response) => {
    const body = await text(request).catch(() => undefined);
    if (body === undefined) return;
    const headers = request.headers as Record<string, string>;
    const id = headers["webhook-id"]!;
    const fault = this.faults.get(this.requests.length);
    this.requests.push({
      path: request.url!,
      id,
      body,
      event: new Webhook(secret).verify(body, headers),
    });
    if (fault !== undefined) return fault(response);
    if (this.refuses?.test(body)) return void response.writeHead(422).end();
    const { type, data } = JSON.parse(body);
    for (const event of type === "batch" ? data : [{ id }]) this.accepted.push(event.id);
    response.end();
  });

  private constructor(private readonly port: number) {}

  static async create(): Promise<Receiver> {
    const receiver = new Receiver((await freePorts(1))[0]!);
    await receiver.start();
    onTestFinished(() => receiver.kill());
    return receiver;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}/s3cret`;
  }

  async start(): Promise<void> {
    await once(this.server.listen(this.port, "127.0.0.1"), "listening");
  }

  async kill(): Promise<void> {
    this.server.close().closeAllConnections();
    await once(this.server, "close");
  }
}
