/**
 * What can happen to a ledger, as plain data. The model (model.ts) predicts each call, and an application
 * (../world/application.ts) sends it. Amounts are whole units, and time is whole hours since the life began.
 */
import type { Account, Transfer } from "../../reference/records.ts";

export const startMs = Date.UTC(2031, 2, 10);
export const hourMs = 3_600_000;
export const dayAt = (hour: number): string =>
  new Date(startMs + hour * hourMs).toISOString().slice(0, 10);

export const dayBefore = (day: string): string => dayAt(hourOf(Date.parse(day)) - 24);
export const dayAfter = (day: string): string => dayAt(hourOf(Date.parse(day)) + 24);

/**
 * A hold of so many hours lasts half an hour longer. The real time that a life takes is far less, so it never decides
 * whether a hold has expired, and the hour of a deadline is the same in every run.
 */
export const secondsOf = (hours: number): number => hours * 3600 + 1800;
export const hourOf = (ms: number): number => Math.floor((ms - startMs) / hourMs);

export const decimals = { EUR: 2, USD: 2, GBP: 2, JPY: 0 } as const;
export type Currency = keyof typeof decimals;
export const accountRules = {
  bank: { type: "asset" },
  sales: { type: "income" },
  "wallets:*": { type: "liability", min: "0" },
  // The chart has `inherit`, so these two have the limits of `minByRule` only if every tool keeps that.
  "wallets:bob": { type: "liability" },
  "cards:*": { type: "liability", min: "0" },
  "cards:cy": { type: "liability", min: null },
  "firms:*": { type: "liability" },
  "guests:*:credit": { type: "liability" },
  "guests:*:unpaid": { type: "asset" },
  "sales:*": { type: "income" },
  "sellers:*:*": { type: "liability" },
} as const;
/** Groups without a type of their own, whose accounts are on both sides. */
export const guests = ["guests:ines", "guests:tom"] as const;
export const isAsset = (name: string): boolean => name === "bank" || name.endsWith(":unpaid");
/** Any guest, and the name above them. */
export const isMixed = (name: string): boolean => /^guests(:[^:]+)?$/.test(name);
export const isUnder = (account: string, name: string): boolean =>
  `${account}:`.startsWith(`${name}:`);
export type Side = "debit" | "credit";
/** The side that raises a name that is not mixed. */
export const sideOf = (name: string): Side => (isAsset(name) ? "debit" : "credit");
export const opposite = (side: Side): Side => (side === "debit" ? "credit" : "debit");
/** A wallet that has a limit only if its settings give it one. */
export const card = "cards:cy";
export const wallets = ["wallets:ada", "wallets:bob", card] as const;
export const minByRule = (name: string): string | null =>
  name.startsWith("wallets:") ? "0" : null;
/** The name above the other wallets. It has no rule of its own. */
export const walletBranch = "wallets";
/** Branches without a rule of their own. Each has the accounts `cards` and `transfers`, which may be overdrawn. */
export const sellers = ["sellers:sam", "sellers:sue"] as const;
/** Accounts without limits in the chart. The first two have others below them, and get freezes and limits from `update`. */
export const firmAccounts = [
  "firms:acme",
  "firms:acme:east",
  "firms:acme:east:card",
  "firms:acme:west",
] as const;
export const firms = firmAccounts.slice(0, 2);
/** Names without an account of their own, which get titles and tags from level 9. The last has no account below it. */
export const describedGroups = [walletBranch, ...sellers, "guests:ines", "sellers:new"] as const;
export const plainLedger = 1;

export const sharedRules = {
  wallets: { side: "credit", min: "20" },
  "sellers:*": { side: "credit", min: "-20" },
  cards: { side: "credit", max: "300" },
} as const;
/** The branches that those patterns match. */
export const sharedBranches = [walletBranch, ...sellers, "cards"] as const;
/** How far a book's `define` of them has come. */
export type Sharing = "counting" | "in force";

/** Credits count as positive. */
export interface Balance {
  posted: number;
  /** The sum of its posted debits. */
  debits: number;
  debitsHeld: number;
  creditsHeld: number;
}

export interface Line {
  readonly debit: string;
  readonly credit: string;
  readonly amount: number;
  readonly currency: Currency;
}

