/** The loads. Each has a fixed number of callers, which wait for one call at a time and check its answer. */
import { ok } from "node:assert";
import type { Connection } from "../gateway/load.ts";
import { checkAvailable, post, random, type Shop, times, uuid } from "./shop.ts";
import type { OpenShop, Site } from "./site.ts";

export type Caller = () => Promise<unknown>;

export interface Load {
  readonly kind: "library" | "http" | "embedded";
  /** Creates the books that are still missing. The callers work until the site stops. */
  callers(site: Site): Promise<Caller[]>;
}

const [libraryCallers, httpCallers, tenantCount] = [256, 64, 100];
const main = (site: Site) => site.shop("main", 10_000);
const tenants = (site: Site) =>
  Promise.all(times(tenantCount, (number) => site.shop(`t${number}`, 5)));
const buy = ({ shop, books }: OpenShop) => post(books, shop.purchase());

async function costs(site: Site): Promise<OpenShop> {
  const open = await site.shop("costs", 1);
  if (open.isNew) await open.shop.addCosts(open.books);
  return open;
}

function library<T>(open: (site: Site) => Promise<T>, call: (opened: T) => Promise<unknown>): Load {
  return {
    kind: "library",
    async callers(site) {
      const opened = await open(site);
      return times(libraryCallers, () => () => call(opened));
    },
  };
}

function http<T>(
  open: (site: Site) => Promise<T>,
  call: (opened: T, connection: Connection) => Promise<void>,
): Load {
  return {
    kind: "http",
    async callers(site) {
      const [opened, connections] = await Promise.all([open(site), site.connect(httpCallers)]);
      return connections.map((connection) => () => call(opened, connection));
    },
  };
}

async function put(connection: Connection, book: string, shop: Shop): Promise<void> {
  const key = uuid();
  const path = `/v1/books/${book}/entries/${key}`;
  const { status, body } = await connection.send("PUT", path, JSON.stringify(shop.purchase()));
  ok(status === 201 && body.includes(key), body);
}

export const hundredBooks = library(tenants, (all) => buy(all[random.below(tenantCount)]!));

export const loads: Readonly<Record<string, Load>> = {
  ordinary: library(main, buy),
  balance: library(main, ({ shop, books }) => shop.checkWallet(books)),
  oneUpdateInTwenty: library(main, (open) => {
    if (random.below(20) > 0) return buy(open);
    return open.books.update(open.shop.anyWallet().name, { tags: { seen: `${random.u32()}` } });
  }),
  guarded: library(main, ({ shop, books }) => {
    const wallet = shop.anyWallet();
    const entry = shop.purchase(wallet);
    entry.expect = [{ account: wallet.name, min: "10.00 EUR" }];
    return post(books, entry);
  }),
  signUp: library(main, ({ shop, books }) => shop.signUp(books)),
  fiftyClients: {
    kind: "library",
    async callers(site) {
      const { shop } = await main(site);
      const all = await Promise.all(times(50, () => site.open("main", site.newClient())));
      return all.map((books) => () => post(books, shop.purchase()));
    },
  },
  chartOf2000: library(costs, ({ shop, books }) => post(books, shop.bill())),
  hundredBooks,
  httpEntry: http(main, ({ shop }, connection) => put(connection, "main", shop)),
  httpBalance: http(main, async ({ shop }, connection) => {
    const wallet = shop.anyWallet();
    const path = `/v1/books/main/accounts/${wallet.name}/balance?currency=EUR`;
    checkAvailable(wallet, JSON.parse((await connection.send("GET", path)).body));
  }),
  httpHundredBooks: http(tenants, (all, connection) => {
    const number = random.below(tenantCount);
    return put(connection, `t${number}`, all[number]!.shop);
  }),
  embeddedOneAtATime: {
    kind: "embedded",
    async callers(site) {
      const open = await site.embeddedShop(5000);
      return [() => buy(open)];
    },
  },
};
