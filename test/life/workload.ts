/**
 * The calls between two steps. To add a kind, add a row to `kinds`; if the model does not know its call yet, begin in
 * model/calls.ts.
 *
 * Invariants: choices depend only on the seed and the model, never on the real ledger. Amounts are near the limits, so
 * that calls depend on each other. Every book counts its keys from 1, so that books share keys.
 */
import { makeAccount, makeSettling, makeTransfer } from "../reference/make.ts";
import { AccountFlag, type Transfer, TransferFlag, u128Max } from "../reference/records.ts";
import type { Life } from "./life.ts";
import type { Book, Entry } from "./model/book.ts";
import {
  type Bound,
  branchFields,
  type Currency,
  dayAfter,
  dayAt,
  decimals,
  describedGroups,
  firmAccounts,
  firms,
  guests,
  type Line,
  opposite,
  type Post,
  type Settings,
  type Side,
  secondsOf,
  sellers,
  walletBranch,
  wallets,
} from "./model/calls.ts";
import { hasItems, items } from "./model/items.ts";
import type { Application } from "./world/application.ts";

export interface Weighted {
  readonly name: string;
  readonly weight: number;
}

export function drawWeighted<Row extends Weighted>(life: Life, rows: readonly Row[]): Row {
  let rest = life.random.below(rows.reduce((sum, { weight }) => sum + weight, 0));
  return rows.find(({ weight }) => {
    rest -= weight;
    return rest < 0;
  })!;
}

export const daysAgo = ({ model, random }: Life, least: number, most: number): string =>
  dayAt(model.hour - 24 * random.range(least, most));

/** Draws the parts of one call. */
export class Caller {
  readonly name: string;
  readonly wallet: string;
  readonly currency: Currency;

  constructor(
    readonly life: Life,
    readonly application: Application = life.pick(life.posters),
    fixed: { book?: string; wallet?: string; currency?: Currency } = {},
  ) {
    const { random, model } = life;
    this.name = fixed.book ?? (random.chance(0.5) ? "main" : life.pick([...model.books.keys()]));
    this.wallet = fixed.wallet ?? life.pick(wallets);
    const known = [...(model.books.get(this.name)?.currencies ?? [])];
    this.currency = fixed.currency ?? (random.chance(0.75) ? known[0]! : life.pick(known));
  }

  get book(): Book {
    return this.life.model.books.get(this.name)!;
  }

  /** The other poster, at the same balance. */
  other(): Caller {
    const { life, name: book, wallet, currency } = this;
    const application = life.posters.find((poster) => poster !== this.application);
    return new Caller(life, application, { book, wallet, currency });
  }

  line(debit: string, credit: string, most: number): Line {
    return { debit, credit, amount: this.life.random.range(1, most), currency: this.currency };
  }

  spending(): Line[] {
    const others = ["sales", ...wallets.filter((name) => name !== this.wallet)];
    const length = this.life.random.range(1, 2);
    return Array.from({ length }, () => this.line(this.wallet, this.life.pick(others), 30));
  }

  /** One of the last few entries that suit. */
  recent(suits: (entry: Entry) => boolean): [string, Entry] | undefined {
    return this.life.pick([...this.book.entries].filter(([, entry]) => suits(entry)).slice(-4));
  }

  entry(fields: Partial<Post>): Post {
    const { life, name: book } = this;
    const number = life.next(`key of ${book}`);
    const backdated = life.random.chance(0.3);
    const date = backdated ? this.pastDay() : dayAt(life.model.hour);
    const memo = `Memo ${number}, with "quotes"\nand ü`;
    const texts = life.random.chance(0.4) ? { memo, tags: { order: `${number}` }, data: "=1" } : {};
    const by = this.application.name;
    return { kind: "post", book, by, key: `key-${number}`, date, backdated, texts, ...fields };
  }

  /** Often one on either side of the lock. */
  private pastDay(): string {
    const { life } = this;
    const { lockedThrough } = this.book;
    return lockedThrough !== "" && life.random.chance(0.5)
      ? life.pick([lockedThrough, dayAfter(lockedThrough)])
      : daysAgo(life, 1, 6);
  }

  async post(fields: Partial<Post>): Promise<Post> {
    const post = this.entry(fields);
    await this.life.perform([post], this.application);
    return post;
  }