/** A line as it is sent. At its `floor`, the available balance of `limitedBy` stops. */
export interface AskedLine extends Line {
  readonly floor?: number;
  /** The floor is that of this branch above one of the accounts. */
  readonly branch?: string;
  /** It states the side of the branch, which is that of its account. */
  readonly statesSide?: boolean;
  /** In place of the amount. */
  readonly asks?: "rest" | "all";
  readonly memo?: string;
}

/** The account that a line with a floor lowers. */
export const limitedBy = ({ debit, credit, branch = debit }: AskedLine): string =>
  isUnder(debit, branch) ? debit : credit;

/** What an entry expects a name to have afterwards, with the accounts below it. */
export interface Bound {
  readonly name: string;
  readonly currency: Currency;
  readonly min?: number;
  readonly max?: number;
  readonly side?: Side | undefined;
  /** In a tool's copy: the side on which the original was judged. */
  readonly hadSide?: Side;
}

export interface Verdict {
  readonly side: Side;
  /** "backwards" if the entry would pass only because the name counts on the side of its first account. */
  readonly fault: "min" | "max" | "backwards" | undefined;
  /** It states no side, and the name now has another than it had. */
  readonly isTurned: boolean;
}

export interface Post {
  readonly kind: "post";
  readonly book: string;
  readonly by: string;
  readonly key: string;
  /** The effective date, which the application states only if the entry is backdated. */
  readonly date: string;
  readonly backdated?: boolean;
  readonly lines?: readonly AskedLine[];
  /** A tool has made it book the amounts in its lines, whatever they ask for, and keep its date. */
  readonly copied?: boolean;
  /** It was sent at format level 8, where a freeze also refuses a line of zero, and a bounce gives nothing back. */
  readonly isOfLevel8?: boolean;
  /** It copies a bounce that has given its amount back, or a refund that has counted by item. */
  readonly nets?: boolean;
  readonly hold?: { readonly hours?: number };
  readonly settles?: string;
  readonly action?: "capture" | "release" | "capture-part" | "release-part" | "increase";
  readonly reverses?: string;
  readonly force?: { readonly account: string; readonly past: readonly ("limits" | "frozen")[] };
  readonly texts?: { memo?: string; tags?: Record<string, string>; data?: string };
  /** Expects the present version of this balance, or a wrong one. */
  readonly guard?: { account: string; currency: Currency; stale: boolean };
  readonly bound?: Bound;
  /** The same object in all entries that are booked all or none. They follow each other. */
  readonly list?: { readonly size: number };
  /** Why it was refused with its list. On its own, it might succeed. */
  readonly refused?: string;
}

export interface Settings {
  readonly title?: string | null;
  readonly tags?: Readonly<Record<string, string>>;
  readonly min?: string | null;
  readonly max?: string | null;
  readonly frozen?: boolean;
  readonly frozenBelow?: boolean;
  /** A branch's own shared minimum. */
  readonly sharedMin?: string | null;
  /** For a firm: whether the field covers its branch. A call does not send these, but says what it must come to mean. */
  readonly "frozen covers"?: true | null;
  readonly "min covers"?: true | null;
  readonly "max covers"?: true | null;
}

export const branchFields = ["frozen", "min", "max"] as const;
export const covers = (settings: Settings, field: (typeof branchFields)[number]): boolean =>
  Boolean(settings[field] && settings[`${field} covers`]);

export const isPart = ({ action }: Post): boolean => /-part$|^increase$/.test(action ?? "");
export const asksAmounts = ({ lines = [] }: Post): boolean =>
  lines.some(({ floor }) => floor !== undefined);

/** Groups neighbours that are entries of one list. Any other item is a group of its own. */
export function byList<Item>(items: readonly Item[], eventOf: (item: Item) => Event): Item[][] {
  const groups: Item[][] = [];
  let open: Post["list"];
  for (const item of items) {
    const event = eventOf(item);
    const list = event.kind === "post" ? event.list : undefined;
    if (list !== undefined && list === open) groups.at(-1)!.push(item);
    else groups.push([item]);
    open = list;
  }
  return groups;
}

