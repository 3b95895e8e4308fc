/**
 * Undoing an entry drops no entry that is valid without it, and keeps none that is not. The oracle knows nothing of an
 * undo: it posts the other booked calls to a new ledger, in which every branch has the side that it had.
 */
import { afterAll, expect, test } from "vitest";
import {
  type Books,
  type Chart,
  type KeyedEntry,
  type NewEntry,
  openBooks,
} from "../../src/books/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import type { Expectation, Side } from "../../src/protocol/books/values.ts";
import { all, line } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";
import { fresh, undo } from "./undo-entries.ts";

afterAll(cleanUp);

const branches = ["north", "north:shop", "south"];
const types = ["asset", "liability", "expense", "income"] as const;
const callCount = 60;

/** One entry, or a list. */
type Call = readonly KeyedEntry[];

class Story {
  readonly chart: Chart = {
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" } },
  };
  /** The calls before it are posted at level 6. */
  readonly raise: number;
  private readonly random: Prng;
  private readonly holds: string[] = [];
  private keys = 0;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.raise = [0, callCount, callCount / 3][seed % 3]!;
    for (const branch of branches) {
      for (const leaf of ["a", "b", "c"]) {
        const limit = this.random.chance(0.15) && { min: "0" };
        this.chart.accounts[`${branch}:${leaf}`] = { type: this.pick(types), ...limit };
      }
    }
  }

  pick<T>(from: readonly T[]): T {
    return from[this.random.below(from.length)]!;
  }

  /** @param mayState - The level takes sides. */
  call(mayState: boolean): Call {
    const size = this.random.chance(0.25) ? this.random.range(2, 3) : 1;
    const call = Array.from({ length: size }, () => this.entry(mayState)).map((entry) => {
      this.keys += 1;
      return { key: `entry-${this.keys}`, entry };
    });
    for (const { key, entry } of call) if (entry.hold !== undefined) this.holds.push(key);
    return call;
  }

  private entry(mayState: boolean): NewEntry {
    const { random, holds } = this;
    const names = Object.keys(this.chart.accounts);
    const own = this.pick(names.slice(1));
    const other = random.chance(0.7) ? "bank" : this.pick(names.filter((name) => name !== own));
    const guard = (): Expectation => {
      const above = branches.filter((branch) => own.startsWith(branch));
      const bound = this.pick(["min", "max"]);
      return {
        account: random.chance(0.85) ? this.pick(above) : this.pick([own, ...branches]),
        [bound]: `${(bound === "min" ? -1 : 1) * random.range(-10, 60)} USD`,
        ...(mayState && random.chance(0.3) && { side: this.pick(["debit", "credit"] as const) }),
      };
    };
    const guards = { expect: Array.from({ length: this.pick([0, 1, 1, 2]) }, guard) };
    if (holds.length > 0 && random.chance(0.15)) {
      const [settles] = holds.splice(random.below(holds.length), 1);
      return { settles, action: this.pick(["capture", "release"] as const), ...guards };
    }
    const [debit, credit] = random.chance(0.5) ? [own, other] : [other, own];
    const lines = [line(debit, credit, random.range(1, 40))];
    return { lines, ...guards, ...(random.chance(0.25) && { hold: {} }) };
  }
}

/** A ledger that is reopened when a call has a higher level. */
class Rising {
  ledger!: Ledger;
  books!: Books;
  private level = 0;

  /** @param backup - The folder for one. */
  constructor(
    private readonly chart: Chart,
    private readonly path: string,
    private readonly backup?: string,
  ) {}

  async close(): Promise<void> {
    if (this.backup !== undefined) await this.ledger.backup(this.backup);
    await this.ledger.close();
  }

  async post(call: Call, level: number): Promise<boolean> {
    if (level !== this.level) {
      if (this.level > 0) await this.close();
      this.ledger = await openLedger(this.path, { levelMax: level });
      this.books = await openBooks(this.ledger, { chart: this.chart });
      if (this.backup !== undefined) await this.ledger.backup(this.backup);
      this.level = level;
    }
    const [result] = await this.books.postMany(call, { atomic: call.length > 1 });
    return result!.status === "booked";
  }
}

async function bookedKeys(books: Books): Promise<string[]> {
  return (await all(books.records())).flatMap((record) =>
    record.type === "entry" && !record.undone && !record.key.startsWith("opening:")
      ? `${record.key} ${record.list?.size ?? 1}`
      : [],
  );
}

/** With the first, a branch gets a first account of the other side, and that decides about entries. */
const seeds = Array.from({ length: 150 }, (_, index) => index + 3);

test.each(firstInCi(1, seeds))(
  "an undo keeps exactly the entries that stay valid, seed %i",
  async (seed) => {
    const story = new Story(seed);
    const backup = fresh();
    const old = new Rising(story.chart, fresh(), backup);
    const booked: { call: Call; level: number }[] = [];
    for (let at = 0; at < callCount; at += 1) {
      const level = at < story.raise ? 6 : 7;
      const call = story.call(level === 7);
      if (await old.post(call, level)) booked.push({ call, level });
    }
    const sides = new Map<string, Side | undefined>();
    for (const branch of branches) sides.set(branch, (await old.books.balance(branch, "USD")).side);
    // The first calls open the accounts.
    const wrong = [booked[0]!, story.pick(booked.slice(0, 4)), story.pick(booked)];
    await old.close();
    const undone = await undo(
      backup,
      `key\n${wrong.map(({ call }) => story.pick(call).key).join("\n")}`,
    );

    // Level 6 takes no side, but a type of its own gives a branch one.
    const accounts = { ...story.chart.accounts };
    for (const [branch, side] of story.raise > 0 ? sides : [])
      if (side !== undefined) accounts[branch] = { type: side === "debit" ? "asset" : "liability" };
    const oracle = new Rising(
      { ...story.chart, accounts },
      story.raise % callCount === 0 ? ":memory:" : fresh(),
    );
    const stated = ({ key, entry }: KeyedEntry): KeyedEntry => {
      const guards = entry.expect!.map((each) => ({ side: sides.get(each.account), ...each }));
      return { key, entry: { ...entry, expect: guards } };
    };
    for (const { call, level } of booked.filter((each) => !wrong.includes(each)))
      await oracle.post(level === 7 ? call.map(stated) : call, level);
    expect(await bookedKeys(undone.books)).toEqual(await bookedKeys(oracle.books));
    for (const name of Object.keys(story.chart.accounts)) {
      const { posted, held } = await oracle.books.balance(name, "USD");
      expect(await undone.books.balance(name, "USD"), name).toMatchObject({ posted, held });
    }
    await oracle.close();
  },
);
