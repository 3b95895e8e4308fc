/**
 * What an accountant expects of guards and shared limits, over random charts with mixed branches. No law knows how the
 * ledger works out a figure: each compares its own decisions and balances. So a law can find a rule that is wrong in the
 * manual too.
 *
 * The last release, held at format level 6, breaks three of these laws. That shows that the laws can fail.
 */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { channelOf, openBook } from "../../src/books/book.ts";
import type { Books, NewEntry, OpenBooksOptions, Side } from "../../src/books/index.ts";
import { readSums } from "../../src/books/reads/shared-sums.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { accountTypes, sideOf } from "../../src/protocol/books/account-types.ts";
import { lastRelease, releasedLibrary, releasedModule } from "../releases/modules.ts";
import { isNightly } from "../support/sweeps.ts";

const amount = fc.integer({ min: 1, max: 100 });
const index = fc.nat(11);
const move = fc.record({ account: index, debits: fc.boolean(), amount, holds: fc.boolean() });
type Move = typeof move extends fc.Arbitrary<infer Value> ? Value : never;

const worlds = fc.record({
  types: fc.array(fc.constantFrom(...accountTypes), { minLength: 2, maxLength: 4 }),
  history: fc.array(move, { maxLength: 5 }),
  /** The side that the program means. */
  side: fc.constantFrom<Side>("debit", "credit"),
  bound: fc.constantFrom("min", "max"),
  limit: fc.oneof(fc.constant(0), fc.integer({ min: -150, max: 150 })),
  moves: fc.array(move, { minLength: 1, maxLength: 5 }),
});
type World = typeof worlds extends fc.Arbitrary<infer Value> ? Value : never;

let customers = 0;

/** A branch with the world's history. */
class Customer {
  readonly name = `customers:${++customers}`;
  private keys = 0;

  private constructor(
    private readonly books: Books,
    private readonly world: World,
  ) {}

  /** @param first - The account that opens before the others. */
  static async open(books: Books, world: World, first: number): Promise<Customer> {
    const customer = new Customer(books, world);
    const opening = { account: first, debits: true, amount: 0, holds: false };
    await Promise.all(
      [opening, ...world.history].map((each) => customer.post(customer.entry(each))),
    );
    return customer;
  }

  account(account: number): string {
    return `${this.name}:${account % this.world.types.length}`;
  }

  entry({ account, debits, amount, holds }: Move): NewEntry {
    const [debit, credit] = debits
      ? [this.account(account), "bank"]
      : ["bank", this.account(account)];
    return { lines: [{ debit, credit, amount: `${amount} EUR` }], hold: holds ? {} : undefined };
  }

  guarded(each: Move, side?: Side, account = this.name): NewEntry {
    const { bound, limit } = this.world;
    return { ...this.entry(each), expect: [{ account, [bound]: `${limit} EUR`, side }] };
  }

  /** Returns the key if the entry was booked. */
  async post(entry: NewEntry, dryRun = false): Promise<string | null> {
    const key = `${this.name} ${++this.keys}`;
    try {
      await this.books.post(key, entry, { dryRun });
      return key;
    } catch (error) {
      expect(error).toMatchObject({ code: "expectation_failed" });
      return null;
    }
  }

  /** Whether the guard passes the payment: by itself, or as the capture of a hold that had no guard. */
  async pays(payment: Move, captures: boolean): Promise<boolean> {
    if (!captures) return this.allows(this.guarded(payment));
    const settles = (await this.post(this.entry({ ...payment, holds: true })))!;
    return this.allows({ settles, action: "capture", expect: this.guarded(payment).expect });
  }

  async allows(entry: NewEntry): Promise<boolean> {
    return (await this.post(entry, true)) !== null;
  }
}

const sideAt = ({ types }: World, account: number): Side => sideOf(types[account % types.length]!);

/** The world's moves, turned so that each goes towards the bound. */
function towardsBound({ moves, side, bound }: World): Move[] {
  return moves.map((each) => ({ ...each, debits: (side === "debit") === (bound === "max") }));
}

/**
 * Those that can be told from a top-up. Under a minimum, a credit to a liability is a top-up for the program that means
 * the credit side, and a loan for the one that means the debit side. Only `side` separates the two.
 */
