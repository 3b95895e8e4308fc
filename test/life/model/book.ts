/**
 * One book by the rules of docs/books.md, in names and whole amounts. The reference model of books (test/reference)
 * judges bytes at known timestamps, which a tool may change; this one knows only what a user sees.
 *
 * Invariant: a refused call changes nothing.
 */
import {
  type AskedLine,
  type Balance,
  type BookCall,
  type BookEffect,
  branchFields,
  type Currency,
  covers,
  dayAfter,
  describedGroups,
  descriptionFact,
  entryFact,
  type Facts,
  firms,
  isAsset,
  isPart,
  isUnder,
  type Line,
  limitedBy,
  linesText,
  minByRule,
  type Outcome,
  type Post,
  type Settings,
  type Sharing,
  settingsFact,
  sharedBranches,
  sideOf,
  walletBranch,
  wallets,
} from "./calls.ts";
import { type Balances, Branch, judge } from "./guards.ts";
import {
  byItems,
  exceedsItem,
  hasItems,
  mostFor,
  type Named,
  namedAfter,
  totalOf,
} from "./items.ts";
import { breaksSum, type Move, nameLimitsOf, sharedLimitsOf } from "./shared.ts";

export interface Entry {
  /** Null if a tool has only used up the key. */
  readonly post: Post | null;
  readonly lines: readonly Line[];
  /** The last hour of a hold. */
  readonly deadline: number | undefined;
  state: string;
  /** Of each line, what no reversal has taken back, or what a hold still holds. */
  left: number[];
  /** Of an order with items. */
  named?: Named;
  /** It is a reversal that has changed more than its target, or has counted by item. */
  readonly nets?: boolean;
  /** Such a reversal has changed it. */
  isNetted?: boolean;
  /** Of the accounts that it has moved, right after it. By name, space, currency. */
  readonly balances: Balances;
}

interface Plan {
  readonly lines: readonly AskedLine[];
  readonly target?: Entry;
  readonly state?: string;
  readonly left?: number[];
}

/** What a reversal leaves of an entry above its target. Null if it takes too much. */
interface Change {
  readonly entry: Entry;
  readonly left: number[] | null;
}

const none: Balance = { posted: 0, debits: 0, debitsHeld: 0, creditsHeld: 0 };
const ok: Outcome = { status: "ok" };

export class Book {
  readonly currencies = new Set<Currency>();
  readonly entries = new Map<string, Entry>();
  readonly settings = new Map<string, Settings>();
  lockedThrough = "";
  sharing: Sharing | undefined;
  /** By name, space, currency. */
  readonly balances = new Map<string, Balance>();

  apply(event: BookCall | BookEffect, hour: number): Outcome {
    switch (event.kind) {
      case "post":
        return this.post(event, hour);
      case "define": {
        const { size } = this.currencies;
        for (const currency of event.currencies) this.currencies.add(currency);
        return { ...ok, recorded: this.currencies.size > size };
      }
      case "share":
        this.sharing = event.until;
        return ok;
      case "update":
        return this.update(event.account, event.settings);
      case "lock": {
        const before = this.lockedThrough;
        if (event.reopen || event.through > before) this.lockedThrough = event.through;
        return { ...ok, recorded: this.lockedThrough !== before };
      }
      case "spend-key":
        this.entries.set(event.key, { post: null, ...booked([], undefined, "posted", new Map()) });
        return ok;
      case "end-hold":
        if (this.entries.get(event.key)?.state === "held") this.expire(event.key);
        return ok;
    }
  }

  /** The status that each entry of a list gets, or null if all are booked. It changes nothing. */
  refusalsOf(list: readonly Post[], hour: number): string[] | null {
    const trial = Object.assign(new Book(), {
      ...this,
      entries: new Map([...this.entries].map(([key, entry]) => [key, { ...entry }])),
      balances: new Map(this.balances),
    });
    for (const post of list) {
      const { status } = trial.post(post, hour);
      if (status !== "ok") return list.map((each) => (each === post ? status : "other_refused"));
    }
    return null;
  }

  /** Returns the keys of the holds that expire. */
  expireBefore(hour: number): string[] {
    const due = [...this.entries]
      .filter(([, { state, deadline }]) => state === "held" && (deadline ?? hour) < hour)
      .map(([key]) => key);
    for (const key of due) this.expire(key);
    return due;
  }

  private expire(key: string): void {
    const hold = this.entries.get(key)!;
    hold.state = "expired";
    this.commit(this.balancesAfter([], [], linesLeft(hold)));
  }

