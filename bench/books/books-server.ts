/** A temporary server whose wallets are funded, and its book. Every stop checks that all orders were booked. */
import { strictEqual } from "node:assert";
import { readFileSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Books, openBooks } from "../../src/books/index.ts";
import { projectRoot } from "../../src/cli/paths.ts";
import { createClient } from "../../src/client/index.ts";
import { freePorts } from "../../test/support/ports.ts";
import { Program, temporaryFolder } from "../peers/processes.ts";
import { type Order, type Orders, repeat } from "./orders.ts";

const command = [process.execPath, join(projectRoot, "dist", "command", "main.js")];

export class BooksServer {
  /** Enough to fill one request while another is under way. */
  static readonly callers = 3000;
  books!: Books;
  port!: string;
  private program!: Program;
  private client!: ReturnType<typeof createClient>;
  private readonly file = join(temporaryFolder(tmpdir()), "ledger");

  private constructor(readonly orders: Orders) {}

  static async create(orders: Orders): Promise<BooksServer> {
    const server = new BooksServer(orders);
    const place = ["--cluster=0", "--replica=0", "--replica-count=1"];
    await new Program([...command, "format", ...place, server.file]).output();
    await server.start();
    await server.books.define({
      zone: "UTC",
      currencies: { USD: 2 },
      accounts: {
        bank: { type: "asset" },
        "wallets:*": { type: "liability", min: "0" },
        "merchants:*": { type: "liability", min: "0" },
        "income:fees": { type: "income" },
      },
    });
    const goesOn = () => orders.funded < orders.wallets;
    await repeat(BooksServer.callers, goesOn, () => server.post(orders.nextDeposit()));
    return server;
  }

  async start(...options: string[]): Promise<void> {
    const port = String((await freePorts(1))[0]);
    this.port = port;
    this.program = new Program([...command, "start", `--addresses=${port}`, ...options, this.file]);
    await this.program.printed("listening on");
    // After a crash the client would wait for ever. The unhandled rejection ends the benchmark instead.
    void this.program.output();
    this.client = createClient({ cluster_id: 0n, replica_addresses: [port] });
    this.books = await openBooks(this.client);
  }

  order(): Promise<unknown> {
    return this.post(this.orders.next());
  }

  private post({ key, entry }: Order): Promise<unknown> {
    return this.books.post(key, entry);
  }

  sizes(): string {
    const status = readFileSync(`/proc/${this.program.pid}/status`, "utf8");
    const peakMiB = Number(/VmHWM:\s*(\d+)/.exec(status)![1]) >> 10;
    return `peak memory ${peakMiB} MiB, data file ${Math.round(statSync(this.file).size / 2 ** 20)} MiB`;
  }

  async stop(): Promise<void> {
    strictEqual((await this.books.balance("income:fees", "USD")).posted, this.orders.fees);
    this.client.destroy();
    await this.program.stop("SIGTERM");
  }
}
