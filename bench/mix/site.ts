/**
 * Three replicas, a gateway, clients and an embedded file, all of one build and used only through its command and its
 * exports. The gateway and each book begin with their first use.
 *
 * Invariant: data files and shops outlast a restart. Processes, clients and connections do not.
 */
import { once } from "node:events";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type * as booksModule from "../../src/books/index.ts";
import type * as clientModule from "../../src/client/index.ts";
import { freePorts } from "../../test/support/ports.ts";
import { FaultyNetwork } from "../../test/support/processes/faulty-network.ts";
import { commandOf, Launcher, type StartOptions } from "../cluster/launcher.ts";
import { Connection } from "../gateway/load.ts";
import { Program, temporaryFolder } from "../peers/processes.ts";
import { random, Shop, times } from "./shop.ts";
import type { VolumeCounts, VolumeLimits } from "./volume.ts";

export interface OpenShop {
  readonly shop: Shop;
  readonly books: booksModule.Books;
  readonly isNew: boolean;
}

interface Equipment {
  /** Instead of three. */
  readonly replicas?: number;
  /** The replicas use simulated volumes instead of the disk. */
  volumes?: VolumeLimits | undefined;
  /** The replicas reach each other through `network`. */
  readonly proxies?: boolean;
}

export class Site {
  /** Of all clients in this process. */
  requests = 0;
  /** Set by `format`. */
  replicas!: Launcher;
  gateway: Program | undefined;
  network: FaultyNetwork | undefined;
  private readonly library: typeof booksModule & typeof clientModule;
  private readonly shops = new Map<string, Shop>();
  private local: OpenShop | undefined;
  private ports: number[] = [];
  private volumePorts: number[] = [];
  private httpPort = 0;
  /** The first is shared by all books. */
  private readonly clients: ReturnType<typeof clientModule.createClient>[] = [];
  private readonly connections: Connection[] = [];

  /** @param caches - Options of `start`. The defaults depend on the machine's memory. */
  constructor(
    private readonly build: string,
    private readonly caches: readonly string[],
    private readonly equipment: Equipment = {},
  ) {
    const require = createRequire(join(build, "package.json"));
    this.library = { ...require("pacioli/client"), ...require("pacioli/books") };
  }

  async format(): Promise<void> {
    this.replicas = await Launcher.format(commandOf(this.build), this.equipment.replicas ?? 3);
    this.ports = [...this.replicas.ports];
    this.volumePorts = await freePorts(this.ports.length + 1);
    this.httpPort = this.volumePorts.pop()!;
  }

  async start(): Promise<void> {
    const { proxies, volumes } = this.equipment;
    if (proxies) this.network = await FaultyNetwork.open(this.ports, random);
    await this.replicas.startAll((replica) => this.optionsOf(replica));
    if (volumes !== undefined) await this.limitVolumes(volumes);
    // A replica listens before the cluster has a primary.
    await this.newClient().lookupAccounts([1n]);
  }

  private optionsOf(replica: number): StartOptions {
    const addresses = this.network?.addressesOf(replica);
    if (this.equipment.volumes === undefined) return { addresses, words: this.caches };
    return {
      addresses,
      words: [...this.caches, "--backend=portable", "--direct-io=off"],
      disk: {
        nodeOption: `--import=${new URL("on-volume.js", import.meta.url)}`,
        variables: { VOLUME_PORT: `${this.volumePorts[replica]}` },
      },
    };
  }

  /** Returns what each replica's volume has counted since its start. */
  limitVolumes(limits: VolumeLimits): Promise<VolumeCounts[]> {
    this.equipment.volumes = limits;
    const counts = this.volumePorts.map(async (port): Promise<VolumeCounts> => {
      const socket = connect(port, "127.0.0.1").end(JSON.stringify(limits));
      return JSON.parse(`${await once(socket, "data")}`);
    });
    return Promise.all(counts);
  }

  /** The mean of the replicas' writes since their start, or NaN on a real disk. */
  async writes(): Promise<number> {
    const { volumes } = this.equipment;
    if (volumes === undefined) return Number.NaN;
    const counts = await this.limitVolumes(volumes);
    return counts.reduce((sum, { writes }) => sum + writes, 0) / counts.length;
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
    await this.untilIdle();
  }

  /** Followers may still replay their journals when the primary answers. That is no cost of a load. */
  private async untilIdle(): Promise<void> {
    for (let looks = 0; looks < 100; looks += 1) {
      const beforeS = this.replicas.cpuS;
      await sleep(200);
      if (Number.isNaN(beforeS) || this.replicas.cpuS - beforeS < 0.08) return;
    }
  }

  private async stop(): Promise<void> {
    for (const each of [...this.connections.splice(0), ...this.clients.splice(0)]) each.destroy();
    await Promise.all([this.gateway?.stop("SIGTERM"), this.replicas.stopAll()]);
    this.gateway = undefined;
    await this.network?.close();
  }

  /** Checks every book, and stops for good. */
  async finish(): Promise<void> {
    await Promise.all(
      [...this.shops].map(async ([book, shop]) => shop.check(await this.open(book))),
    );
    await this.local?.shop.check(this.local.books);
    await this.local?.books.close();
    await this.stop();
  }

  newClient(ports = this.ports) {
    const client = this.library.createClient({
      cluster_id: 0n,
      replica_addresses: ports,
      timeoutMs: 120_000,
      onRequest: () => {
        this.requests += 1;
      },
    });
    this.clients.push(client);
    return client;
  }

  open(book: string, client = this.clients[0]!): Promise<booksModule.Books> {
    return this.library.openBooks(client, { book });
  }

  async shop(book: string, wallets: number): Promise<OpenShop> {
    const books = await this.open(book);
    const isNew = !this.shops.has(book);
    const shop = this.shops.get(book) ?? new Shop(wallets);
    this.shops.set(book, shop);
    if (isNew) await shop.create(books);
    return { shop, books, isNew };
  }

  async embeddedShop(wallets: number): Promise<OpenShop> {
    if (this.local !== undefined) return { ...this.local, isNew: false };
    const books = await this.library.openBooks(join(temporaryFolder(tmpdir()), "embedded"));
    this.local = { shop: new Shop(wallets), books, isNew: true };
    await this.local.shop.create(books);
    return this.local;
  }

  async connect(count: number): Promise<Connection[]> {
    const words = [`--addresses=${this.ports}`, `--listen=${this.httpPort}`, "--timeout=30"];
    this.gateway ??= await this.serve(["gateway", ...words]);
    const connections = times(count, () => new Connection(this.httpPort));
    this.connections.push(...connections);
    return connections;
  }

  private async serve(words: readonly string[]): Promise<Program> {
    const program = new Program([...commandOf(this.build), ...words]);
    await program.printed("listening on");
    // A crash is an unhandled rejection, which ends the benchmark.
    void program.output();
    return program;
  }
}