function payments(world: World): Move[] {
  const isTopUp = ({ account, debits }: Move) =>
    world.bound === "min" && !debits && sideAt(world, account) === "credit";
  return towardsBound(world).filter((each) => !isTopUp(each));
}

/** One customer for each account that can open first. */
const inEveryOrder = (books: Books, world: World): Promise<Customer[]> =>
  Promise.all(world.types.map((_, first) => Customer.open(books, world, first)));

/** The first account that has the side which the program means. Guards then need no `side`. */
function leadingAccount(world: World): number {
  const first = world.types.findIndex((type) => sideOf(type) === world.side);
  fc.pre(first !== -1);
  return first;
}

type Law = (books: Books, world: World) => Promise<void>;

const equalDecisions: Law = async (books, world) => {
  const payer = leadingAccount(world);
  const decisions = (await inEveryOrder(books, world)).map(async (customer) => {
    const made = [];
    for (const each of world.moves)
      made.push((await customer.post(customer.guarded(each, world.side))) !== null);
    // A payout of all that the branch has.
    const account = customer.account(payer);
    const [debit, credit] = world.side === "credit" ? [account, "bank"] : ["bank", account];
    const all = { debit, credit, amount: "all EUR", upTo: customer.name, side: world.side };
    return [made, (await books.post(`${customer.name} all`, { lines: [all] })).lines[0]!.amount];
  });
  const [first, ...others] = await Promise.all(decisions);
  for (const other of others) expect(other).toEqual(first);
};

const noOrderPaysMore: Law = async (books, world) => {
  const meant = leadingAccount(world);
  const all = await inEveryOrder(books, world);
  for (const [at, payment] of payments(world).entries()) {
    const allowed = await Promise.all(all.map((each) => each.pays(payment, at % 2 === 1)));
    if (allowed.includes(true)) expect(allowed[meant]).toBe(true);
  }
};

const rightOrderKeepsResult: Law = async (books, world) => {
  const customer = await Customer.open(books, world, leadingAccount(world));
  for (const each of towardsBound(world)) {
    const sides = [undefined, world.side].map((side) =>
      customer.allows(customer.guarded(each, side)),
    );
    const [guessed, stated] = await Promise.all(sides);
    expect(guessed).toBe(stated);
  }
};

const holdsPassNoBound: Law = async (books, world) => {
  const first = leadingAccount(world);
  for (const isBranch of [true, false]) {
    const [holding, direct] = [
      await Customer.open(books, world, first),
      await Customer.open(books, world, first),
    ];
    const guarded = (customer: Customer, each: Move) =>
      isBranch
        ? customer.guarded(each)
        : customer.guarded({ ...each, account: first }, undefined, customer.account(first));
    const holds: string[] = [];
    for (const each of towardsBound(world)) {
      const hold = await holding.post(guarded(holding, { ...each, holds: true }));
      if (hold === null) continue;
      holds.push(hold);
      expect(await direct.post(guarded(direct, { ...each, holds: false }))).not.toBe(null);
    }
    // What a guard has granted can be captured under the same guard.
    const { expect: guards } = guarded(holding, world.moves[0]!);
    for (const settles of holds)
      expect(await holding.post({ settles, action: "capture", expect: guards })).not.toBe(null);
  }
};

/**
 * The law holds outright on the side that is meant. On the other side, a guard keeps the refusals that it always had, and
 * an entry that is within the bound on both sides keeps passing. So there, only a payment that is really covered may pass
 * where a smaller one is refused.
 */
const largerIsRefusedToo: Law = async (books, world) => {
  const [payment] = payments(world);
  fc.pre(payment !== undefined);
  const meant = leadingAccount(world);
  const amounts = [1, 10, 30, 60, 100, 200, 400, 900];
  const decide = (customer: Customer) =>
    Promise.all(
      amounts.map((amount) => customer.allows(customer.guarded({ ...payment!, amount }))),
    );
  const decisions = await Promise.all((await inEveryOrder(books, world)).map(decide));
  for (const [first, allowed] of decisions.entries()) {
    const late = amounts.filter((_, at) => allowed[at] && allowed.slice(0, at).includes(false));
    const covered = amounts.filter((_, at) => decisions[meant]![at]);
    const excused = sideAt(world, first) === world.side ? [] : covered;
    expect(late.filter((amount) => !excused.includes(amount))).toEqual([]);
  }
};