  private update(account: string, given: Settings): Outcome {
    const before = this.settings.get(account) ?? {};
    const changed = Object.fromEntries(
      Object.entries(given).filter(
        ([field, value]) => value !== (before[field as keyof Settings] ?? null),
      ),
    );
    // A freeze or limit that covers says so again with each new value.
    for (const field of branchFields)
      if (field in changed && covers(given, field)) changed[`${field} covers`] = true;
    this.settings.set(account, { ...before, ...given });
    return { ...ok, changed, recorded: Object.keys(changed).length > 0 };
  }

  private post(post: Post, hour: number): Outcome {
    if (post.refused !== undefined) return { status: post.refused };
    const { bound } = post;
    if (this.entries.has(post.key)) return { status: "key_reused" };
    const releases =
      post.action?.startsWith("release") ??
      (post.settles !== undefined && post.lines?.length === 0);
    if (post.date <= this.lockedThrough && !releases) return { status: "period_locked" };
    const plan = this.plan(post);
    if (typeof plan === "string") return { status: plan };
    const { target } = plan;
    const above = post.reverses === undefined ? [] : this.changesAbove(post, plan);
    if (above.some(({ left }) => left === null)) return { status: "exceeds_original" };
    const takesAll = post.reverses !== undefined && post.lines === undefined && !post.copied;
    if (!post.isOfLevel8 && takesAll && this.hasOldBounce(post.reverses!))
      return { status: "exceeds_original" };
    const sale = post.reverses === undefined ? undefined : saleOf(post, plan, above);
    const countsItems = sale !== undefined && (above.length > 0 || netsItems(post, target!));
    if (countsItems && exceedsItem(sale.order, sale.refund, sale.amount))
      return { status: "exceeds_original", byRule: "item" };
    const nets = above.length > 0 || countsItems;
    const released = post.settles === undefined ? [] : linesLeft(target!);
    const lines = this.workOut(post, plan.lines, released);
    const alone = this.workOut({ ...post, isOfLevel8: true }, plan.lines, released);
    const byRule = totalOf(lines) < totalOf(alone) ? "accounts below" : undefined;
    const passes = (name: string, setting: "limits" | "frozen"): boolean =>
      post.force?.account === name && post.force.past.includes(setting);
    const isFrozen = (name: string) => this.isFrozen(name) && !passes(name, "frozen");
    const moving = lines.filter(({ amount }) => amount > 0 || post.isOfLevel8);
    const frozen = releases ? undefined : moving.flatMap(namesOf).find(isFrozen);
    if (frozen !== undefined) {
      const isAbove = firms.some((name) => name !== frozen && this.freezes(name, frozen));
      return { status: "account_frozen", byRule: isAbove ? "freeze above" : undefined };
    }
    if (!post.copied && plan.lines.some((line) => this.raisesItsBranch(line)))
      return { status: "malformed" };
    if (post.guard?.stale) return { status: "version_changed" };
    const adjusts = isPart(post) && post.action !== "capture-part";
    const renewed = isPart(post) ? linesLeft({ ...target!, left: plan.left! }) : [];
    const after = post.hold
      ? this.balancesAfter([], lines, released)
      : this.balancesAfter(adjusts ? [] : lines, renewed, released);
    const limited = [...after].filter(([id]) => !passes(id.split(" ")[0]!, "limits"));
    if (limited.some(([id, balance]) => this.breaksLimit(id, balance)))
      return { status: "beyond_limit" };
    const move = this.moveOf(post, lines, released, after);
    if (this.sharing === "in force" && this.breaksSums(move, sharedBranches, sharedLimitsOf))
      return { status: "beyond_limit", bySum: true };
    if (this.breaksSums(move, firms, (_, settings) => nameLimitsOf(settings)))
      return { status: "beyond_limit", byRule: "limit above" };
    const branch = (changed?: Balances) => this.branch(bound!.name, bound!.currency, changed);
    const verdict = bound && judge(bound, releases ? [] : lines, branch(), branch(after));
    if (verdict?.fault) return { status: "expectation_failed", verdict };

    this.commit(after);
    if (target !== undefined) {
      target.state = plan.state!;
      target.left = plan.left ?? target.left;
    }
    if (nets) target!.isNetted = true;
    for (const { entry, left } of above) {
      const isWhole = entry.lines.every(({ amount }, at) => amount === left![at]);
      const state = !left!.some(Boolean) ? "reversed" : isWhole ? "posted" : "partly_reversed";
      Object.assign(entry, { left, state, isNetted: true });
    }
    if (sale !== undefined) {
      sale.order.named = namedAfter(sale.order, sale.refund, sale.amount);
      if (countsItems) sale.order.left = byItems(sale.order);
    }
    const deadline = post.hold?.hours === undefined ? undefined : hour + post.hold.hours;
    const state = post.hold ? "held" : adjusts ? "adjusted" : "posted";
    // Only a release gets here with a locked day. No life locks today.
    const isMoved = post.date <= this.lockedThrough && !post.copied;
    const date = isMoved ? dayAfter(this.lockedThrough) : post.date;
    this.entries.set(post.key, {
      post: { ...post, date },
      nets,
      ...booked(lines, deadline, state, after),
    });
    return { ...ok, moved: [linesText(lines)], date, lines, verdict, nets, byRule };
  }

