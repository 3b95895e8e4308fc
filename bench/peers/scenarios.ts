/** The rows of the comparison, and what a database must offer to take part in it. */
import type { Transfer } from "../../src/client/index.ts";

export const accounts = 10_000;
export const queryCount = 100;

export interface Load {
  readonly transfers: number;
  readonly batch: number;
  readonly clients: number;
  readonly idOrder: "time" | "random";
  /** 30 % of the transfers are pending. */
  readonly pending: boolean;
  /** Every transfer debits one of this many accounts; 0 uses all. */
  readonly hotAccounts: number;
}

/** A row of the table. `--rows` selects it by its key. */
export interface Row {
  readonly key: string;
  readonly name: string;
  /** Its figures are rates, and these are the transfers of its load. Absent if its figures are times. */
  readonly transfers?: number;
}

export interface LoadRow extends Row {
  readonly load: Load;
}

/** What happens to one fresh database, in this order. Later rows use the transfers of the first. */
export interface Scenario {
  readonly replicas: number;
  readonly first: LoadRow;
  readonly second?: LoadRow;
  readonly queries?: Row;
  readonly restart?: { readonly stop: Row; readonly start: Row };
}

/** A row of requests to a loaded shop (shop.ts). A page is the statement of a merchant. */
export interface Reading extends Row {
  readonly kind: "balance" | "statement" | "page" | "mixed";
  readonly clients: number;
  /** The database first restarts, with this cache. */
  readonly restart?: "default" | "tenth";
  /** No untimed requests come first. */
  readonly cold?: true;
}

export interface ShopScenario {
  readonly replicas: number;
  readonly orders: Required<Row>;
  readonly readings: readonly Reading[];
  /** As many orders again, after the readings. */
  readonly again?: Row;
}

/** An application's connection. */
export interface Session {
  /** @param limited - Their debits must not exceed their credits. */
  createAccounts(ids: readonly bigint[], limited: boolean): Promise<void>;
  post(transfers: Transfer[]): Promise<void>;
  /** Reads an account, and returns its posted credits. */
  credits(id: bigint): Promise<bigint>;
  /** Reads an account's newest transfers, and returns their number. */
  statement(id: bigint): Promise<number>;
  /** Untimed work that the database would soon do by itself. */
  maintain?(): Promise<void>;
  close(): Promise<void>;
}

/** One measurement: a rate per second, or milliseconds. */
export interface Figure {
  readonly value: number;
  readonly p99Ms?: number;
  readonly slowestMs?: number;
  /** CPU time per transfer or request: of all servers together, and of the load's own process. */
  readonly serversUs?: number;
  readonly clientUs?: number;
}

export interface LoadFigures {
  readonly transfers: Figure;
  /** Present if the load was asked to end with queries. */
  readonly queries?: Figure;
}

/** A running database. Every method throws if the database refuses something or loses count. */
export interface Database {
  /** Creates new accounts, and then the transfers. Only the transfers are timed. */
  load(load: Load, withQueries: boolean): Promise<LoadFigures>;
  connect(): Promise<Session>;
  /** The CPU time of its processes since they started. Seconds. */
  readonly cpuS?: () => number;
  /** Rejects if the database crashes during the work. */
  watch<T>(work: Promise<T>): Promise<T>;
  /** Asks for a clean stop, and resolves when every process has ended. */
  stop(): Promise<void>;
  /** Resolves when the database has answered a request. */
  start(cacheMiB?: number): Promise<void>;
}

export interface Contender {
  readonly name: string;
  /** True for the databases that Pacioli is compared with. */
  readonly isPeer: boolean;
  readonly replicasMax: number;
  /** Whether `start` can limit all of its caches of transfers. */
  readonly limitsCache: boolean;
  /** Creates the files of an empty database in a new folder below `directory`. */
  create(directory: string, replicas: number): Promise<Database>;
}

function row(key: string, name: string, transfers: number, more: Partial<Load> = {}): LoadRow {
  const plain = {
    batch: 8189,
    clients: 1,
    idOrder: "time",
    pending: false,
    hotAccounts: 0,
  } as const;
  return { key, name, load: { transfers, ...plain, ...more } };
}

const one = (first: LoadRow): Scenario => ({ replicas: 1, first });

/** The load on three replicas that have just started, and then once more. */
function cluster(first: LoadRow): Scenario {
  const second = { ...first, key: `${first.key}-warm`, name: `${first.name}, warm` };
  return { replicas: 3, first, second };
}