  /** All or none. */
  async postList(entries: readonly Partial<Post>[]): Promise<Post[]> {
    const list = { size: entries.length };
    const posts = entries.map((fields) => this.entry({ ...fields, list }));
    await this.life.perform(posts, this.application);
    return posts;
  }

  update(settings: Settings, account = this.wallet): Promise<void> {
    const { life, name: book, application } = this;
    return life.perform([{ kind: "update", book, account, settings }], application);
  }

  lock(through: string, reopen = false): Promise<void> {
    const { life, name: book, application } = this;
    return life.perform([{ kind: "lock", book, through, reopen }], application);
  }
}

export interface Kind extends Weighted {
  readonly needsBooks: boolean;
  run(caller: Caller): Promise<unknown>;
}

const ofBooks = (name: string, weight: number, run: Kind["run"]): Kind => ({
  name,
  weight,
  needsBooks: true,
  run,
});
const plain = (name: string, weight: number, draw: (life: Life) => Transfer[]): Kind => ({
  name,
  weight,
  needsBooks: false,
  run: ({ life, application }) =>
    life.perform([{ kind: "transfers", chain: draw(life) }], application),
});

const isHeld = ({ state }: Entry): boolean => state === "held";
const holdOf = ({ random }: Life) => (random.chance(0.7) ? { hours: random.range(0, 8) } : {});

/** Account 1 has no limit. */
function transfer(life: Life, fields: Partial<Transfer> = {}): Transfer {
  const ids = [...life.model.plain.accounts.keys()];
  const debit = life.random.chance(0.35) ? 1n : life.pick(ids);
  const credit = life.pick(ids.filter((id) => id !== debit));
  const amount = BigInt(life.random.range(1, debit === 1n ? 90 : 40));
  return makeTransfer(BigInt(life.next("transfer")), debit, credit, amount, fields);
}

export function openAccounts(life: Life, count: number): Promise<void> {
  const accounts = Array.from({ length: count }, () => {
    const id = BigInt(life.next("account"));
    return makeAccount(id, { flags: id === 1n ? 0 : AccountFlag.debitsMustNotExceedCredits });
  });
  return life.perform([{ kind: "accounts", accounts }]);
}

export function missingCurrencies(book: Book | undefined): Currency[] {
  return (Object.keys(decimals) as Currency[]).filter((code) => !book?.currencies.has(code));
}

export async function addCurrency({ life, name, application }: Caller): Promise<void> {
  const missing = missingCurrencies(life.model.books.get(name));
  const currencies = missing.length > 0 ? [life.pick(missing)] : [];
  await life.perform([{ kind: "define", book: name, currencies }], application);
}

/** Changes one field, so that the book gets a record. */
export function changeSettings(caller: Caller): Promise<void> {
  const { life, book, wallet } = caller;
  const known = book.settings.get(wallet) ?? {};
  const settings = life.pick<Settings>([
    { title: `Title ${life.next("title")}` },
    { min: known.min ? null : `-${life.random.range(10, 90)}` },
    { max: known.max ? null : `${life.random.range(60, 200)}` },
    { frozen: !known.frozen },
  ]);
  return caller.update(known.frozen && life.random.chance(0.7) ? { frozen: false } : settings);
}

const chargeback = (caller: Caller): Promise<Post> => {
  const past = caller.life.pick([["limits"], ["frozen"], ["limits", "frozen"]] as const);
  const { wallet: account } = caller;
  return caller.post({ lines: [caller.line(account, "bank", 60)], force: { account, past } });
};

export const topUp = (caller: Caller): Promise<Post> =>
  caller.post({ lines: [caller.line("bank", caller.wallet, 120)] });

function spendAll(caller: Caller, fields: Partial<Post> = {}): Promise<Post> {
  const { wallet, currency } = caller;
  const amount = Math.max(1, caller.book.available(wallet, currency));
  return caller.post({ lines: [{ debit: wallet, credit: "sales", amount, currency }], ...fields });
}

/** Each poster spends what the other has paid in, so only this order keeps the wallet within its limit. */
export async function takeTurns(caller: Caller): Promise<void> {
  for (const payer of [caller, caller.other()]) {
    await topUp(payer);
    await spendAll(payer.other());
  }
}

