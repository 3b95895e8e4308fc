/**
 * Atomic lists and limits over a branch on three replicas. Each call is delivered twice, through two clients at once,
 * and the primary is killed in the middle.
 *
 * The first entry of each list puts one unit into the account `witness`, and its last entry takes it out. So a reader
 * that sees anything there has seen a part of a list. No account has a limit of its own: only guards and `upTo` keep a
 * seller's branch from going below zero.
 */

import { afterAll, expect, onTestFinished, test } from "vitest";
import {
  type BookRecord,
  type Books,
  type KeyedEntry,
  type Line,
  type NewEntry,
  type NewLine,
  openBooks,
} from "../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { all, line } from "../books/shop.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp } from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";

afterAll(cleanUp);

const callers = 50;
const rounds = 30;
/** All callers compete for one seller at a time. It has at most 42 accounts. */
const roundsPerSeller = 3;

type EntryRecord = Extract<BookRecord, { type: "entry" }>;
const isEntry = (record: BookRecord): record is EntryRecord => record.type === "entry";
const dollars = (money: string): number => Number.parseFloat(money);
const sellerOf = (account: string): string => account.split(":").slice(0, 2).join(":");

/** The entries of one call. Its id, which begins each key, ends with its kind. */
function drawCall(random: Prng, id: string, seller: string): KeyedEntry[] {
  const [transfers, cards] = [`${seller}:transfers`, `${seller}:cards`];
  const fresh = `${seller}:shop-${random.below(40)}`;
  const amount = 1 + random.below(30);
  const guarded = (...lines: NewLine[]): NewEntry => ({
    lines,
    expect: [{ account: seller, min: "0 USD" }],
  });
  const payout = (asked: string): NewEntry => ({
    lines: [{ ...line(transfers, "bank", asked), upTo: seller }],
  });
  const kinds: Record<string, NewEntry[]> = {
    sale: [{ lines: [line("bank", transfers, 2 * amount)] }, guarded(line(fresh, "fees", 3))],
    sweep: [
      { lines: [line("bank", fresh, amount)] },
      payout("9 USD"),
      guarded(line(cards, "fees", 1)),
    ],
    chargeback: [guarded(line(cards, "bank", amount)), guarded(line(fresh, "fees", 5))],
    advance: [guarded(line(fresh, "bank", amount))],
    payout: [payout(random.below(2) === 0 ? "all USD" : `${amount} USD`)],
  };
  const [kind, entries] = Object.entries(kinds)[random.below(5)]!;
  if (entries.length > 1) {
    entries[0]!.lines!.push(line("witness", "bank", "1 UNIT"));
    entries.at(-1)!.lines!.push(line("bank", "witness", "1 UNIT"));
  }
  return entries.map((entry, index) => ({ key: `${id} ${kind}/${index}`, entry }));
}

/** Returns whether the call is booked. One delivery may be refused, and the other booked after money has arrived. */
async function deliverTwice(call: KeyedEntry[], through: Books[]): Promise<boolean> {
  const answers = await Promise.all(through.map((one) => one.postMany(call, { atomic: true })));
  const statuses = answers.map((results) => {
    const codes = results.flatMap((result) => (result.status === "refused" ? [result.code] : []));
    const causes = codes.filter((code) => code !== "other_refused");
    expect(causes, call[0]!.key).toEqual(codes.length === 0 ? [] : ["expectation_failed"]);
    return [...new Set(results.map(({ status }) => status))].join("+");
  });
  const outcome = statuses.sort().join(" ");
  expect(["booked replayed", "booked refused", "refused refused"], call[0]!.key).toContain(outcome);
  return outcome !== "refused refused";
}

/** What `witness` gains by these lines. */
const witnessed = (lines: readonly Line[]): number =>
  lines.reduce((sum, one) => sum + +(one.debit === "witness") - +(one.credit === "witness"), 0);

async function expectWhole(books: Books, seller: string, knownAt?: string): Promise<void> {
  const [witness, branch] = await Promise.all([
    books.balance("witness", "UNIT", { knownAt }),
    books.balance(seller, "USD", { knownAt }),
  ]);
  expect(witness.posted, knownAt).toBe("0 UNIT");
  expect(dollars(branch.available), `${seller} at ${knownAt}`).toBeGreaterThanOrEqual(0);
}