/** What a tool must post for an entry: its date, its amounts and the side of its bound are those that it had got. */
export function asBooked(post: Post, { date, lines: booked, verdict, nets }: Outcome): Post {
  const lines = post.lines?.map((line, at) => ({ ...line, amount: booked![at]!.amount }));
  const bound = post.bound && { ...post.bound, hadSide: verdict!.side };
  const kept = { ...(lines && { lines }), ...(bound && { bound }), ...(nets && { nets }) };
  return { ...post, ...kept, date: date!, copied: true };
}

export type Transfers = { readonly kind: "transfers"; readonly chain: readonly Transfer[] };

export type BookCall =
  | Post
  | { kind: "define"; book: string; currencies: readonly Currency[] }
  | { kind: "share"; book: string; until: Sharing }
  | { kind: "update"; book: string; account: string; settings: Settings; exact?: boolean }
  | { kind: "lock"; book: string; through: string; reopen: boolean };

/** What an application sends. */
export type Call = BookCall | Transfers | { kind: "accounts"; accounts: readonly Account[] };

/** What only a tool does to a book. */
export type BookEffect =
  | { kind: "spend-key"; book: string; key: string }
  | { kind: "end-hold"; book: string; key: string };

export type Event =
  | Call
  | BookEffect
  | { kind: "wait"; hour: number }
  | { kind: "spend-ids"; ids: readonly bigint[] }
  | { kind: "free-ids" };

export interface Outcome {
  /** "ok", or why not. */
  readonly status: string;
  /** What it has moved, as text: one item for an entry, and one for each transfer. */
  readonly moved?: readonly string[];
  /** What an entry has booked, and on which day. */
  readonly date?: string;
  readonly lines?: readonly Line[];
  /** Of an entry's bound, unless something else has refused it before. */
  readonly verdict?: Verdict | undefined;
  /** It is a reversal that has changed more than its target, or has counted by item. */
  readonly nets?: boolean;
  /** The rule of level 9 that has refused it, or has lowered its amount. */
  readonly byRule?: "freeze above" | "limit above" | "accounts below" | "item" | undefined;
  /** A shared limit has refused it. */
  readonly bySum?: boolean;
  /** False if a book accepts the call without a new record. */
  readonly recorded?: boolean;
  /** The settings that differ from those before. */
  readonly changed?: Settings;
  /** The holds that have expired during a wait. */
  readonly expired?: { entries: { book: string; key: string }[]; transfers: bigint[] };
}

export const linesText = (lines: readonly Line[]): string =>
  lines.map((line) => `${line.amount} ${line.currency} ${line.debit}>${line.credit}`).join(", ");

/** What can be seen of a ledger: by subject, its value. A balance of zero has no fact. */
export type Facts = Map<string, string>;

export function entryFact(entry: {
  /** Only in the model: null if an undo has left nothing but the key. */
  post?: Post | null;
  lines: readonly Line[];
  state: string;
  /** Of an open hold: what it still holds of each line. */
  left: readonly number[];
  deadline: number | undefined;
  date: string;
  by: string;
  texts: Post["texts"];
}): string {
  if (entry.post === null) return "undone, no lines";
  if (entry.lines.length === 0) return `${entry.state}, no lines`;
  // An import turns an expiry into a release.
  const state = entry.state.replace(/^(expired|released)$/, "freed");
  const until = state === "held" ? ` ${entry.left} until hour ${entry.deadline ?? "never"}` : "";
  const { memo, tags, data } = entry.texts ?? {};
  const texts = JSON.stringify({ memo, tags, data });
  return `${state}${until}, ${entry.date}, by ${entry.by}: ${linesText(entry.lines)} ${texts}`;
}

/** As a ledger at this format level judges it. An undo judges it in the same way again. */
export function atLevel<Event extends { readonly kind: string }>(
  event: Event,
  level: number,
): Event {
  return event.kind === "post" ? { ...event, isOfLevel8: level < 9 } : event;
}

export const descriptionFact = ({ title, tags }: Settings = {}): string =>
  `title ${title ?? "none"}, tags ${JSON.stringify(Object.entries(tags ?? {}).sort())}`;

export function settingsFact(name: string, settings: Settings): string {
  const { title, min, max, frozen, frozenBelow } = settings;
  const freezes = `frozen ${frozen ?? false}, below ${frozenBelow ?? false}`;
  return `title ${title ?? "none"}, min ${min ?? minByRule(name) ?? "none"}, max ${max ?? "none"}, ${freezes}`;
}