/** A payment or a hold, and what becomes of it. */
async function purchase(caller: Caller, amount: number): Promise<void> {
  const { life, wallet, currency } = caller;
  const lines = [{ debit: wallet, credit: "sales", amount, currency }];
  const end = life.pick(["refund", "capture", "release", "expiry", "expiry", "none"] as const);
  const hold = end === "expiry" ? { hours: 0 } : holdOf(life);
  const { key } = await caller.post(end === "refund" ? { lines } : { lines, hold });
  if (end === "expiry") await life.wait(1);
  else if (end === "refund") await caller.other().post({ reverses: key });
  else if (end !== "none")
    await caller.other().post({ settles: key, ...(end === "release" && { lines: [] }) });
}

/** A seller earns on one account, and may get a chargeback on the other. Returns a payout from the first. */
async function earn(caller: Caller): Promise<{ branch: string; payout: Line }> {
  const { life } = caller;
  const branch = life.pick(sellers);
  await caller.post({ lines: [caller.line("bank", `${branch}:transfers`, 90)] });
  if (life.random.chance(0.7))
    await caller.post({ lines: [caller.line(`${branch}:cards`, "bank", 40)] });
  return { branch, payout: caller.line(`${branch}:transfers`, "bank", 50) };
}

/** The lines that raise and lower each of a guest's accounts, by its side. */
function movesOf(caller: Caller, guest: string): Record<Side, { raise: Line; lower: Line }> {
  const [credit, unpaid] = [`${guest}:credit`, `${guest}:unpaid`];
  const line = (debit: string, credit: string): Line => caller.line(debit, credit, 60);
  return {
    credit: { raise: line("bank", credit), lower: line(credit, "bank") },
    debit: { raise: line(unpaid, "sales:fees"), lower: line("bank", unpaid) },
  };
}

const drawSide = (life: Life): Side => life.pick(["debit", "credit"] as const);
const statesSide = ({ random }: Life): boolean => random.chance(0.4);

/** A guest uses both accounts, in either order. Returns the guest. */
async function visit(caller: Caller): Promise<string> {
  const { life } = caller;
  const guest = life.pick(guests);
  const { credit, debit } = movesOf(caller, guest);
  const lines = [credit.raise, debit.raise];
  if (life.random.chance(0.5)) lines.reverse();
  for (const line of lines) await caller.post({ lines: [line] });
  return guest;
}

/** Payments, holds and captures of any direction, with bounds that are meant for one side. */
async function guardedVisit(caller: Caller): Promise<void> {
  const { life, currency } = caller;
  const { random } = life;
  const guest = await visit(caller);
  const name = random.chance(0.8) ? guest : "guests";
  const meant = drawSide(life);
  const drawBound = (): Bound => {
    const branch = caller.book.branch(name, currency);
    const min = random.chance(0.5) ? 0 : branch.lowest(meant) - random.range(0, 40);
    const max = Math.max(min, branch.highest(meant) + random.range(0, 40));
    const ends = life.pick([{ min }, { min }, { max }, { min, max }]);
    return { name, currency, ...ends, side: statesSide(life) ? meant : undefined };
  };
  for (let count = 0; count < 4; count += 1) {
    const line = movesOf(caller, guest)[drawSide(life)][life.pick(["raise", "lower"] as const)];
    const hold = random.chance(0.5) && holdOf(life);
    const { key } = await caller.post({ lines: [line], bound: drawBound(), ...(hold && { hold }) });
    if (!hold || !caller.book.entries.has(key) || random.chance(0.7)) continue;
    const lines = [{ ...line, amount: random.range(1, 60) }];
    await caller.other().post({ settles: key, lines, bound: drawBound() });
  }
}

/** Each hold alone is within the maximum of a wallet or a guest, but the third is one too many. */
async function holdsUnderMax(caller: Caller): Promise<void> {
  const { life, wallet, currency } = caller;
  const isGuest = life.random.chance(0.5);
  const name = isGuest ? life.pick(guests) : wallet;
  const branch = caller.book.branch(name, currency);
  const stated = statesSide(life) ? drawSide(life) : undefined;
  const side = stated ?? branch.side ?? "credit";
  const bound = { name, currency, max: branch.highest(side) + 20, side: stated };
  const account = isGuest ? `${name}:credit` : name;
  const [debit, credit] = side === "credit" ? ["bank", account] : [account, "bank"];
  const lines = [{ debit, credit, amount: 10, currency }];
  for (let count = 0; count < 3; count += 1)
    await caller.post({ lines, bound, hold: holdOf(life) });
}

export const openerMemo = "First visit";