/** The laws bind the ledger, which also gets the guards of earlier releases. */
async function openUnchecked(
  ledger: Ledger,
  { book = "main", chart }: OpenBooksOptions,
): Promise<Books> {
  const books = await openBook(ledger, { book }, undefined, "copying");
  await books.define(chart!);
  return books;
}

/** Returns the error of the first world that breaks the law, or null. */
async function breach(law: Law, ledger: Ledger, open = openUnchecked): Promise<unknown> {
  let books = 0;
  const property = fc.property(worlds, async (world) => {
    const accounts = Object.fromEntries(
      world.types.map((type, at) => [`customers:*:${at}`, { type }]),
    );
    const chart = {
      zone: "UTC",
      currencies: { EUR: 0 },
      accounts: { ...accounts, bank: { type: "asset" as const } },
    };
    await law(await open(ledger, { book: `book-${++books}`, chart }), world);
  });
  // A ledger holds only so many books, so no world is shrunk.
  const options = { seed: 93, numRuns: isNightly ? 600 : 40, endOnFailure: true };
  const error = await fc.assert(property, options).then(
    () => null,
    (error: unknown) => error,
  );
  await ledger.close();
  return error;
}

test.each([
  ["with a stated side, every order of opening gets equal decisions", equalDecisions],
  ["without a side, no order of opening pays more", noOrderPaysMore],
  ["a guard that counts on the side that is meant needs no side", rightOrderKeepsResult],
  ["holds and their captures pass no bound that refuses direct entries", holdsPassNoBound],
  ["if a payment is refused for its limit, so is a larger one", largerIsRefusedToo],
])("%s", async (_, law) => {
  const error = await breach(law, await openLedger(":memory:"));
  if (error !== null) throw error;
});

test.each([
  ["some order of opening pays more", noOrderPaysMore],
  ["holds pass a bound", holdsPassNoBound],
  ["a larger payment passes where a smaller one is refused", largerIsRefusedToo],
])("at level 6, %s", async (_, law) => {
  const released = releasedModule<{ openLedger: typeof openLedger }>(
    lastRelease,
    "embedded/index.js",
  );
  const ledger = await released.openLedger(":memory:", { levelMax: 6 });
  expect(await breach(law, ledger, releasedLibrary(lastRelease).openBooks)).toMatchObject({
    cause: { name: "AssertionError" },
  });
});

/** Of a firm's four accounts. A line `out` moves the firm towards its bound, and one `back` away from it. */
const flow = fc.record({
  way: fc.constantFrom("out", "out", "within", "back"),
  account: fc.nat(3),
  other: fc.integer({ min: 1, max: 3 }),
  amount,
});
type Flow = typeof flow extends fc.Arbitrary<infer Value> ? Value : never;

const event = fc.record({
  kind: fc.constantFrom(
    ...(["post", "hold", "hold", "hold", "divert", "divert", "hold anew", "sleep"] as const),
    ...(["capture", "release", "capture-part", "release-part", "increase"] as const),
    "freeze or thaw" as const,
  ),
  flows: fc.array(flow, { minLength: 1, maxLength: 2 }),
  hold: index,
  forces: fc.constantFrom(false, false, false, false, true),
});
type Event = typeof event extends fc.Arbitrary<infer Value> ? Value : never;

const firms = fc.record({
  types: fc.array(fc.constantFrom(...accountTypes), { minLength: 4, maxLength: 4 }),
  side: fc.constantFrom<Side>("debit", "credit"),
  bound: fc.constantFrom("min", "max"),
  /** How much may leave. */
  most: fc.integer({ min: -20, max: 120 }),
  /** Before the limit is defined, so that the count meets their accounts and holds. */
  history: fc.array(event, { maxLength: 6 }),
  events: fc.array(event, { minLength: 12, maxLength: 20 }),
});
type FirmWorld = typeof firms extends fc.Arbitrary<infer Value> ? Value : never;