  /** Whether a bounce below the entry has given nothing back, and can still be reversed. */
  private hasOldBounce(key: string, isBounce = false): boolean {
    return [...this.entries].some(
      ([own, { post, nets, left }]) =>
        post?.reverses === key &&
        !nets &&
        ((isBounce && left.some(Boolean)) || this.hasOldBounce(own, !isBounce)),
    );
  }

  /** From level 9, a bounce gives back to the original, and its reversal takes again. `left` is null if that is too much. */
  private changesAbove(post: Post, { target, lines }: Plan) {
    const changes: Change[] = [];
    let passesOn =
      !post.isOfLevel8 && Boolean(!post.copied || post.nets || target!.nets || target!.isNetted);
    for (let below = target!; passesOn && below.post!.reverses !== undefined;) {
      const entry = this.entries.get(below.post!.reverses)!;
      const givesBack = changes.length % 2 === 0;
      const moved = lines.map((line) =>
        givesBack
          ? { ...line, amount: -line.amount }
          : { ...line, debit: line.credit, credit: line.debit },
      );
      const taken = [
        ...entry.lines.map((line, at) => ({ ...line, amount: line.amount - entry.left[at]! })),
        ...moved,
      ];
      const sums = entry.lines
        .filter((line, at) => entry.lines.findIndex((one) => isSamePair(one, line)) === at)
        .map((line) => ({
          ...line,
          amount: taken.reduce((sum, one) => sum + (isSamePair(one, line) ? one.amount : 0), 0),
        }));
      changes.push({ entry, left: leftAfter(entry.lines, sums) });
      passesOn = below.nets === true;
      below = entry;
    }
    return changes;
  }

  /** What is left of each line, but of a bounce no more than its reversal could take again from the entries above. */
  reversible(entry: Entry): number[] {
    let left = hasItems(entry) ? byItems(entry) : entry.left;
    const targetOf = ({ post }: Entry) => this.entries.get(post!.reverses!);
    for (let below = entry; below.nets;) {
      const refund = targetOf(below)!;
      const above = targetOf(refund);
      if (above === undefined) break;
      const most = hasItems(above) ? [mostFor(above, refund.post!)] : above.left;
      const open = linesLeft({ ...above, lines: above.lines.slice(0, most.length), left: most });
      left = left.map((amount, at) => {
        const same = open.filter((line) => isSamePair(line, entry.lines[at]!));
        const allowed = Math.min(amount, totalOf(same));
        open.push({ ...entry.lines[at]!, amount: -allowed });
        return allowed;
      });
      if (!refund.nets) break;
      below = above;
    }
    return left;
  }

  private raisesItsBranch(line: AskedLine): boolean {
    if (line.branch === undefined || line.statesSide) return false;
    const own = sideOf(limitedBy(line));
    return (this.branch(line.branch, line.currency).side ?? own) !== own;
  }

  private isFrozen(name: string): boolean {
    const { frozen, frozenBelow } = this.settings.get(name) ?? {};
    const branch = name.startsWith(`${walletBranch}:`) ? this.settings.get(walletBranch) : {};
    const isBelow = firms.some((firm) => this.freezes(firm, name));
    return Boolean(frozen || frozenBelow || branch?.frozenBelow || isBelow);
  }

  private freezes(firm: string, name: string): boolean {
    return isUnder(name, firm) && covers(this.settings.get(firm) ?? {}, "frozen");
  }