/**
 * A new guest's first entry gives the branch its side, and the second is on the other. Two payments follow, whose bound
 * states no side. Without the first entry, just one of them is covered, and the other side would choose the wrong one.
 * Returns the first entry, if it is booked.
 */
export async function newcomer(caller: Caller): Promise<Post | null> {
  const { life, currency } = caller;
  const name = `guests:new-${life.next("guest")}`;
  const side = drawSide(life);
  const moves = movesOf(caller, name);
  const post = (line: Line, amount: number, fields: Partial<Post> = {}) =>
    caller.post({ lines: [{ ...line, amount }], ...fields });
  const first = await post(moves[side].raise, 50, { texts: { memo: openerMemo } });
  await post(moves[opposite(side)].raise, 10);
  await post(moves[side].raise, 100);
  for (let count = 0; count < 2; count += 1)
    await post(moves[side].lower, 60, { bound: { name, currency, min: 0 } });
  return caller.book.entries.has(first.key) ? first : null;
}

/** Each call makes one record, so the first always dies during the count. Does nothing if the limits are in force. */
export async function share({ life, name, book, application }: Caller): Promise<void> {
  if (book.sharing === "in force") return;
  const until = book.sharing === undefined ? "counting" : "in force";
  await life.perform([{ kind: "share", book: name, until }], application);
}

/** Completes the definition, with calls during the count. */
export async function shareFully(caller: Caller): Promise<void> {
  await share(caller);
  await caller.post({ lines: caller.spending(), hold: holdOf(caller.life) });
  await share(caller);
}

/** Takes from the wallets what their shared minimum leaves, more or less. */
async function spendShared(caller: Caller): Promise<void> {
  const { life, book, currency } = caller;
  const debit = life.pick(wallets.slice(0, 2));
  const rest = book.available(walletBranch, currency) - life.random.range(0, 30);
  const amount = Math.max(1, Math.min(rest, book.available(debit, currency)));
  const hold = life.random.chance(0.4) && holdOf(life);
  await caller.post({
    lines: [{ debit, credit: "sales", amount, currency }],
    ...(hold && { hold }),
  });
}

async function changeSharedMin(caller: Caller): Promise<void> {
  const { life, book, currency } = caller;
  if (book.sharing !== "in force") return share(caller);
  const name = life.pick([walletBranch, ...sellers]);
  const removes = book.settings.get(name)?.sharedMin && life.random.chance(0.6);
  const min = book.available(name, currency) - life.random.range(0, 30);
  await caller.update({ sharedMin: removes ? null : `${min}` }, name);
}

/** Sets or removes a group's title, its tags or both. Each new value is unique, so that the book gets a record. */
async function describeGroup(caller: Caller): Promise<void> {
  const { life, book } = caller;
  if (life.cluster.level < 9) return;
  const group = life.pick(describedGroups);
  const known = book.settings.get(group) ?? {};
  const removes = (field: unknown): boolean => Boolean(field) && life.random.chance(0.4);
  const title = removes(known.title) ? null : `Group ${life.next("title")}`;
  const tags = removes(known.tags?.["product"]) ? {} : { product: `p${life.next("title")}` };
  await caller.update(life.pick<Settings>([{ title }, { tags }, { title, tags }]), group);
}

/** Sets or lifts a freeze or limit of a firm, near its figures. The last release cannot restate a value, so it never does. */
async function changeFirm(caller: Caller): Promise<void> {
  const { life, book, currency, application } = caller;
  const { random } = life;
  const account = life.pick(firms);
  const known = book.settings.get(account) ?? {};
  const field = known.frozen && random.chance(0.7) ? "frozen" : life.pick(branchFields);
  const branch = book.branch(account, currency);
  const limit =
    field === "min"
      ? `${Math.min(0, branch.lowest("credit")) - random.range(1, 40)}`
      : `${Math.max(0, branch.highest("credit")) + random.range(1, 40)}`;
  const lifts = known[field] && (known[field] === limit || random.chance(0.4));
  const isOld = application === life.oldProgram;
  const repeats = known[field] && !isOld && random.chance(0.3);
  const fresh = field === "frozen" ? !known.frozen : lifts ? null : limit;
  const value = repeats ? known[field] : fresh;
  const isNewLevel = life.cluster.level >= 9;
  const exact = isNewLevel && !isOld && Boolean(value) && random.chance(0.2);
  const settings = {
    [field]: value,
    [`${field} covers`]: (isNewLevel && value && !exact && true) || null,
  };
  await life.perform(
    [{ kind: "update", book: caller.name, account, settings, exact }],
    application,
  );
}