/** Reads the feed in short pages, and the balances at the moment of each record. Returns the entries' keys. */
async function follow(client: ExtendedClient, books: Books, isOver: () => boolean) {
  const keys: string[] = [];
  const past: Promise<void>[] = [];
  let [open, seller] = [0, "sellers:0"];
  for (let after: string | undefined, last = false; !last;) {
    const wasOver = isOver();
    const page = await client.readEvents({ book: "main", after, limit: 23 });
    for (const event of page.events) {
      if (event.type !== "record") continue;
      if (isEntry(event.data)) {
        const { key, lines } = event.data;
        keys.push(key);
        open += witnessed(lines);
        seller = sellerOf([lines[0]!.debit, lines[0]!.credit].find((name) => name.includes(":"))!);
      }
      // Before its chart, the book has no balances.
      if (keys.length > 0) past.push(expectWhole(books, seller, event.data.recorded));
    }
    expect(open, "at the end of a page").toBe(0);
    await Promise.all(past.splice(0));
    after = page.cursor;
    last = wasOver && page.remaining === 0;
  }
  return keys;
}

/** Books the history again, and returns how many payouts their branch has cut short. */
function expectBounds(history: readonly EntryRecord[]): number {
  const balances = new Map<string, number>();
  const of = (name: string): number => balances.get(name) ?? 0;
  const move = (account: string, amount: number): void => {
    if (!account.startsWith("sellers:")) return;
    for (const name of [account, sellerOf(account)]) balances.set(name, of(name) + amount);
    expect(of(sellerOf(account)), account).toBeGreaterThanOrEqual(0);
  };
  let cutShort = 0;
  for (const { key, entry, lines } of history) {
    for (const [index, { debit, credit, amount }] of lines.entries()) {
      const { upTo, amount: asked } = entry.lines![index]!;
      if (upTo !== undefined) {
        const own = Math.min(asked === "all USD" ? Infinity : dollars(asked), of(debit));
        expect(dollars(amount), key).toBe(Math.max(0, Math.min(own, of(upTo))));
        if (dollars(amount) < own) cutShort += 1;
      }
      move(debit, -dollars(amount));
      move(credit, dollars(amount));
    }
  }
  return cutShort;
}

test("no list is seen in part and no branch passes its bound, with 50 callers, double delivery and a killed primary", async () => {
  const cluster = await ClusterProcesses.start(3);
  const { ports } = cluster;
  await untilLevel(ports, levelLatest.number);
  const clients = Array.from({ length: 6 }, () => {
    const client = createClient({ cluster_id: 0n, replica_addresses: ports });
    onTestFinished(() => client.destroy());
    return client;
  });
  const [present, past, ...writers] = await Promise.all(clients.map((one) => openBooks(one)));
  await present!.define({
    zone: "UTC",
    currencies: { USD: 2, UNIT: 0 },
    accounts: {
      bank: { type: "asset" },
      witness: { type: "asset" },
      fees: { type: "income" },
      "sellers:*": { type: "liability" },
    },
  });

  let killed: Promise<number> | undefined;
  const killPrimary = async (): Promise<number> => {
    const probe = await ClusterSession.register(ports);
    probe.close();
    await cluster.kill(probe.view % ports.length);
    return probe.view % ports.length;
  };
  const booked = new Map<string, string[]>();
  const refused: string[] = [];
  let [seller, over] = ["sellers:0", false];
  const calls = Array.from({ length: callers }, async (_, caller) => {
    const random = new Prng(caller + 1);
    for (let round = 0; round < rounds; round += 1) {
      if (round === rounds / 2) killed ??= killPrimary();
      // However slow the kill is, the last rounds come after it.
      if (round === rounds - 5) await killed;
      seller = `sellers:${Math.floor(round / roundsPerSeller)}`;
      const call = drawCall(random, `${caller}-${round}`, seller);
      const keys = call.map(({ key }) => key);
      const through = [0, 1].map((copy) => writers[(caller + round + copy) % writers.length]!);
      if (await deliverTwice(call, through)) booked.set(keys[0]!, keys);
      else refused.push(keys[0]!);
    }
  });
  const load = Promise.all(calls).finally(() => {
    over = true;
  });
  const watch = async (): Promise<void> => {
    while (!over) await expectWhole(present!, seller);
  };
  const [followed] = await watched(
    Promise.all([follow(clients[1]!, past!, () => over), watch(), load]),
    ports,
  );

  const primary = await killed!;
  await cluster.startReplica(primary);
  await cluster.untilCaughtUp(primary);
  const history = (await all(present!.records())).filter(isEntry);
  const keys = history.map(({ key }) => key);
  expect(followed).toEqual(keys);
  // Each acknowledged call is there once, with its entries side by side, and nothing else is.
  const firsts = keys.filter((key) => key.endsWith("/0"));
  expect(firsts.toSorted()).toEqual([...booked.keys()].sort());
  expect(keys).toEqual(firsts.flatMap((key) => booked.get(key)));
  expect(expectBounds(history)).toBeGreaterThan(0);
  for (const kind of ["sweep", "chargeback", "advance"])
    for (const some of [firsts, refused]) expect(some.join(), kind).toContain(kind);
  await cluster.stop();
});