  /** Each line sees the balances after the release of the hold, and after the lines before it. */
  private workOut(post: Post, asked: readonly AskedLine[], released: readonly Line[]): Line[] {
    const lines: Line[] = [];
    let rest = 0;
    for (const line of asked) {
      const { debit, credit, currency, amount: stated, floor, branch, asks } = line;
      let amount = stated;
      if (!post.copied) {
        const wanted = asks === "all" ? Number.POSITIVE_INFINITY : asks === "rest" ? rest : stated;
        amount = wanted;
        if (floor !== undefined) {
          const soFar = post.hold
            ? this.balancesAfter([], lines, released)
            : this.balancesAfter(lines, [], released);
          const account = limitedBy(line);
          const id = `${account} ${currency}`;
          const balance = soFar.get(id) ?? this.balances.get(id) ?? none;
          const own = new Branch(account, currency, new Map([[id, balance]]));
          const isAlone = branch === undefined && post.isOfLevel8;
          const above = (figures: Branch, least: number): number =>
            Math.max(0, figures.lowest(sideOf(account)) - least);
          amount = Math.min(
            wanted,
            above(isAlone ? own : this.branch(branch ?? account, currency, soFar), floor),
            above(own, branch === undefined ? floor : Math.min(0, floor)),
          );
        }
        rest = wanted - amount;
      }
      lines.push({ debit, credit, amount, currency });
    }
    return lines;
  }

  private plan(post: Post): Plan | string {
    const link = post.settles ?? post.reverses;
    if (link === undefined) return { lines: post.lines! };
    const target = this.entries.get(link);
    if (target === undefined) return "entry_not_found";
    if (post.reverses !== undefined) return planReversal(post, target);
    if (!target.post?.hold) return "not_a_hold";
    if (target.state !== "held") return "hold_ended";
    if (isPart(post)) return planPart(post, target);
    const lines = post.action === "release" ? [] : (post.lines ?? linesLeft(target));
    return { lines, target, state: lines.length > 0 ? "settled" : "released" };
  }

  private balancesAfter(posted: readonly Line[], held: readonly Line[], released: readonly Line[]) {
    const after = new Map<string, Balance>();
    const of = (name: string, currency: Currency): Balance => {
      const id = `${name} ${currency}`;
      if (!after.has(id)) after.set(id, { ...(this.balances.get(id) ?? none) });
      return after.get(id)!;
    };
    const hold = ({ debit, credit, amount, currency }: Line, sign: number): void => {
      of(debit, currency).debitsHeld += sign * amount;
      of(credit, currency).creditsHeld += sign * amount;
    };
    for (const line of released) hold(line, -1);
    for (const line of held) hold(line, 1);
    for (const { debit, credit, amount, currency } of posted) {
      of(debit, currency).posted -= amount;
      of(debit, currency).debits += amount;
      of(credit, currency).posted += amount;
    }
    return after;
  }

  /** Only wallets and firms have limits. A move back towards a limit never breaks it. */
  private breaksLimit(id: string, after: Balance): boolean {
    const name = id.split(" ")[0]!;
    const { min, max } = this.settings.get(name) ?? {};
    const before = this.balances.get(id) ?? none;
    const lowest = ({ posted, debitsHeld }: Balance) => posted - debitsHeld;
    const highest = ({ posted, creditsHeld }: Balance) => posted + creditsHeld;
    return (
      lowest(after) <
        Math.min(lowest(before), Number(min ?? minByRule(name) ?? Number.NEGATIVE_INFINITY)) ||
      highest(after) > Math.max(highest(before), Number(max ?? Number.POSITIVE_INFINITY))
    );
  }

  private moveOf(
    post: Post,
    lines: readonly Line[],
    held: readonly Line[],
    changed: Balances,
  ): Move {
    const { balances: before } = this;
    const released = new Map([...before, ...this.balancesAfter([], [], held)]);
    const after = new Map([...before, ...changed]);
    return { post, lines, held, before, released, after };
  }

  private breaksSums(
    move: Move,
    names: readonly string[],
    limitsOf: typeof sharedLimitsOf,
  ): boolean {
    return names.some((name) =>
      [...this.currencies].some((currency) =>
        breaksSum(move, name, currency, limitsOf(name, this.settings.get(name))),
      ),
    );
  }

  private commit(after: Balances): void {
    for (const [id, balance] of after) this.balances.set(id, balance);
  }

  /** What a liability, with the accounts below it, can pay without an overdraft. */
  available(name: string, currency: Currency): number {
    return this.branch(name, currency).lowest("credit");
  }

  branch(name: string, currency: Currency, changed: Balances = new Map()): Branch {
    return new Branch(name, currency, new Map([...this.balances, ...changed]));
  }

