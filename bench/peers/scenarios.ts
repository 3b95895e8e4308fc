/** The rows of the comparison, and what a database must offer to take part in it. */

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

/** One measurement: transfers per second for a load, and otherwise milliseconds. */
export interface Figure {
  readonly value: number;
  readonly p99Ms?: number;
  readonly slowestMs?: number;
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
  /** Asks for a clean stop, and resolves when every process has ended. */
  stop(): Promise<void>;
  /** Resolves when the database has answered a request. */
  start(): Promise<void>;
}

export interface Contender {
  readonly name: string;
  /** True for the databases that Pacioli is compared with. */
  readonly isPeer: boolean;
  readonly replicasMax: number;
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
  { replicas: 3, first: row("cluster", "3 replicas, batches of 8,189", 2_000_000) },
  {
    replicas: 3,
    first: row("cluster-single", "3 replicas, single transfers", 15_000, { batch: 1 }),
  },
  one(row("pending", "30 % pending", 2_000_000, { pending: true })),
  one(row("hot", "10 hot accounts", 2_000_000, { hotAccounts: 10 })),
  one(row("random", "random ids", 2_000_000, { idOrder: "random" })),
];

export const rowKeys: readonly string[] = scenarios.flatMap(({ first, second, queries, restart }) =>
  [first, second, queries, restart?.start].flatMap((each) => each?.key ?? []),
);

/**
 * The scenarios that these rows need. A later row brings its scenario's first row along.
 * @param scale - Multiplies the numbers of transfers.
 */
export function selectScenarios(keys: readonly string[], scale: number): Scenario[] {
  const unknown = keys.find((key) => !rowKeys.includes(key));
  if (unknown !== undefined) throw new Error(`'${unknown}' is no row: ${rowKeys.join(", ")}`);
  const scaled = (given: LoadRow): LoadRow => ({
    ...given,
    load: { ...given.load, transfers: Math.ceil(given.load.transfers * scale) },
  });
  return scenarios.flatMap(({ replicas, first, second, queries, restart }) => {
    const later = {
      ...(second !== undefined && keys.includes(second.key) && { second: scaled(second) }),
      ...(queries !== undefined && keys.includes(queries.key) && { queries }),
      ...(restart !== undefined && keys.includes(restart.start.key) && { restart }),
    };
    const wanted = keys.includes(first.key) || Object.keys(later).length > 0;
    return wanted ? [{ replicas, first: scaled(first), ...later }] : [];
  });
}