interface Hold {
  readonly key: string;
  readonly untilMs: number;
  /** What is left of it. */
  flows: Flow[];
  isForced: boolean;
}

const units = (money = "0"): number => Number.parseInt(money, 10);
const cards = ["firm:acme:a:0", "firm:acme:a:1", "firm:acme:b:2", "firm:acme:b:3"];
const pairOf = ({ way, account, other }: Flow) => `${way} ${account} ${way === "within" && other}`;

/** A branch whose only counterpart is the bank. So the bank's account shows the money that really leaves. */
class Firm {
  private holds: Hold[] = [];
  private keys = 0;
  private isLimited = false;
  private isFrozen = false;
  refusals = 0;
  frozenRefusals = 0;

  constructor(
    private readonly books: Books,
    private readonly world: FirmWorld,
    private readonly clock: { ms: number },
    /** The limit comes from `update`, and not from the chart's `shared`. */
    private readonly byUpdate: boolean,
  ) {}

  private get leavesByDebit(): boolean {
    return (this.world.side === "debit") === (this.world.bound === "max");
  }

  async limit(): Promise<void> {
    const { side, bound, most } = this.world;
    const limit = { [bound]: `${bound === "max" ? most : -most}` };
    const ofFirm = { side, ...(!this.byUpdate && limit) };
    await this.books.define({ shared: { "firm:*": ofFirm, "firm:*:*": { side } } });
    if (this.byUpdate) await this.books.update("firm:acme", limit);
    this.isLimited = true;
  }

  /** What has left, and what open holds may still take out. */
  private async gone(): Promise<number> {
    const side = this.leavesByDebit ? "credit" : "debit";
    const { posted, incoming } = await this.books.balance("bank", "EUR", { side });
    return units(posted) + units(incoming);
  }

  private linesOf(flows: readonly Flow[]) {
    return flows.map(({ way, account, other, amount }) => {
      const pair = [cards[account]!, way === "within" ? cards[(account + other) % 4]! : "bank"];
      const [debit, credit] = this.leavesByDebit === (way === "back") ? pair.reverse() : pair;
      return { debit: debit!, credit: credit!, amount: `${amount} EUR` };
    });
  }

  async live({ kind, flows: drawn, hold: at, forces }: Event): Promise<void> {
    const { clock } = this;
    if (kind === "freeze or thaw") {
      this.isFrozen = !this.isFrozen;
      await this.books.update("firm:acme:a", { frozen: this.isFrozen });
      return;
    }
    if (kind === "sleep") {
      clock.ms += 40_000;
      this.holds = this.holds.filter(({ untilMs }) => untilMs > clock.ms);
      return;
    }
    const isNew = kind === "post" || kind === "hold";
    const hold = isNew ? undefined : this.holds[at % this.holds.length];
    if (!isNew && hold === undefined) return;
    const isPart = kind === "capture-part" || kind === "release-part" || kind === "increase";
    const asHeld = kind === "capture" || kind === "release";
    const half = hold && { ...hold.flows[0]!, amount: Math.ceil(hold.flows[0]!.amount / 2) };
    const flows = isPart ? [half!] : asHeld ? [] : drawn;
    const holds = kind === "hold" || kind === "hold anew";
    const isForced = forces && (isNew || kind === "increase");
    const entry = {
      settles: hold?.key,
      action: isPart || asHeld ? kind : undefined,
      ...(!asHeld && { lines: this.linesOf(flows) }),
      hold: holds ? { seconds: 60 } : undefined,
      force: isForced ? [{ account: cards[flows[0]!.account]!, past: ["limits"] }] : undefined,
    } as NewEntry;
    const key = `${++this.keys}`;
    const before = await this.gone();
    const lines = kind === "capture" ? this.linesOf(hold!.flows) : (entry.lines ?? []);
    const meetsFreeze =
      this.isFrozen &&
      kind !== "release-part" &&
      lines.some(({ debit, credit, amount }) => units(amount) > 0 && /:a:/.test(debit + credit));
    if (meetsFreeze) {
      await expect(this.books.post(key, entry)).rejects.toMatchObject({ code: "account_frozen" });
      this.frozenRefusals += 1;
      return;
    }
    try {
      await this.books.post(key, entry);
    } catch (error) {
      const code = this.world.bound === "max" ? "above_maximum" : "below_minimum";
      expect(error).toMatchObject({ code, account: "firm:acme" });
      // What was granted can be captured or released, and money can come back or move within.
      expect(["post", "hold", "divert", "hold anew", "increase"]).toContain(kind);
      const harmless = kind === "post" ? ["back", "within"] : ["back"];
      expect(flows.every(({ way }) => harmless.includes(way))).toBe(false);
      this.refusals += 1;
      return;
    }
    if (this.isLimited && !isForced)
      await this.checkLimit(before, flows, isPart ? undefined : hold);
    if (isPart) {
      hold!.flows[0]!.amount += kind === "increase" ? half!.amount : -half!.amount;
      hold!.isForced ||= isForced;
    } else this.holds = this.holds.filter((other) => other !== hold);
    const copies = flows.map((each) => ({ ...each }));
    if (holds) this.holds.push({ key, untilMs: clock.ms + 60_000, flows: copies, isForced });
  }