  addBalances(book: string, facts: Facts): void {
    for (const [id, { posted, debits, debitsHeld, creditsHeld }] of this.balances) {
      const byDebit = isAsset(id.split(" ")[0]!);
      const held = byDebit ? creditsHeld : debitsHeld;
      if (posted !== 0) facts.set(`${book}: posted to ${id}`, `${byDebit ? -posted : posted}`);
      if (debits !== 0) facts.set(`${book}: debits of ${id}`, `${debits}`);
      if (held !== 0) facts.set(`${book}: held of ${id}`, `${held}`);
    }
  }

  addRecords(book: string, facts: Facts): void {
    facts.set(`${book}: currencies`, [...this.currencies].sort().join());
    facts.set(`${book}: locked through`, this.lockedThrough);
    for (const name of wallets)
      facts.set(`${book}: settings of ${name}`, settingsFact(name, this.settings.get(name) ?? {}));
    for (const name of describedGroups)
      facts.set(`${book}: description of ${name}`, descriptionFact(this.settings.get(name)));
    for (const name of firms) {
      const settings = this.settings.get(name) ?? {};
      const exact = branchFields.filter((field) => settings[field] && !covers(settings, field));
      facts.set(`${book}: settings of ${name}`, `${settingsFact(name, settings)}, exact ${exact}`);
    }
    for (const [key, entry] of this.entries) {
      const { date = "", by = "", texts } = entry.post ?? {};
      facts.set(`${book}: entry ${key}`, entryFact({ ...entry, date, by, texts }));
    }
  }
}

function booked(
  lines: readonly Line[],
  deadline: number | undefined,
  state: string,
  balances: Entry["balances"],
) {
  return { lines, deadline, state, balances, left: lines.map(({ amount }) => amount) };
}

const linesLeft = ({ lines, left }: Entry): Line[] =>
  lines.map((line, at) => ({ ...line, amount: left[at]! }));

const namesOf = ({ debit, credit }: Line): string[] => [debit, credit];

/** Whether a refund of this order with items counts by item. */
const netsItems = (post: Post, order: Entry): boolean =>
  !post.isOfLevel8 && Boolean(!post.copied || post.nets || order.isNetted);

/** What a reversal without lines would take of each line. */
export const leftFor = (post: Post, target: Entry): number[] =>
  hasItems(target) && netsItems(post, target) ? byItems(target) : target.left;

/** The order with items that a reversal changes, the refund through which it does, and what it takes from the order. */
function saleOf(post: Post, { target, lines }: Plan, above: readonly Change[]) {
  const chain = [target!, ...above.map(({ entry }) => entry)];
  const order = chain.at(-1)!;
  if (!hasItems(order)) return undefined;
  const amount = totalOf(lines) * (above.length % 2 === 0 ? 1 : -1);
  return { order, refund: chain.at(-2)?.post ?? post, amount };
}

const isSamePair = (a: Line, b: Line): boolean =>
  a.debit === b.debit && a.credit === b.credit && a.currency === b.currency;

/** What is left of each open line after these lines, or null if they take more than it has. */
function leftAfter(open: readonly Line[], lines: readonly Line[]): number[] | null {
  const left = open.map(({ amount }) => amount);
  for (const line of lines) {
    let wanted = line.amount;
    for (const [at, other] of open.entries()) {
      const taken = isSamePair(line, other) ? Math.min(wanted, left[at]!) : 0;
      left[at]! -= taken;
      wanted -= taken;
    }
    if (wanted > 0) return null;
  }
  return left;
}

function planPart(post: Post, target: Entry): Plan | string {
  const lines = post.lines!;
  const left = post.action === "increase" ? [...target.left] : leftAfter(linesLeft(target), lines);
  if (left === null) return "exceeds_hold";
  for (const line of post.action === "increase" ? lines : [])
    left[target.lines.findIndex((held) => isSamePair(line, held))]! += line.amount;
  return { lines, target, left, state: "held" };
}

function planReversal(post: Post, target: Entry): Plan | string {
  if (target.post?.hold || target.lines.length === 0) return "not_posted";
  if (target.state === "reversed") return "already_reversed";
  const open = linesLeft({ ...target, left: leftFor(post, target) }).map((line) => ({
    ...line,
    debit: line.credit,
    credit: line.debit,
  }));
  const lines = post.lines ?? open.filter(({ amount }) => amount > 0);
  const left = leftAfter(open, lines);
  if (left === null) return "exceeds_original";
  return { lines, target, left, state: left.some(Boolean) ? "partly_reversed" : "reversed" };
}