/** Money enters, leaves or stays in a firm, and then all of one account is paid out. */
async function tradeWithFirm(caller: Caller): Promise<void> {
  const { life } = caller;
  const { random } = life;
  for (let count = 0; count < 4; count += 1) {
    const account = life.pick(firmAccounts);
    const other = life.pick(firmAccounts.filter((name) => name !== account));
    const pair = [account, random.chance(0.8) ? "bank" : other];
    if (random.chance(0.5)) pair.reverse();
    const hold = random.chance(0.3) && holdOf(life);
    const force = !hold && random.chance(0.15) && { account, past: ["limits", "frozen"] as const };
    const lines = [caller.line(pair[0]!, pair[1]!, 60)];
    await caller.post({ lines, ...(hold && { hold }), ...(force && { force }) });
  }
  const firm = life.pick(firms);
  await caller.post({ lines: [caller.line("bank", firm, 40)] });
  await caller.post({ lines: [{ ...caller.line(firm, "bank", 1), asks: "all", floor: 0 }] });
}

/** An order with two items, or an earlier one, gets refunds that name an item. Some bounce, and some are made again. */
async function refundItems(caller: Caller): Promise<void> {
  const { life, book } = caller;
  const { random } = life;
  const [earlier] = (random.chance(0.5) && caller.recent(hasItems)) || [];
  const sold = items.map((memo) => ({ ...caller.line("bank", "sales", 20), memo }));
  const order = earlier ?? (await caller.post({ lines: sold })).key;
  for (let count = 0; count < 3 && book.entries.has(order); count += 1) {
    const at = random.below(items.length);
    const { amount, currency } = book.entries.get(order)!.lines[at]!;
    const part = random.chance(0.6) ? amount : random.range(1, amount);
    const lines = [{ debit: "sales", credit: "bank", amount: part, currency, memo: items[at]! }];
    let { key } = await caller.post({ reverses: order, lines });
    while (book.entries.has(key) && random.chance(0.5))
      ({ key } = await caller.post({ reverses: key }));
  }
  if (random.chance(0.3)) await caller.post({ reverses: order });
}

/** The kinds that change a book's rules. A later change often takes back an earlier one. */
export const ruleChanges: readonly Kind[] = [
  ofBooks("settings", 3, changeSettings),
  ofBooks("settings, and then a title", 4, async (caller) => {
    await changeSettings(caller);
    await caller.update({ title: `Title ${caller.life.next("title")}` });
  }),
  ofBooks("titles and tags of groups", 5, async (caller) => {
    for (let count = 0; count < 3; count += 1) await describeGroup(caller);
  }),
  ofBooks("limits that are removed again", 3, async (caller) => {
    const { life } = caller;
    await caller.update({ min: `-${life.random.range(91, 120)}` });
    await caller.update({ max: `${200 + life.next("limit")}` });
    await caller.post({ lines: caller.spending() });
    // One call may change a field and remove others.
    await caller.update({ title: `Title ${life.next("title")}`, min: null, max: null });
  }),
  ofBooks("lock", 3, (caller) =>
    caller.lock(daysAgo(caller.life, 1, 4), caller.life.random.chance(0.3)),
  ),
  ofBooks("correction in a locked period", 3, async (caller) => {
    const { life, wallet } = caller;
    const date = daysAgo(life, 1, 2);
    await caller.lock(date);
    await caller.lock(daysAgo(life, 3, 5), true);
    await caller.post({ lines: [caller.line("bank", wallet, 50)], date, backdated: true });
    if (life.random.chance(0.5)) await caller.lock(date);
  }),
  ofBooks("currency", 1, addCurrency),
  ofBooks("step of defining shared limits", 4, share),
  ofBooks("shared minimum of one branch", 4, changeSharedMin),
  ofBooks("freeze or limit of a firm", 10, async (caller) => {
    const { life, name: book, currency } = caller;
    const isOld = life.random.chance(0.25);
    await changeFirm(isOld ? new Caller(life, life.oldProgram, { book, currency }) : caller);
    await tradeWithFirm(caller);
  }),
];

