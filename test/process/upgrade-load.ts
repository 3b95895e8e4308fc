/**
 * A light, steady load on a book, during an upgrade. Each caller has its own wallet, and repeats a deposit, a
 * guarded fee and a hold that expires. So the keys that were acknowledged determine every balance.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import type { Books, NewEntry, Posted } from "../../src/books/index.ts";
import { fees, line } from "../books/shop.ts";
import { until } from "../support/processes/cluster.ts";

export type Post = (key: string, entry: NewEntry) => Promise<Posted>;

const pauseMs = 100;

/** Repeats a request as docs/gateway.md says, also while no gateway listens. */
export function postOverHttp(url: string): Post {
  const finished = new AbortController();
  onTestFinished(() => finished.abort());
  return async (key, entry) => {
    for (;;) {
      const answer = await fetch(`${url}/v1/books/main/entries/${key}`, {
        method: "PUT",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(entry),
      })
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch(() => null);
      if (answer !== null && answer.status !== 503) {
        expect([200, 201], answer.text).toContain(answer.status);
        return JSON.parse(answer.text);
      }
      await sleep(pauseMs, undefined, { signal: finished.signal });
    }
  };
}

/** The chart allows this entry, so only its guard can refuse it. */
export async function expectGuardBinds(post: Post): Promise<void> {
  const entry = { lines: [line("bank", fees, 1)], expect: [{ account: fees, max: "0.00 USD" }] };
  const outcome = await post("beyond-guard", entry).then(
    () => "booked",
    (error) => error.code ?? error.message,
  );
  expect(outcome).toContain("expectation_failed");
}

export class Load {
  readonly acknowledged: { caller: string; key: string; entry: NewEntry; result: Posted }[] = [];
  private readonly running: Promise<unknown>;
  private stopping = false;

  /** @param callers - By name. The test may replace one while the load runs. */
  constructor(readonly callers: Record<string, Post>) {
    this.running = Promise.all(Object.keys(callers).map((caller) => this.run(caller)));
    // `untilMore` or `stop` reports a failure.
    this.running.catch(() => {});
  }

  private async run(caller: string): Promise<void> {
    const account = `wallets:${caller}`;
    const entries: Record<string, NewEntry> = {
      deposit: { lines: [line("bank", account, 10)] },
      fee: { lines: [line(account, fees, 1)], expect: [{ account, min: "0.00 USD" }] },
      hold: { lines: [line(account, "bank", 5)], hold: { seconds: 1 } },
    };
    for (let round = 0; !this.stopping; round += 1) {
      for (const [kind, entry] of Object.entries(entries)) {
        const key = `${caller}-${kind}-${round}`;
        const result = await this.callers[caller]!(key, entry);
        this.acknowledged.push({ caller, key, entry, result });
        await sleep(pauseMs);
      }
    }
  }

  get keys(): string[] {
    return this.acknowledged.map(({ key }) => key);
  }

  /** Waits until every caller has sent and booked each kind of entry again. */
  async untilMore(): Promise<void> {
    const from = this.acknowledged.length;
    const waiting = () =>
      Object.keys(this.callers).filter(
        (name) => this.acknowledged.slice(from).filter(({ caller }) => caller === name).length < 4,
      );
    const served = until(
      () => waiting().length === 0,
      () => `answers for ${waiting()}`,
    );
    await Promise.race([served, this.running]);
  }

  /** Returns a check that retries of the first entries so far still get their results. */
  retries(): (through: readonly Post[]) => Promise<void> {
    const early = this.acknowledged.slice(0, 30);
    return async (through) => {
      for (const post of through) {
        const results = await Promise.all(early.map(({ key, entry }) => post(key, entry)));
        // A retry shows a hold's present state.
        expect(results).toMatchObject(
          early.map(({ result: { state, remaining, ...fixed } }) => ({ ...fixed, replayed: true })),
        );
      }
    };
  }

  async stop(): Promise<void> {
    this.stopping = true;
    await this.running;
  }

  /** Waits until all holds have expired. The wallets must then show exactly the entries with these keys. */
  async expectBalances(books: Books, keys: readonly string[]): Promise<void> {
    await until(
      async () => (await books.entries({ state: "held" }).page()).items.length === 0,
      () => "the holds to expire",
    );
    for (const caller of Object.keys(this.callers)) {
      const count = (kind: string) =>
        keys.filter((key) => key.startsWith(`${caller}-${kind}-`)).length;
      expect(await books.balance(`wallets:${caller}`, "USD"), caller).toMatchObject({
        posted: `${10 * count("deposit") - count("fee")}.00 USD`,
        held: "0.00 USD",
      });
    }
  }
}