const scenarios: readonly Scenario[] = [
  {
    ...one(row("full", "batches of 8,189", 2_000_000)),
    queries: { key: "queries", name: "then an account's transfers, median" },
    restart: {
      stop: { key: "restart", name: "then a clean stop" },
      start: { key: "restart", name: "then a start, until the first reply" },
    },
  },
  {
    ...one(row("long", "batches of 8,189, long run", 10_000_000)),
    second: row("after-long", "then 4 clients, batches of 100", 500_000, {
      clients: 4,
      batch: 100,
    }),
  },
  one(row("full-4", "4 clients, batches of 8,189", 2_000_000, { clients: 4 })),
  one(row("253", "batches of 253", 1_000_000, { batch: 253 })),
  one(row("single", "single transfers", 20_000, { batch: 1 })),
  one(row("single-32", "32 clients, single transfers", 40_000, { batch: 1, clients: 32 })),
  cluster(row("cluster", "3 replicas, batches of 8,189", 2_000_000)),
  cluster(row("cluster-single", "3 replicas, single transfers", 15_000, { batch: 1 })),
  one(row("pending", "30 % pending", 2_000_000, { pending: true })),
  one(row("hot", "10 hot accounts", 2_000_000, { hotAccounts: 10 })),
  one(row("random", "random ids", 2_000_000, { idOrder: "random" })),
];

function reading(
  key: string,
  name: string,
  kind: Reading["kind"],
  more: Partial<Reading> = {},
): Reading {
  return { key, name, kind, clients: 1, ...more };
}

const shopScenarios: readonly ShopScenario[] = [
  {
    replicas: 1,
    orders: { key: "chains", name: "chains of three, full batches", transfers: 1_600_000 },
    readings: [
      reading("page-cold", "then a merchant's newest 100, cold", "page", { cold: true }),
      reading("balance", "then one balance", "balance"),
      reading("statement", "then any account's newest 100 transfers", "statement"),
      reading("page", "then a merchant's newest 100", "page"),
      reading("mixed", "then 16 clients: balances, statements, chains", "mixed", { clients: 16 }),
      reading("cold", "then statements after a restart", "statement", {
        restart: "default",
        cold: true,
      }),
      reading("uncached", "then statements, a tenth cached", "statement", { restart: "tenth" }),
      reading("uncached", "then the same, 16 clients", "statement", { clients: 16 }),
    ],
  },
  {
    replicas: 3,
    orders: { key: "cluster-chains", name: "3 replicas, chains of three", transfers: 1_600_000 },
    readings: [reading("cluster-balance", "then one balance of 3 replicas", "balance")],
    again: { key: "cluster-chains-warm", name: "3 replicas, chains of three, warm" },
  },
];

const keysOf = (rows: readonly (Row | undefined)[]): string[] => [
  ...new Set(rows.flatMap((each) => each?.key ?? [])),
];

/** `--rows` also takes the names of these groups. */
const groups = new Map([
  ["plain", keysOf(scenarios.flatMap((s) => [s.first, s.second, s.queries, s.restart?.start]))],
  ["shop", keysOf(shopScenarios.flatMap((s) => [s.orders, ...s.readings, s.again]))],
]);

export const rowKeys: readonly string[] = [...groups.values()].flat();

/**
 * The scenarios that these rows need. A later row brings its scenario's first row along.
 * @param scale - Multiplies the numbers of transfers.
 */
export function selectScenarios(
  names: readonly string[],
  scale: number,
): (Scenario | ShopScenario)[] {
  const keys = names.flatMap((name) => groups.get(name) ?? name);
  const unknown = keys.find((key) => !rowKeys.includes(key));
  if (unknown !== undefined) throw new Error(`'${unknown}' is no row: ${rowKeys.join(", ")}`);
  const scaled = (given: LoadRow): LoadRow => {
    const transfers = Math.ceil(given.load.transfers * scale);
    return { ...given, transfers, load: { ...given.load, transfers } };
  };
  const shops = shopScenarios.flatMap(({ replicas, orders, readings: all, again }) => {
    const transfers = Math.ceil(orders.transfers * scale);
    const readings = all.flatMap((each) => (keys.includes(each.key) ? { ...each, transfers } : []));
    const later = again !== undefined &&
      keys.includes(again.key) && { again: { ...again, transfers } };
    const wanted = keys.includes(orders.key) || readings.length > 0 || later;
    return wanted ? [{ replicas, orders: { ...orders, transfers }, readings, ...later }] : [];
  });
  const plain = scenarios.flatMap(({ replicas, first, second, queries, restart }) => {
    const later = {
      ...(second !== undefined && keys.includes(second.key) && { second: scaled(second) }),
      ...(queries !== undefined && keys.includes(queries.key) && { queries }),
      ...(restart !== undefined && keys.includes(restart.start.key) && { restart }),
    };
    const wanted = keys.includes(first.key) || Object.keys(later).length > 0;
    return wanted ? [{ replicas, first: scaled(first), ...later }] : [];
  });
  return [...plain, ...shops];
}
