/**
 * One book by the rules of docs/books.md, in names and whole amounts. The reference model of books (test/reference)
 * judges bytes at known timestamps, which a tool may change; this one knows only what a user sees.
 *
 * Invariant: a refused call changes nothing.
 */
import {
  type BookCall,
  type BookEffect,
  type Currency,
  entryFact,
  type Facts,
  type Line,
  linesText,
  type Outcome,
  type Post,
  type Settings,
  settingsFact,
  wallets,
} from "./calls.ts";

export interface Entry {
  /** Null if a tool has only used up the key. */
  readonly post: Post | null;
  readonly lines: readonly Line[];
  /** The last hour of a hold. */
  readonly deadline: number | undefined;
  state: string;
  /** Of each line, what no reversal has taken back. */
  left: number[];
}

/** Credits count as positive. */
interface Balance {
  posted: number;
  debitsHeld: number;
  creditsHeld: number;
}

interface Plan {
  readonly lines: readonly Line[];
  readonly target?: Entry;
  readonly state?: string;
  readonly left?: number[];
}

const none: Balance = { posted: 0, debitsHeld: 0, creditsHeld: 0 };
const ok: Outcome = { status: "ok" };

export class Book {
  readonly currencies = new Set<Currency>();
  readonly entries = new Map<string, Entry>();
  readonly settings = new Map<string, Settings>();
  lockedThrough = "";
  private readonly balances = new Map<string, Balance>();

  apply(event: BookCall | BookEffect, hour: number): Outcome {
    switch (event.kind) {
      case "post":
        return this.post(event, hour);
      case "define": {
        const { size } = this.currencies;
        for (const currency of event.currencies) this.currencies.add(currency);
        return { ...ok, recorded: this.currencies.size > size };
      }
      case "update":
        return this.update(event.account, event.settings);
      case "lock": {
        const before = this.lockedThrough;
        if (event.reopen || event.through > before) this.lockedThrough = event.through;
        return { ...ok, recorded: this.lockedThrough !== before };
      }
      case "spend-key":
        this.entries.set(event.key, { post: null, ...booked([], undefined, "posted") });
        return ok;
      case "end-hold":
        if (this.entries.get(event.key)?.state === "held") this.expire(event.key);
        return ok;
    }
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
    this.commit(this.balancesAfter([], false, hold.lines));
  }

  private update(account: string, given: Settings): Outcome {
    const before = this.settings.get(account) ?? {};
    const changed = Object.fromEntries(
      Object.entries(given).filter(
        ([field, value]) => value !== (before[field as keyof Settings] ?? null),
      ),
    );
    this.settings.set(account, { ...before, ...given });
    return { ...ok, changed, recorded: Object.keys(changed).length > 0 };
  }

  private post(post: Post, hour: number): Outcome {
    if (this.entries.has(post.key)) return { status: "key_reused" };
    if (post.date <= this.lockedThrough) return { status: "period_locked" };
    const plan = this.plan(post);
    if (typeof plan === "string") return { status: plan };
    const { lines, target } = plan;
    const isFrozen = (name: string) => this.settings.get(name)?.frozen === true;
    if (lines.some(({ debit, credit }) => isFrozen(debit) || isFrozen(credit)))
      return { status: "account_frozen" };
    if (post.guard?.stale) return { status: "version_changed" };
    const released = post.settles === undefined ? [] : target!.lines;
    const after = this.balancesAfter(lines, post.hold !== undefined, released);
    if ([...after].some(([id, balance]) => this.breaksLimit(id, balance)))
      return { status: "beyond_limit" };

    this.commit(after);
    if (target !== undefined) {
      target.state = plan.state!;
      target.left = plan.left ?? target.left;
    }
    const deadline = post.hold?.hours === undefined ? undefined : hour + post.hold.hours;
    this.entries.set(post.key, { post, ...booked(lines, deadline, post.hold ? "held" : "posted") });
    return { ...ok, moved: [linesText(lines)] };
  }

