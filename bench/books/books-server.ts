/**
 * A temporary server or cluster whose wallets are funded, and its book. Server and library both come from one built
 * checkout. Every stop checks that all orders were booked.
 */
import { ok, strictEqual } from "node:assert";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type * as booksModule from "../../src/books/index.ts";
import type * as clientModule from "../../src/client/index.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { freePorts } from "../../test/support/ports.ts";
import { commandOf, Launcher, type StartOptions } from "../cluster/launcher.ts";
import type { Program } from "../peers/processes.ts";
import { type Order, type Orders, openWallets } from "./orders.ts";

/** Totals since the start. */
export interface Usage {
  /** Of all replicas, with all their threads. */
  readonly cpuSeconds: number;
  /** Of one replica, as `writtenBytes` is. */
  readonly keptBytes: number;
  readonly writtenBytes: number;
}

const numberAfter = (name: string, text: string): number =>
  Number(new RegExp(`^${name}\\S*\\s+(\\S+)`, "m").exec(text)![1]);

export class BooksServer {
  /** Enough to fill one request while another is under way. */
  static readonly callers = 3000;
  books!: booksModule.Books;
  /** Of the first replica. */
  port!: string;
  private startOptions: StartOptions[] = [];
  private metricsPorts: number[] = [];
  private client!: ReturnType<typeof clientModule.createClient>;

  private constructor(
    readonly orders: Orders,
    private readonly checkout: string,
    private readonly launcher: Launcher,
  ) {}

  static async create(orders: Orders, checkout = projectRoot, replicas = 1): Promise<BooksServer> {
    const launcher = await Launcher.format(commandOf(checkout), replicas);
    const server = new BooksServer(orders, checkout, launcher);
    await server.start();
    await openWallets(server.books, orders, BooksServer.callers);
    return server;
  }

  private load<Module>(folder: string): Promise<Module> {
    return import(pathToFileURL(join(this.checkout, "dist", folder, "index.js")).href);
  }

  async start(...options: string[]): Promise<void> {
    const { ports } = this.launcher;
    this.metricsPorts = await freePorts(ports.length);
    this.port = String(ports[0]);
    this.startOptions = this.metricsPorts.map((port) => ({
      words: [`--metrics=${port}`, ...options],
    }));
    await this.launcher.startAll((index) => this.startOptions[index]!);
    const { createClient } = await this.load<typeof clientModule>("client");
    const { openBooks } = await this.load<typeof booksModule>("books");
    this.client = createClient({ cluster_id: 0n, replica_addresses: ports.map(String) });
    this.books = await openBooks(this.client);
  }

  /** Starts one replica, which is not running. */
  launch(index: number): Program {
    return this.launcher.start(index, this.startOptions[index]);
  }

  kill(index: number): Promise<void> {
    return this.launcher.stop(index, "SIGKILL");
  }

  /** Waits until all replicas are ready. Returns the index of their primary. */
  async ready(): Promise<number> {
    for (const port of this.metricsPorts) {
      const ask = () => fetch(`http://127.0.0.1:${port}/readyz`).catch(() => null);
      while (!(await ask())?.ok) await sleep(200);
    }
    return numberAfter("pacioli_view(?!_)", await this.metrics(0)) % this.launcher.files.length;
  }

  private async metrics(index: number): Promise<string> {
    return (await fetch(`http://127.0.0.1:${this.metricsPorts[index]}/metrics`)).text();
  }

  order(): Promise<unknown> {
    return this.post(this.orders.next());
  }

  async orderMany(length: number): Promise<void> {
    const results = await this.books.postMany(Array.from({ length }, () => this.orders.next()));
    ok(results.every(({ status }) => status === "booked"));
  }

  private post({ key, entry }: Order): Promise<unknown> {
    return this.books.post(key, entry);
  }

  async usage(): Promise<Usage> {
    const pages = await Promise.all(this.launcher.files.map((_, index) => this.metrics(index)));
    const cpu = pages.map((page) => numberAfter("process_cpu_seconds_total", page));
    return {
      cpuSeconds: cpu.reduce((sum, seconds) => sum + seconds),
      keptBytes: numberAfter("pacioli_grid_used_bytes", pages[0]!),
      writtenBytes: numberAfter("write_bytes", this.ofProcess("io")),
    };
  }

  private ofProcess(name: string): string {
    return readFileSync(`/proc/${this.launcher.programs[0]!.pid}/${name}`, "utf8");
  }

  sizes(): string {
    const peakMiB = numberAfter("VmHWM", this.ofProcess("status")) >> 10;
    const fileMiB = Math.round(statSync(this.launcher.files[0]!).size / 2 ** 20);
    return `peak memory ${peakMiB} MiB, data file ${fileMiB} MiB`;
  }

  async stop(): Promise<void> {
    strictEqual((await this.books.balance("income:fees", "USD")).posted, this.orders.fees);
    this.client.destroy();
    await this.launcher.stopAll();
  }
}
