/**
 * The posting rows of the books benchmark. All rows of one load take turns, with every build, so that they meet the
 * same disturbances. Rates and CPU times are medians of the turns. Bytes are averages, because merges come in bursts.
 */

import { formatCount, formatTable } from "../../src/formats/terminal/output.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { BooksServer } from "./books-server.ts";
import { ApplicationOrders, Orders, repeat } from "./orders.ts";
import { postgresBooks } from "./postgres-books.ts";

export interface PostingOptions {
  readonly rows: readonly string[];
  readonly wallets: number;
  readonly rounds: number;
  readonly seconds: number;
  /** Another built checkout. */
  readonly against: string | undefined;
  /** The folder of PostgreSQL's programs. */
  readonly postgres: string | undefined;
}

interface Row {
  readonly name: string;
  readonly title: string;
  readonly callers: number;
  /** Entries in each call of `postMany`. The other build may lack that, so it posts as many one by one. */
  readonly many?: number;
}

interface Load {
  readonly Orders: new (wallets: number) => Orders;
  readonly replicas: number;
  readonly rows: readonly Row[];
}

const { callers } = BooksServer;
const loads: readonly Load[] = [
  {
    Orders,
    replicas: 1,
    rows: [
      { name: "thousands", title: "Thousands at once", callers },
      { name: "many", title: "postMany", callers: 3, many: 1000 },
      { name: "few", title: "32 at once", callers: 32 },
    ],
  },
  {
    Orders: ApplicationOrders,
    replicas: 1,
    rows: [
      { name: "application", title: "Application", callers },
      { name: "application-many", title: "Application, postMany", callers: 3, many: 1000 },
    ],
  },
  {
    Orders: ApplicationOrders,
    replicas: 3,
    rows: [{ name: "replicas", title: "Application, three replicas", callers }],
  },
];
export const rowNames = loads.flatMap(({ rows }) => rows.map(({ name }) => name));

interface Turn {
  readonly entries: number;
  readonly rate: number;
  /** Microseconds per entry. The client's include making the orders. */
  readonly clientUs: number;
  readonly serverUs: number;
  readonly keptBytes: number;
  readonly writtenBytes: number;
}

/** One row with one build, or with PostgreSQL. */
class Variant {
  private readonly turns: Turn[] = [];
  /** What its rate is compared with. */
  base: Variant | undefined;

  constructor(
    private readonly title: string,
    private readonly callers: number,
    private readonly target: Pick<BooksServer, "orders"> & Partial<Pick<BooksServer, "usage">>,
    private readonly post: () => Promise<unknown>,
  ) {}

  async takeTurn(seconds: number): Promise<void> {
    const { target } = this;
    const before = await target.usage?.();
    const { count } = target.orders;
    const cpu = process.cpuUsage();
    const startMs = performance.now();
    // A timer, because reading the clock for each entry would be a noticeable part of the client's time.
    let goesOn = true;
    setTimeout(() => (goesOn = false), 1000 * seconds);
    await repeat(this.callers, () => goesOn, this.post);
    const ms = performance.now() - startMs;
    const { user, system } = process.cpuUsage(cpu);
    const after = await target.usage?.();
    const entries = target.orders.count - count;
    const grown = (field: keyof NonNullable<typeof after>): number =>
      before && after ? after[field] - before[field] : Number.NaN;
    this.turns.push({
      entries,
      rate: (1000 * entries) / ms,
      clientUs: (user + system) / entries,
      serverUs: (1e6 * grown("cpuSeconds")) / entries,
      keptBytes: grown("keptBytes"),
      writtenBytes: grown("writtenBytes"),
    });
  }

  private median(field: keyof Turn): number {
    return this.turns.map((turn) => turn[field]).sort((a, b) => a - b)[this.turns.length >> 1]!;
  }

  private sum(field: keyof Turn): number {
    return this.turns.reduce((sum, turn) => sum + turn[field], 0);
  }

  cells(): string[] {
    const rate = this.median("rate");
    const count = (value: number): string => formatCount(Number(value.toPrecision(3)));
    const cells = [
      this.title,
      count(rate),
      this.base === undefined ? "" : (rate / this.base.median("rate")).toFixed(2),
      this.median("clientUs").toFixed(1),
    ];
    if (this.target.usage === undefined) return [...cells, "", "", ""];
    const perEntry = (field: keyof Turn): string => count(this.sum(field) / this.sum("entries"));
    const serverUs = this.median("serverUs").toFixed(1);
    return [...cells, serverUs, perEntry("keptBytes"), perEntry("writtenBytes")];
  }
}

async function measure(load: Load, options: PostingOptions): Promise<string[][]> {
  const { wallets, against, postgres } = options;
  const rows = load.rows.filter(({ name }) => options.rows.includes(name));
  if (rows.length === 0) return [];
  const serve = (checkout: string) =>
    BooksServer.create(new load.Orders(wallets), checkout, load.replicas);
  const own = await serve(projectRoot);
  const other = against === undefined ? undefined : await serve(against);
  const variants: Variant[] = [];
  for (const { title, callers, many } of rows) {
    const post = () => (many === undefined ? own.order() : own.orderMany(many));
    const variant = new Variant(title, callers, own, post);
    variants.push(variant);
    if (other === undefined) continue;
    const otherTitle = `  the other build${many === undefined ? "" : ", with post"}`;
    variant.base = new Variant(otherTitle, callers * (many ?? 1), other, () => other.order());
    variants.push(variant.base);
  }
  const orders = new Orders(wallets);
  const hasPeer = postgres !== undefined && load.Orders === Orders;
  const peer = hasPeer ? await postgresBooks(postgres, orders) : undefined;
  if (peer !== undefined) {
    variants.push(
      new Variant("PostgreSQL, sets of 2000", 2, { orders }, () => peer.order(2000)),
      new Variant("PostgreSQL, 32 at once", 32, { orders }, () => peer.order(1)),
    );
  }
  for (let round = 0; round < options.rounds; round += 1)
    for (const variant of variants) await variant.takeTurn(options.seconds);
  for (const each of [own, other, peer]) await each?.stop();
  return variants.map((variant) => variant.cells());
}

export async function measurePosting(options: PostingOptions): Promise<void> {
  const rows: string[][] = [];
  for (const load of loads) rows.push(...(await measure(load, options)));
  const head = ["", "Entries/s", "Ratio", "Client µs", "Server µs", "Kept B", "Written B"];
  process.stdout.write(formatTable(head, rows));
}