  private plan(post: Post): Plan | string {
    const link = post.settles ?? post.reverses;
    if (link === undefined) return { lines: post.lines! };
    const target = this.entries.get(link);
    if (target === undefined) return "entry_not_found";
    if (post.reverses !== undefined) return planReversal(post, target);
    if (!target.post?.hold) return "not_a_hold";
    if (target.state !== "held") return "hold_ended";
    const lines = post.lines ?? target.lines;
    return { lines, target, state: lines.length > 0 ? "settled" : "released" };
  }

  private balancesAfter(lines: readonly Line[], holds: boolean, released: readonly Line[]) {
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
    for (const line of lines) {
      if (holds) hold(line, 1);
      else {
        of(line.debit, line.currency).posted -= line.amount;
        of(line.credit, line.currency).posted += line.amount;
      }
    }
    return after;
  }

  /** Only wallets have limits. A move back towards a limit never breaks it. */
  private breaksLimit(id: string, after: Balance): boolean {
    if (!id.startsWith("wallets:")) return false;
    const { min, max } = this.settings.get(id.split(" ")[0]!) ?? {};
    const before = this.balances.get(id) ?? none;
    const lowest = ({ posted, debitsHeld }: Balance) => posted - debitsHeld;
    const highest = ({ posted, creditsHeld }: Balance) => posted + creditsHeld;
    return (
      lowest(after) < Math.min(lowest(before), Number(min ?? 0)) ||
      highest(after) > Math.max(highest(before), Number(max ?? Number.POSITIVE_INFINITY))
    );
  }

  private commit(after: ReadonlyMap<string, Balance>): void {
    for (const [id, balance] of after) this.balances.set(id, balance);
  }

  /** What a wallet can pay without an overdraft. */
  available(wallet: string, currency: Currency): number {
    const { posted, debitsHeld } = this.balances.get(`${wallet} ${currency}`) ?? none;
    return posted - debitsHeld;
  }

  addBalances(book: string, facts: Facts): void {
    for (const [id, { posted, debitsHeld, creditsHeld }] of this.balances) {
      const isAsset = id.startsWith("bank ");
      const held = isAsset ? creditsHeld : debitsHeld;
      if (posted !== 0) facts.set(`${book}: posted to ${id}`, `${isAsset ? -posted : posted}`);
      if (held !== 0) facts.set(`${book}: held of ${id}`, `${held}`);
    }
  }

  addRecords(book: string, facts: Facts): void {
    facts.set(`${book}: currencies`, [...this.currencies].sort().join());
    facts.set(`${book}: locked through`, this.lockedThrough);
    for (const name of wallets)
      facts.set(`${book}: settings of ${name}`, settingsFact(this.settings.get(name) ?? {}));
    for (const [key, entry] of this.entries) {
      const { date = "", by = "", texts } = entry.post ?? {};
      facts.set(`${book}: entry ${key}`, entryFact({ ...entry, date, by, texts }));
    }
  }
}

function booked(lines: readonly Line[], deadline: number | undefined, state: string) {
  return { lines, deadline, state, left: lines.map(({ amount }) => amount) };
}

function planReversal(post: Post, target: Entry): Plan | string {
  if (target.post?.hold || target.lines.length === 0) return "not_posted";
  if (target.state === "reversed") return "already_reversed";
  const left = [...target.left];
  const open = target.lines.map((line, at) => ({
    ...line,
    debit: line.credit,
    credit: line.debit,
    amount: left[at]!,
  }));
  const lines = post.lines ?? open.filter(({ amount }) => amount > 0);
  for (const { debit, credit, currency, amount } of lines) {
    let wanted = amount;
    for (const [at, line] of open.entries()) {
      if (line.debit !== debit || line.credit !== credit || line.currency !== currency) continue;
      const taken = Math.min(wanted, left[at]!);
      left[at]! -= taken;
      wanted -= taken;
    }
    if (wanted > 0) return "exceeds_original";
  }
  return { lines, target, left, state: left.some(Boolean) ? "partly_reversed" : "reversed" };
}
