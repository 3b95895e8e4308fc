/**
 * Undoing an entry drops no entry that is valid without it, and keeps none that is not. The oracle knows nothing of an
 * undo: it posts the other booked calls to a new ledger, in which every branch has the side that it had.
 */
import { afterAll, expect, test } from "vitest";
import type { Chart, KeyedEntry, NewEntry } from "../../src/books/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import type { Ledger } from "../../src/embedded/index.ts";
import type { Expectation } from "../../src/protocol/books/values.ts";
import { all, line } from "../books/shop.ts";
import { cleanUp } from "../support/processes/server.ts";
import { firstInCi, isNightly } from "../support/sweeps.ts";
import { libraryAt } from "./old-ledgers.ts";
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
  readonly book: string;
  /** By the format level at which they are posted. */
  readonly calls = new Map<number, Call[]>();
  private readonly random: Prng;
  private readonly holds: string[] = [];
  private keys = 0;

  constructor(seed: number, levels: readonly number[]) {
    this.random = new Prng(seed);
    this.book = `seed-${seed}`;
    for (const branch of branches) {
      for (const leaf of ["a", "b", "c"]) {
        const limit = this.random.chance(0.15) && { min: "0" };
        this.chart.accounts[`${branch}:${leaf}`] = { type: this.pick(types), ...limit };
      }
    }
    const length = callCount / levels.length;
    for (const level of levels)
      this.calls.set(
        level,
        Array.from({ length }, () => this.call(level > 6)),
      );
  }

  pick<T>(from: readonly T[]): T {
    return from[this.random.below(from.length)]!;
  }

  /** @param mayState - The level takes sides. */
  private call(mayState: boolean): Call {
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

/** Posts each story's calls to its own book, side by side. Returns the booked ones. */
async function tell(
  ledger: Ledger,
  level: number,
  stories: readonly Story[],
  callsOf: (story: Story) => readonly Call[],
  backup?: string,
): Promise<Call[]> {
  const books = await Promise.all(
    stories.map(({ book, chart }) => libraryAt(level).openBooks(ledger, { book, chart })),
  );
  const calls = stories.map(callsOf);
  const booked: Call[] = [];
  for (let round = 0; calls.some(({ length }) => length > round); round += 1) {
    // The journal is short, and a backup must have no gap.
    if (backup !== undefined && round % 5 === 0) await ledger.backup(backup);
    const posts = calls.map(async ({ [round]: call }, at) => {
      if (call === undefined) return;
      const [result] = await books[at]!.postMany(call, { atomic: call.length > 1 });
      if (result!.status === "booked") booked.push(call);
    });
    await Promise.all(posts);
  }
  return booked;
}

async function outcome(ledger: Ledger, level: number, { book, chart }: Story) {
  const books = await libraryAt(level).openBooks(ledger, { book });
  const keys = (await all(books.records())).flatMap((record) =>
    record.type === "entry" && !record.undone && !record.key.startsWith("opening:")
      ? `${record.key} of ${record.list?.size ?? 1}`
      : [],
  );
  const balances = Object.keys(chart.accounts).map(async (name) => {
    const { posted, held } = await books.balance(name, "USD");
    return `${name} ${posted} ${held}`;
  });
  return { keys, balances: await Promise.all(balances) };
}

/** An undo is slow to start, so each takes many books. With several levels, the log spans the raises. */
const latest = levelLatest.number;
const runs = [[6, 7, latest], [latest], [6], [7]].flatMap((levels, kind) =>
  [0, 1, 2].map((round) => ({ levels, first: 1000 * kind + 100 * round + 1 })),
);

test.each(firstInCi(1, runs))(
  "an undo keeps exactly the entries that stay valid, at levels $levels from seed $first",
  async ({ levels, first }) => {
    const stories = Array.from(
      { length: isNightly ? 50 : 6 },
      (_, at) => new Story(first + at, levels),
    );
    const [oldPath, newPath, backup] = [fresh(), fresh(), fresh()];
    const booked = new Set<Call>();
    const opened = new Map<string, string[]>();
    for (const level of levels) {
      const ledger = await libraryAt(level).openLedger(oldPath, { levelMax: level });
      await ledger.backup(backup);
      for (const call of await tell(
        ledger,
        level,
        stories,
        ({ calls }) => calls.get(level)!,
        backup,
      ))
        booked.add(call);
      await ledger.backup(backup);
      for (const { book } of level === levels.at(-1) ? stories : []) {
        const books = await libraryAt(level).openBooks(ledger, { book });
        opened.set(
          book,
          (await all(books.accounts())).map(({ name }) => name),
        );
      }
      await ledger.close();
    }
    const rows = stories.flatMap((story) => {
      const calls = [...story.calls.values()].flat().filter((call) => booked.has(call));
      // The first calls open the accounts.
      const wrong = [calls[0]!, story.pick(calls.slice(0, 4)), story.pick(calls)];
      for (const call of wrong) booked.delete(call);
      return wrong.map((call) => `${story.book},${story.pick(call).key}`);
    });
    const undone = await undo(backup, `book,key\n${rows.join("\n")}`);

    // The same order of opening gives each branch the side that it had.
    const opening = (book: string): Call => {
      const names = opened.get(book)!.filter((name) => name !== "bank");
      return [{ key: "opening:", entry: { lines: names.map((name) => line(name, "bank", 0)) } }];
    };
    for (const level of levels) {
      const oracle = await libraryAt(level).openLedger(newPath, { levelMax: level });
      await tell(oracle, level, stories, ({ book, calls }) => [
        opening(book),
        ...calls.get(level)!.filter((call) => booked.has(call)),
      ]);
      for (const story of level === levels.at(-1) ? stories : [])
        expect(await outcome(undone.ledger, latest, story), story.book).toEqual(
          await outcome(oracle, level, story),
        );
      await oracle.close();
    }
  },
);