export const kinds: readonly Kind[] = [
  ...ruleChanges,
  ofBooks("top-up", 6, topUp),
  ofBooks("payment", 6, (caller) => caller.post({ lines: caller.spending() })),
  ofBooks("top-up that is spent at once", 6, async (caller) => {
    const { life } = caller;
    await topUp(caller);
    await spendAll(caller, life.random.chance(0.3) ? { hold: holdOf(life) } : {});
  }),
  ofBooks("guest with accounts on both sides", 2, visit),
  ofBooks("holds under a guard's max", 4, holdsUnderMax),
  ofBooks("posters that take turns", 2, takeTurns),
  ofBooks("purchase", 3, (caller) => purchase(caller, caller.life.random.range(1, 30))),
  ofBooks("payments with versions", 3, async (caller) => {
    const { life, wallet: account, currency } = caller;
    for (let count = 0; count < 3; count += 1) {
      const guard = { account, currency, stale: life.random.chance(0.1) };
      await caller.post({ lines: [caller.line(account, "sales", 5)], guard });
    }
  }),
  ofBooks("hold", 7, (caller) => {
    const { life, wallet } = caller;
    const lines = life.random.chance(0.5) ? caller.spending() : [caller.line("bank", wallet, 50)];
    return caller.post({ lines, hold: holdOf(life) });
  }),
  ofBooks("end of a hold", 7, async (caller) => {
    const { life } = caller;
    const [settles, hold] = caller.recent(isHeld) ?? [];
    if (settles === undefined) return;
    const lines = [{ ...hold!.lines[0]!, amount: life.random.range(1, 30) }];
    const ending = life.pick<Partial<Post>>([{}, { lines }, { lines: [] }, { hold: holdOf(life) }]);
    await caller.post({ settles, ...ending });
  }),
  ofBooks("reversal", 4, async (caller) => {
    const { random } = caller.life;
    const isOpen = ({ state, lines }: Entry) =>
      /^(posted|partly)/.test(state) && Boolean(lines[0]?.amount);
    const [reverses, entry] = caller.recent((one) => isOpen(one) && one.lines.length < 5) ?? [];
    if (reverses === undefined) return;
    const { debit, credit, amount, currency } = entry!.lines[0]!;
    const part = { debit: credit, credit: debit, amount: random.range(1, amount), currency };
    await caller.post(random.chance(0.6) ? { reverses, lines: [part] } : { reverses });
  }),
  ofBooks("refunds of items", 9, refundItems),
  ofBooks("trade with a firm", 4, tradeWithFirm),
  ofBooks("payout of a top-up", 5, async (caller) => {
    const { life, wallet } = caller;
    await topUp(caller);
    const floor = life.pick([0, 0, 10]);
    await caller.post({ lines: [{ ...caller.line(wallet, "bank", 1), asks: "all", floor }] });
  }),
  ofBooks("payment from two wallets", 4, (caller) => {
    const { life, wallet } = caller;
    const other = life.pick(wallets.filter((name) => name !== wallet));
    const rest = { ...caller.line(other, "sales", 1), asks: "rest", memo: "The rest" } as const;
    const lines = [
      { ...caller.line(wallet, "sales", 90), floor: life.pick([0, 20]) },
      life.random.chance(0.5) ? rest : { ...rest, floor: 0 },
    ];
    const [settles] = (life.random.chance(0.3) && caller.recent(isHeld)) || [];
    const hold = life.random.chance(0.4) && holdOf(life);
    return caller.post({ lines, ...(settles && { settles }), ...(hold && { hold }) });
  }),
  ofBooks("parts of a hold", 9, async (caller) => {
    const { life } = caller;
    if (!caller.recent(isHeld)) await caller.post({ lines: caller.spending(), hold: holdOf(life) });
    const [settles, hold] = caller.recent(isHeld) ?? [];
    if (settles === undefined) return;
    for (let count = life.random.range(1, 3); count > 0; count -= 1) {
      const action = life.pick(["capture-part", "release-part", "increase"] as const);
      const lines = [{ ...life.pick(hold!.lines), amount: life.random.range(1, 10) }];
      await caller.post({ settles, action, lines });
    }
    if (life.random.chance(0.4))
      await caller.post({ settles, action: life.pick(["capture", "release"] as const) });
  }),
  ofBooks("chargeback", 2, chargeback),
  ofBooks("frozen branch", 2, async (caller) => {
    const branch = caller.life.pick([walletBranch, caller.wallet]);
    await caller.update({ frozenBelow: true }, branch);
    await chargeback(caller);
    await caller.update({ frozenBelow: false }, branch);
  }),
  ofBooks("list that spends its own top-up", 8, (caller) => {
    const { life, wallet } = caller;
    const hold = life.random.chance(0.3) && holdOf(life);
    return caller.postList([
      { lines: [caller.line("bank", wallet, 60)] },
      { lines: caller.spending(), ...(hold && { hold }) },
      ...(life.random.chance(0.5) ? [{ lines: caller.spending() }] : []),
    ]);
  }),
  ofBooks("list that ends two holds", 4, async (caller) => {
    const { life, wallet } = caller;
    const hold = () => ({ lines: [caller.line("bank", wallet, 30)], hold: holdOf(life) });
    const holds = await caller.postList([hold(), hold()]);
    if (life.random.chance(0.2)) await life.wait(2);
    const actions = ["capture", "capture", "release"] as const;
    await caller
      .other()
      .postList(holds.map(({ key }) => ({ settles: key, action: life.pick(actions) })));
  }),
  ofBooks("payout that a branch must cover", 5, async (caller) => {
    const { life, currency } = caller;
    const { branch, payout } = await earn(caller);
    const guarded = {
      lines: [payout],
      bound: { name: branch, currency, min: life.pick([0, 0, 10]) },
    };
    if (life.random.chance(0.5)) await caller.post(guarded);
    else await caller.postList([{ lines: [caller.line(`${branch}:cards`, "sales", 5)] }, guarded]);
  }),
  ofBooks("payout of all that a branch has", 4, async (caller) => {
    const { branch, payout } = await earn(caller);
    const floor = caller.life.pick([0, 0, 10]);
    await caller.post({ lines: [{ ...payout, asks: "all", floor, branch }] });
  }),
  ofBooks("guest under guards", 8, guardedVisit),
  ofBooks("newcomer whose first entry decides the side", 3, newcomer),
  ofBooks("payment of all that a guest has or owes", 4, async (caller) => {
    const { life } = caller;
    const branch = await visit(caller);
    const side = drawSide(life);
    const moves = movesOf(caller, branch);
    await caller.post({ lines: [{ ...moves[side].raise, amount: 90 }] });
    // It lowers the branch, although it raises its own account.
    await caller.post({ lines: [moves[opposite(side)].raise], hold: holdOf(life) });
    const limit = { branch, floor: life.pick([0, 10, -10]), statesSide: statesSide(life) };
    await caller.post({ lines: [{ ...moves[side].lower, asks: "all", ...limit }] });
  }),
  ofBooks("payments of all books in one request", 6, async ({ life, application }) => {
    const callers = [...life.model.books.keys()].map(
      (book) => new Caller(life, application, { book }),
    );
    // No book then needs a request of its own first, which would change the order.
    for (const caller of callers) await topUp(caller);
    const payments = callers.map((caller) => caller.entry({ lines: caller.spending() }));
    // The transfer occupies the session while they gather.
    await life.perform([{ kind: "transfers", chain: [transfer(life)] }, ...payments], application);
  }),
  ofBooks("payments near a shared limit", 5, async (caller) => {
    await shareFully(caller);
    for (const payer of [caller, caller.other()]) await spendShared(payer);
  }),
  ofBooks("calls of the last release", 5, async ({ life, name: book }) => {
    const old = new Caller(life, life.oldProgram, { book });
    await (life.random.chance(0.5) ? addCurrency(old) : changeSettings(old));
    // These settings may have a shared limit, which it must keep.
    for (const frozenBelow of [true, false]) await old.update({ frozenBelow }, walletBranch);
    for (let count = 0; count < 2; count += 1) await spendShared(old);
  }),
  plain("transfer", 6, (life) => [transfer(life)]),
  {
    name: "transfer that is spent at once",
    weight: 2,
    needsBooks: false,
    async run({ life, application }) {
      const paidIn = transfer(life, { debit_account_id: 1n, credit_account_id: 2n, amount: 90n });
      const spent = transfer(life, { debit_account_id: 2n, credit_account_id: 1n, amount: 85n });
      for (const one of [paidIn, spent])
        await life.perform([{ kind: "transfers", chain: [one] }], application);
    },
  },
  plain("chain", 2, (life) => [transfer(life, { flags: TransferFlag.linked }), transfer(life)]),
  plain("balancing transfer", 1, (life) => [
    transfer(life, { flags: TransferFlag.balancingDebit }),
  ]),
  plain("plain hold", 3, (life) => {
    const { hours } = holdOf(life);
    const timeout = hours === undefined ? 0 : secondsOf(hours);
    return [transfer(life, { flags: TransferFlag.pending, timeout })];
  }),
  plain("end of a plain hold", 2, (life) => {
    const hold = life.pick(life.model.openTransfers().slice(-3));
    if (hold === undefined) return [transfer(life)];
    const id = BigInt(life.next("transfer"));
    return life.random.chance(0.7)
      ? [makeSettling(id, hold, life.pick([1n, u128Max]), TransferFlag.postPendingTransfer)]
      : [makeSettling(id, hold, 0n, TransferFlag.voidPendingTransfer)];
  }),
  { name: "account", weight: 1, needsBooks: false, run: ({ life }) => openAccounts(life, 1) },
  {
    name: "wait",
    weight: 3,
    needsBooks: false,
    run: ({ life }) => life.wait(life.pick([1, 1, 2, 3, 24])),
  },
];

