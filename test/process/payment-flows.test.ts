// @module-tag nightly
/**
 * Payment flows in which callers compete for the same accounts, on three replicas. Each call is delivered twice, through
 * two clients at once, and the primary is killed in the middle of all flows. No caller reads before it writes or retries.
 */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type Books, type NewEntry, openBooks, Refused } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { ada, all, bob, chart, fees, line } from "../books/shop.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp } from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";

afterAll(cleanUp);

const callers = 50;
const rounds = 6;
const turns = callers * rounds;
const clientCount = 4;

const cents = (money: string): number => Math.round(100 * Number.parseFloat(money));
const sum = (numbers: number[]): number => numbers.reduce((total, one) => total + one, 0);

/** Lets the callers of all flows begin one round together, and kills the primary at its first result. */
class Failover {
  killed: Promise<void> | undefined;
  private readonly waiting: (() => void)[] = [];

  constructor(
    private readonly callerCount: number,
    private readonly killPrimary: () => Promise<void>,
  ) {}

  async during<T>(turn: () => Promise<T>): Promise<T> {
    await new Promise<void>((resolve) => {
      if (this.waiting.push(resolve) === this.callerCount) for (const go of this.waiting) go();
    });
    const result = await turn();
    this.killed ??= this.killPrimary();
    return result;
  }
}

/** One flow, in a book of its own. */
class Flow {
  private readonly booked: string[] = [];
  private calls = 0;

  constructor(
    private readonly clients: readonly Books[],
    private readonly failover: Failover,
  ) {}

  get books(): Books {
    return this.clients[0]!;
  }

  /** Both deliveries must get the same answer, and only one may book. Returns the entry, or the code of its refusal. */
  async attempt(key: string, entry: NewEntry, again = entry) {
    const [first, second] = await Promise.all(
      [entry, again].map((one) =>
        this.clients[this.calls++ % this.clients.length]!.post(key, one).catch((error) =>
          error instanceof Refused ? error.code : Promise.reject(error),
        ),
      ),
    );
    if (typeof first === "string") {
      expect(second, key).toBe(first);
      return first;
    }
    expect(second, key).toEqual({ ...first, replayed: !first!.replayed });
    this.booked.push(key);
    return first!;
  }

  async post(key: string, entry: NewEntry, again = entry) {
    const answer = await this.attempt(key, entry, again);
    if (typeof answer === "string") throw new Error(`${key} was refused with ${answer}`);
    return answer;
  }

  /** Runs all turns of all callers. The primary dies in the third round. */
  async compete<T>(turn: (id: string) => Promise<T>): Promise<T[]> {
    const results: T[] = [];
    await Promise.all(
      Array.from({ length: callers }, async (_, caller) => {
        for (let round = 0; round < rounds; round += 1) {
          const run = () => turn(`${caller}-${round}`);
          results.push(await (round === 2 ? this.failover.during(run) : run()));
        }
      }),
    );
    return results;
  }

  /** The posted and the held cents of each of these accounts. The book must have no entry that no caller knows of. */
  async expectEnd(expected: Record<string, [posted: number, held: number]>): Promise<void> {
    for (const [name, figures] of Object.entries(expected)) {
      const { posted, held } = await this.books.balance(name, "USD", { exact: true });
      expect([cents(posted), cents(held)], name).toEqual(figures);
    }
    const keys = (await all(this.books.entries())).map(({ key }) => key);
    expect(keys.sort()).toEqual(this.booked.sort());
  }
}

async function chargeback(flow: Flow): Promise<void> {
  await flow.post("top-up", { lines: [line("bank", ada, 100)] });
  await flow.books.update(ada, { frozen: true });
  await flow.compete(async (id) => {
    const charge = (account: string, ...past: ("limits" | "frozen")[]) =>
      flow.post(`back ${account} ${id}`, {
        lines: [line(account, "bank", 1)],
        force: [{ account, past }],
      });
    const spend = (account: string) =>
      flow.attempt(`spend ${account} ${id}`, { lines: [line(account, fees, 1)] });
    const calls = [charge(ada, "limits", "frozen"), spend(ada), charge(bob, "limits"), spend(bob)];
    const [, frozen, , empty] = await Promise.all(calls);
    expect([frozen, empty]).toEqual(["account_frozen", "below_minimum"]);
  });
  await flow.expectEnd({ [ada]: [-200_00, 0], [bob]: [-300_00, 0], [fees]: [0, 0] });
}

async function severalCaptures(flow: Flow): Promise<void> {
  await flow.post("top-up", { lines: [line("bank", ada, 650)] });
  await flow.post("large", { hold: {}, lines: [line(ada, bob, 400)] });
  await flow.post("small", { hold: {}, lines: [line(ada, bob, 250)] });
  const refusals = await flow.compete(async (id) => {
    const part = { action: "capture-part", lines: [line(ada, bob, 1)] } satisfies NewEntry;
    const [, small, spent] = await Promise.all([
      flow.post(`large ${id}`, { settles: "large", ...part }),
      flow.attempt(`small ${id}`, { settles: "small", ...part }),
      flow.attempt(`spend ${id}`, { lines: [line(ada, fees, 0.01)] }),
    ]);
    // The remainder is never free, not even for a moment.
    expect(spent).toBe("below_minimum");
    return typeof small === "string" ? [small] : [];
  });
  expect(refusals.flat()).toEqual(Array(50).fill("exceeds_hold"));
  expect((await flow.books.entry("large"))!.remaining).toEqual([line(ada, bob, 100)]);
  await flow.expectEnd({ [ada]: [100_00, 100_00], [bob]: [550_00, 0] });
}

