/** The loads whose latency is measured. In a load with several kinds of calls, only the first kind is timed. */
import { ok, rejects, strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import type { Books } from "../../src/books/index.ts";
import { random, times } from "../mix/shop.ts";
import type { Site } from "../mix/site.ts";
import type { Wallets } from "./wallets.ts";

export interface Scene {
  readonly site: Site;
  readonly wallets: Wallets;
  /** The client under test. */
  readonly books: Books;
  /** One of 40 other clients, in turn. Their links are never slow. */
  readonly another: () => Books;
  readonly unitMs: number;
  readonly rate: number;
  readonly seconds: number;
  /** Marks the part of a load that counts. */
  readonly measure: (calls: () => Promise<number[]>) => Promise<void>;
}

/** What takes a unit: a round trip between replicas, one of the client, or a write. */
export type Slow = "replicas" | "client" | "disk";
type Run = (scene: Scene) => Promise<unknown>;
type Call = (scene: Scene) => Promise<unknown>;

/** Returns the milliseconds from when each call was due, so that a stall also shows in the calls behind it. */
async function arrive(
  perSecond: number,
  seconds: number,
  call: () => Promise<unknown>,
): Promise<number[]> {
  const calls: Promise<number>[] = [];
  for (let dueMs = performance.now(), endMs = dueMs + 1000 * seconds; dueMs < endMs;) {
    if (dueMs > performance.now()) await sleep(Math.max(1, dueMs - performance.now()));
    const fromMs = Math.min(dueMs, performance.now());
    calls.push(call().then(() => performance.now() - fromMs));
    dueMs -= (1000 * Math.log((random.u32() + 1) / 2 ** 32)) / perSecond;
  }
  return Promise.all(calls);
}

/** Each kind of call arrives at this share of the rate. */
const arriving =
  (share: number, ...calls: Call[]): Run =>
  (scene) =>
    scene.measure(async () => {
      const all = calls.map((call) => arrive(share * scene.rate, scene.seconds, () => call(scene)));
      return (await Promise.all(all))[0]!;
    });

/** One call at a time, each on something that was prepared for it. */
function aloneAfter<Prepared>(
  prepare: (scene: Scene) => Promise<Prepared>,
  call: (scene: Scene, prepared: Prepared) => Promise<unknown>,
): Run {
  return async (scene) => {
    // Each new client takes a session, so there must not be too many.
    const count = Math.min(Math.ceil(440 / scene.unitMs), 50);
    const all = await Promise.all(times(count, () => prepare(scene)));
    await scene.measure(async () => {
      const latenciesMs: number[] = [];
      for (const prepared of all) {
        const fromMs = performance.now();
        await call(scene, prepared);
        latenciesMs.push(performance.now() - fromMs);
      }
      return latenciesMs;
    });
  };
}

const alone = (call: Call): Run => aloneAfter(async () => {}, call);

/** Twenty holds a second run out during the load. A capture just after its hold's deadline must be refused. */
const whileHoldsExpire =
  (run: Run): Run =>
  async (scene) => {
    const { wallets, another, seconds } = scene;
    await Promise.all([
      arrive(20, seconds + 0.2, () => wallets.hold(another(), 1)),
      arrive(3, seconds, async () => {
        const { key } = await wallets.hold(another(), 1);
        await sleep(1005);
        await rejects(another().post(wallets.newKey(), { settles: key }), { code: "hold_expired" });
      }),
      sleep(1100).then(() => run(scene)),
    ]);
    // The last holds must not end during the next load.
    await sleep(300);
  };

const post = ({ wallets, books }: Scene) => wallets.post(books);
const read: Call = ({ wallets, books }) => wallets.read(books);
const postOfMany: Call = ({ wallets, another }) => wallets.post(another(), false);
const application = whileHoldsExpire(arriving(0.5, post, read));

const gateway: Run = async (scene) => {
  const { site, wallets, rate } = scene;
  const idle = await site.connect(1);
  const put = async (): Promise<void> => {
    const connection = idle.pop() ?? (await site.connect(1))[0]!;
    const deposit = wallets.deposit();
    const { status } = await wallets.count(deposit, 1, () =>
      connection.send(
        "PUT",
        `/v1/books/main/entries/${deposit.key}`,
        JSON.stringify(deposit.entry),
      ),
    );
    strictEqual(status, 201);
    idle.push(connection);
  };
  await put();
  await arrive(rate, 2, put);
  await arriving(0.5, put)(scene);
};

const overLinks: Record<string, Run> = {
  lonePost: alone(post),
  loneBalance: alone(read),
  capture: aloneAfter(
    ({ wallets, books }) => wallets.hold(books, 900),
    ({ wallets, books }, held) =>
      wallets.count(held, 1, () => books.post(wallets.newKey(), { settles: held.key })),
  ),
  reversal: aloneAfter(post, ({ wallets, books }, posted) =>
    wallets.count(posted, -1, () => books.post(wallets.newKey(), { reverses: posted.key })),
  ),
  refusal: alone(({ wallets, books }) => {
    const lines = [{ debit: wallets.any().name, credit: "bank", amount: "9999999 EUR" }];
    return rejects(books.post(wallets.newKey(), { lines }), { code: "below_minimum" });
  }),
  replay: aloneAfter(post, async ({ books }, { key, entry }) =>
    ok((await books.post(key, entry)).replayed),
  ),
  update: alone(({ wallets, books }) =>
    books.update(wallets.any().name, { tags: { seen: wallets.newKey() } }),
  ),
  newClient: alone(async ({ site, wallets }) => {
    const client = site.newClient();
    await wallets.post(await site.open("main", client));
    client.destroy();
  }),
  oneClient: arriving(1, post),
  manyClients: arriving(1, postOfMany),
  manyBalances: arriving(1, ({ wallets, another }) => wallets.read(another())),
  balanceBesidePosts: arriving(0.5, read, post),
  oneClientWithHolds: whileHoldsExpire(arriving(1, post)),
  manyClientsWithHolds: whileHoldsExpire(arriving(1, postOfMany)),
  application,
  gateway,
};

const withSlow = (slow: readonly Slow[], runs: Record<string, Run>) =>
  Object.entries(runs).map(([name, run]) => [name, { slow, run }] as const);

export const loads = Object.fromEntries([
  ...withSlow(["replicas"], overLinks),
  ...withSlow(["disk"], {
    diskLonePost: alone(post),
    diskOneClient: arriving(1, post),
    diskManyClients: arriving(0.5, postOfMany),
  }),
  ...withSlow(["replicas", "disk"], { farDiskManyClients: arriving(0.5, postOfMany) }),
  ...withSlow(["replicas", "client", "disk"], {
    zonesLonePost: alone(post),
    zonesApplication: application,
  }),
]);