/**
 * Makes so many calls, one after the other. The feed readers mostly keep up, so a restore takes events from them.
 * @param favoured - Kinds that are drawn three times as often.
 */
export async function work(
  life: Life,
  count: number,
  favoured: readonly Kind[] = [],
): Promise<void> {
  const possible = [...kinds, ...favoured, ...favoured].filter(
    ({ needsBooks }) => !needsBooks || life.model.books.size > 0,
  );
  for (let made = 0; made < count; made += 1) {
    const kind = drawWeighted(life, possible);
    const { length } = life.model.history;
    await kind.run(new Caller(life));
    if (life.model.history.slice(length).some(({ outcome }) => outcome.status === "ok"))
      life.reached.add(`call: ${kind.name}`);
  }
  if (life.random.chance(0.7)) await life.readFeeds();
}

/** A large top-up, and purchases that the wallet could not afford without it. Returns the top-up, if it is booked. */
export async function windfall(life: Life): Promise<Post | null> {
  const caller = new Caller(life);
  const { wallet, currency } = caller;
  const { max, frozen } = caller.book.settings.get(wallet) ?? {};
  if (max || frozen) await caller.update({ max: null, frozen: false });
  const price = Math.max(0, caller.book.available(wallet, currency)) + 200;
  const count = life.random.range(3, 4);
  const lines = [{ debit: "bank", credit: wallet, amount: count * price, currency }];
  const post = await caller.post({ lines });
  for (let made = 0; made < count; made += 1) await purchase(caller, price);
  return caller.book.entries.has(post.key) ? post : null;
}