  /** No more may be gone than the limit allows, or than was gone before. A forced hold counts only for what it was for. */
  private async checkLimit(before: number, flows: readonly Flow[], ended?: Hold): Promise<void> {
    const held = ended?.flows ?? [];
    const diverts = flows.some((each) => !held.map(pairOf).includes(pairOf(each)));
    const lapsed = ended?.isForced && diverts ? held.filter(({ way }) => way === "out") : [];
    const granted = lapsed.reduce((rest, each) => rest - each.amount, before);
    expect(await this.gone()).toBeLessThanOrEqual(Math.max(this.world.most, granted));
  }

  async checkSums(): Promise<void> {
    const { books } = this;
    const options = { exact: true, side: "debit" } as const;
    const balances = await Promise.all(cards.map((card) => books.balance(card, "EUR", options)));
    for (const branch of ["firm:acme", "firm:acme:a", "firm:acme:b"]) {
      const own = balances.filter((_, at) => cards[at]!.startsWith(branch));
      const total = (field: "posted" | "held" | "incoming") =>
        BigInt(own.reduce((sum, balance) => sum + units(balance[field]), 0));
      const [sum = { net: 0n, debitsHeld: 0n, creditsHeld: 0n }] = await readSums(
        channelOf(books),
        branch,
      );
      expect(sum).toMatchObject({
        net: total("posted"),
        debitsHeld: total("incoming"),
        creditsHeld: total("held"),
      });
    }
  }
}

test.each([
  ["a shared limit", false],
  ["a limit from update", true],
])(
  "no order of events passes %s or a freeze above without force, what is granted stays so, and sums equal their accounts",
  async (_, byUpdate) => {
    const clock = { ms: Date.parse("2027-03-01T10:00:00Z") };
    const ledger = await openLedger(":memory:", { now: () => clock.ms });
    onTestFinished(() => ledger.close());
    let [count, refusals, frozenRefusals] = [0, 0, 0];
    const property = fc.property(firms, async (world) => {
      const accounts = Object.fromEntries(world.types.map((type, at) => [cards[at], { type }]));
      const chart = {
        zone: "UTC",
        currencies: { EUR: 0 },
        accounts: {
          ...accounts,
          "firm:acme": { type: world.side === "debit" ? "asset" : "liability" } as const,
          bank: { type: "asset" as const },
        },
      };
      const options = { book: `book-${++count}`, chart };
      const books = await openUnchecked(ledger, options);
      const firm = new Firm(books, world, clock, byUpdate);
      for (const each of world.history) await firm.live(each);
      await firm.limit();
      await firm.checkSums();
      for (const each of world.events) {
        await firm.live(each);
        if (each.kind === "sleep") await firm.checkSums();
      }
      await firm.checkSums();
      refusals += firm.refusals;
      frozenRefusals += firm.frozenRefusals;
    });
    await fc.assert(property, { seed: 93, numRuns: isNightly ? 1500 : 100, endOnFailure: true });
    expect(refusals).toBeGreaterThan(count);
    expect(frozenRefusals).toBeGreaterThan(count);
  },
);
