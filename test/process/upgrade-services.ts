/** What an operator does during an upgrade, for the tests that follow the changelog's steps. */
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { readCatalog, restorableTime } from "../../src/backup/catalog.ts";
import { type Books, openBooks } from "../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import type { ClusterStatus } from "../../src/tools/status/judge.ts";
import { now } from "../backup/backups.ts";
import { all } from "../books/shop.ts";
import { succeeds } from "../feeds/harness.ts";
import { Child } from "../feeds/services.ts";
import type { Library } from "../releases/modules.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import { mainScript, ServerProcess, temporaryFolder } from "../support/processes/server.ts";

export const run = (main: string, ...args: string[]) =>
  new Child(process.execPath, [main, ...args], {});

/** A program that starts in the old release, and keeps its options in the new one. */
export class Service {
  readonly old: Child;
  child: Child;

  constructor(
    private readonly oldMain: string,
    private readonly start: (main: string) => Child,
  ) {
    this.old = start(oldMain);
    this.child = this.old;
  }

  async stop(): Promise<void> {
    expect(this.child.hasEnded, this.child.stderr).toBe(false);
    expect(await this.child.stop(), this.child.stderr).toBe(0);
  }

  async restart(): Promise<void> {
    await this.stop();
    this.startNew();
  }

  startNew(): void {
    this.child = this.start(mainScript);
  }

  startOld(): void {
    this.child = this.start(this.oldMain);
  }
}

export async function connect(
  ports: readonly number[],
  library: Library = { createClient, openBooks },
) {
  const client = library.createClient({ cluster_id: 0n, replica_addresses: ports });
  onTestFinished(() => client.destroy());
  return { client, books: await library.openBooks(client) };
}

/**
 * Resolves with the primary.
 * @param ask - Starts `pacioli status --json`.
 * @param level - The format level that all replicas must also have.
 */
export async function untilReady(ask: () => Child, level?: number): Promise<number> {
  let primary = -1;
  let status: Child;
  async function isReady(): Promise<boolean> {
    status = ask();
    await status.ended;
    const { replicas } = JSON.parse(status.stdout) as ClusterStatus;
    primary = replicas.findIndex(({ role }) => role === "primary");
    if (level !== undefined && replicas.some((replica) => replica.level !== level)) return false;
    return primary !== -1 && replicas.every(({ health }) => health === "ready");
  }
  await until(isReady, () => status.stdout);
  return primary;
}

export function untilCurrent({ child }: Service, folder: string): Promise<void> {
  const time = now();
  return child.until(async () => (restorableTime(await readCatalog(folder)) ?? 0n) >= time);
}

export async function entriesOf(books: Books) {
  return (await all(books.records())).filter((record) => record.type === "entry");
}

/** Restores with today's command, and serves the files with `main`. */
export async function withRestored(
  args: readonly string[],
  main: string,
  use: (books: Books, client: ExtendedClient) => Promise<void>,
): Promise<void> {
  const ports = await freePorts(3);
  const folder = temporaryFolder();
  const files = ports.map((_, replica) => join(folder, `${replica}.pacioli`));
  await succeeds(run(mainScript, "restore", ...args, ...files));
  const options = { main, addresses: ports.join() };
  const servers = await Promise.all(files.map((file) => ServerProcess.start(file, options)));
  const { client, books } = await connect(ports);
  await use(books, client);
  client.destroy();
  await Promise.all(servers.map((server) => server.kill()));
}