/** A seller's payout, in a list, that only an earlier sale on the seller's other account covers. Returns that sale. */
export async function coveredPayout(life: Life): Promise<Post | null> {
  const caller = new Caller(life);
  const { currency } = caller;
  const branch = life.pick(sellers);
  const amount = 500 + Math.abs(caller.book.available(branch, currency));
  const sale = await caller.post({
    lines: [{ debit: "bank", credit: `${branch}:cards`, amount: 2 * amount, currency }],
  });
  const lines = [{ debit: `${branch}:transfers`, credit: "bank", amount, currency }];
  await caller.postList([
    { lines: [caller.line("bank", "sales", 5)] },
    { lines, bound: { name: branch, currency, min: 0 } },
  ]);
  return caller.book.entries.has(sale.key) ? sale : null;
}

/**
 * A bonus opens many accounts, and salaries for them then fill whole requests. Without the bonus, the salaries need more
 * room than they had. Returns the bonus.
 */
export async function payroll(life: Life): Promise<Post> {
  const caller = new Caller(life);
  if (caller.book.settings.get(walletBranch)?.frozenBelow)
    await caller.update({ frozenBelow: false }, walletBranch);
  const round = life.next("payroll");
  const pay = (index: number) => caller.line("bank", `wallets:staff-${round}-${index % 150}`, 9);
  const today = { date: dayAt(life.model.hour), backdated: false };
  const bonus = caller.entry({ ...today, lines: Array.from({ length: 150 }, (_, at) => pay(at)) });
  await life.perform([bonus], caller.application);
  const texts = { data: "payslip ".repeat(500) };
  const salaries = Array.from({ length: 300 }, (_, at) =>
    caller.entry({ ...today, texts, lines: [pay(at)] }),
  );
  await life.perform(salaries, caller.application);
  return bonus;
}