async function waterfalls(flow: Flow): Promise<void> {
  const promo = `${ada}:promo`;
  const [charges, interest, principal] = ["loan:fees", "loan:interest", "loan:principal"];
  await flow.books.define({ accounts: { "loan:*": { type: "asset" } } });
  await flow.post("top-up", { lines: [line("bank", ada, 1000), line("bank", promo, 150.5)] });
  await flow.post("loan", {
    lines: [line(charges, bob, 120.5), line(interest, bob, 60.25), line(principal, bob, 1000)],
  });
  const buy = [{ ...line(promo, fees, 1), upTo: promo }, line(ada, fees, "rest")];
  const repay = [
    { ...line("bank", charges, 1), upTo: charges },
    { ...line("bank", interest, "rest"), upTo: interest },
    line("bank", principal, "rest"),
  ];
  const answers = await flow.compete((id) =>
    Promise.all([
      flow.post(`buy ${id}`, { lines: buy }),
      flow.post(`repay ${id}`, { lines: repay }),
    ]),
  );
  const splits: Record<string, number> = {};
  for (const { lines } of answers.flat()) {
    const split = lines.map(({ amount }) => cents(amount)).join();
    splits[split] = (splits[split] ?? 0) + 1;
  }
  expect(splits).toEqual({
    ...{ "100,0": 150, "50,50": 1, "0,100": 149 },
    ...{ "100,0,0": 120, "50,50,0": 1, "0,100,0": 59, "0,75,25": 1, "0,0,100": 119 },
  });
  await flow.expectEnd({
    [promo]: [0, 0],
    [ada]: [850_50, 0],
    [fees]: [300_00, 0],
    [charges]: [0, 0],
    [interest]: [0, 0],
    [principal]: [880_75, 0],
  });
}

async function payout(flow: Flow): Promise<void> {
  await flow.post("top-up", { lines: [line("bank", ada, 50)] });
  const lines = [{ ...line(ada, bob, "all USD"), upTo: ada, floor: "50.00 USD" }];
  const paid = await flow.compete(async (id) => {
    await flow.post(`sale ${id}`, { lines: [line("bank", ada, 1)] });
    const answer = await flow.post(`payout ${id}`, { lines });
    expect(answer.balances.find(({ account }) => account === ada)!.posted).toBe("50.00 USD");
    return cents(answer.lines[0]!.amount);
  });
  expect(sum(paid)).toBe(300_00);
  await flow.expectEnd({ [ada]: [50_00, 0], [bob]: [300_00, 0] });
}

async function freeze(flow: Flow): Promise<void> {
  const card = `${ada}:card`;
  await flow.post("top-up", { lines: [line("bank", card, 1000)] });
  let begun = 0;
  let isFrozen = false;
  const paid = await flow.compete(async (id) => {
    // The freeze is on its way at about the time of the kill.
    if (++begun === turns / 2) {
      await Promise.all([1, 2].map(() => flow.books.update(ada, { frozenBelow: true })));
      isFrozen = true;
    }
    if (isFrozen) {
      const opening = { lines: [line("bank", `${ada}:new-${id}`, 1)] };
      expect(await flow.attempt(`open ${id}`, opening)).toBe("account_frozen");
    }
    const answer = await flow.attempt(`spend ${id}`, { lines: [line(card, bob, 1)] });
    if (typeof answer === "string") expect(answer).toBe("account_frozen");
    return typeof answer === "string" ? 0 : 1_00;
  });
  const records = await all(flow.books.records());
  const frozenAt = records.findIndex((one) => one.type === "settings" && one.settings.frozenBelow);
  expect(frozenAt).toBeGreaterThan(records.findLastIndex(({ type }) => type === "entry"));
  expect(sum(paid)).toBeGreaterThan(0);
  expect(sum(paid)).toBeLessThan(300_00);
  await flow.expectEnd({ [card]: [1000_00 - sum(paid), 0], [bob]: [sum(paid), 0] });
}

async function release(flow: Flow): Promise<void> {
  await flow.post("top-up", { lines: [line("bank", ada, callers)] });
  await flow.compete(async (id) => {
    await flow.post(`hold ${id}`, { hold: {}, lines: [line(ada, bob, 1)] });
    // Go's `omitempty` drops an empty list, and other senders keep it.
    const dropped: NewEntry = { settles: `hold ${id}`, action: "release" };
    await flow.post(`release ${id}`, dropped, { ...dropped, lines: [] });
  });
  await flow.expectEnd({ [ada]: [50_00, 0], [bob]: [0, 0] });
}

test("six payment flows stay exact with 50 callers, double delivery and a killed primary", async () => {
  const cluster = await ClusterProcesses.start(3);
  const { ports } = cluster;
  await untilLevel(ports, levelLatest.number);
  const clients = Array.from({ length: clientCount }, () => {
    const client = createClient({ cluster_id: 0n, replica_addresses: ports });
    onTestFinished(() => client.destroy());
    return client;
  });
  const probe = await ClusterSession.register(ports);
  probe.close();
  const primary = probe.view % ports.length;
  const flows = [chargeback, severalCaptures, waterfalls, payout, freeze, release];
  const failover = new Failover(flows.length * callers, () => cluster.kill(primary));
  const runs = flows.map(async (run) => {
    const book = run.name.toLowerCase();
    const books = await Promise.all(clients.map((client) => openBooks(client, { book })));
    await books[0]!.define(chart);
    await run(new Flow(books, failover));
  });
  await watched(Promise.all(runs), ports);
  await failover.killed;
  await cluster.startReplica(primary);
  await cluster.untilCaughtUp(primary);
  await cluster.stop();
});
