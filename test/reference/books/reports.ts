/** What the library must answer about one book at one moment. All sums are formed anew from the lines of its entries. */
import {
  type Book,
  type Booked,
  heldBy,
  isUnder,
  knownAt,
  postedBy,
  type Resolved,
  sum,
} from "./book.ts";
import type { Rule } from "./chart.ts";
import { allowedAbove, itemsLeft } from "./items.ts";
import { outcomeOfRest } from "./refunds.ts";
import { deadlineOf } from "./rules.ts";
import {
  type AccountKey,
  currencyOf,
  type Line,
  lineMemosOf,
  nameOf,
  onlyAdjusts,
  second,
} from "./wire.ts";

export const dayText = (day: number): string =>
  new Date(Date.UTC(1500, 0, day)).toISOString().slice(0, 10);
export const momentText = (time: bigint): string =>
  new Date(Number(time / second) * 1000)
    .toISOString()
    .replace("000Z", `${`${time % second}`.padStart(9, "0")}Z`);

const reportTypes = {
  "trial-balance": ["asset", "liability", "equity", "income", "expense"],
  "balance-sheet": ["asset", "liability", "equity"],
  income: ["income", "expense"],
} as const;

/** Half of a line. */
interface Side {
  readonly of: Booked;
  readonly name: string;
  readonly other: string;
  readonly type: Rule["type"];
  readonly debit: bigint;
  readonly credit: bigint;
}

export interface View {
  readonly currency: number;
  readonly moment: bigint;
  readonly from: number;
  readonly through: number;
  /** Balances also tell what holds may still add. */
  readonly incoming?: boolean;
  /** Entries with any of these tags post nothing, nor do their reversals. */
  readonly without?: Record<string, string> | undefined;
}

/** Which part of a book a report shows, and how it divides its rows. */
export interface Slice {
  readonly match?: string;
  readonly accountTags?: Record<string, string> | undefined;
  readonly tags?: Record<string, string> | undefined;
  readonly by?: { tag: string } | { accountTag: string } | undefined;
}

const fits = (name: string, pattern: string): boolean =>
  pattern.split(":").every((part, at) => {
    const own = name.split(":")[at];
    return own !== undefined && (part === "*" || part === own);
  });

/** Its own, and those of the entries that it follows. */
function tagsOfEntry({ entry, target }: Booked): Record<string, string> {
  const own = entry.tags.map((tag) => [tag.split("\0", 1)[0], tag.slice(tag.indexOf("\0") + 1)]);
  return { ...(target && tagsOfEntry(target)), ...Object.fromEntries(own) };
}

const compare = (a: string, b: string): number => +(a > b) - +(a < b);

const signOf = (type: Rule["type"]): bigint => (type === "asset" || type === "expense" ? 1n : -1n);
const net = (sides: readonly Side[]): bigint =>
  sum(sides.map(({ debit, credit }) => debit - credit));
const hasAll = (tags: object, wanted: object): boolean =>
  Object.entries(wanted).every(
    ([name, value]) => new Map(Object.entries(tags)).get(name) === value,
  );

function groups(sides: readonly Side[], keyOf: (side: Side) => unknown): Side[][] {
  const byKey = new Map<unknown, Side[]>(sides.map((side) => [keyOf(side), []]));
  for (const side of sides) byKey.get(keyOf(side))!.push(side);
  return [...byKey.values()];
}

function stateOf(booked: Booked, followers: readonly Booked[], moment: bigint): string {
  const { entry } = booked;
  const ofHold = deadlineOf(booked) <= moment ? "expired" : "held";
  const first = entry.hold ? ofHold : onlyAdjusts(entry) ? "adjusted" : "posted";
  const rest = booked.rests.findLast(({ since }) => since <= moment);
  if (rest) return outcomeOfRest(rest) === "none" ? "posted" : outcomeOfRest(rest);
  const outcome = followers.at(-1)?.outcome ?? first;
  const tookNothing = followers.every(({ lines }) => lines.every(({ amount }) => amount === 0n));
  return outcome === "partly_reversed" && tookNothing ? "posted" : outcome;
}

function amountBetween(lines: readonly Line[], { debit, credit }: Line): bigint {
  return sum(
    lines.map((line) => (line.debit === debit && line.credit === credit ? line.amount : 0n)),
  );
}

export class Reports {
  /** By date, then as recorded. */
  private readonly known: Booked[];
  private readonly sides: Side[] = [];
  private readonly posted: Side[];

  constructor(
    private readonly book: Book,
    private readonly view: View,
  ) {
    this.known = knownAt(view.moment, book.entries.values()).sort((a, b) => a.day - b.day);
    for (const of of this.known) {
      const side = (key: AccountKey, other: AccountKey, debit: bigint, credit: bigint) => ({
        of,
        name: nameOf(key),
        other: nameOf(other),
        type: book.rule(nameOf(key))!.type,
        debit,
        credit,
      });
      for (const { debit, credit, amount } of of.lines) {
        if (currencyOf(debit) === view.currency)
          this.sides.push(side(debit, credit, amount, 0n), side(credit, debit, 0n, amount));
      }
    }
    const without = Object.entries(view.without ?? {}).map((pair) => pair.join("\0"));
    const leftOut = new Set(
      this.known.filter(({ entry }) => entry.tags.some((tag) => without.includes(tag))),
    );
    for (const { entry, followers } of leftOut)
      if (!entry.hold) for (const reversal of followers) leftOut.add(reversal);
    this.posted = this.sides
      .filter(({ of }) => postedBy(of).length > 0 && of.day <= view.through)
      .filter(({ of }) => !leftOut.has(of));
  }

  private money(units: bigint, currency = this.view.currency): string {
    if (units < 0n) return `-${this.money(-units, currency)}`;
    const [code, decimals] = Object.entries(this.book.chart.currencies)[currency]!;
    const scale = 10n ** BigInt(decimals);
    return `${units / scale}${decimals > 0 ? "." : ""}${`${scale + (units % scale)}`.slice(1)} ${code}`;
  }

  /**
   * What a hold reserved between the accounts of a line at the end of the view's last day, less what was captured or
   * released later with a date up to that day.
   */
  private reserved(
    hold: Booked,
    pair: Line,
    happened: (event: { time: bigint }) => boolean,
  ): bigint {
    const { moment, through } = this.view;
    if (!happened(hold) || hold.followers.some(happened)) return 0n;
    if (happened({ time: deadlineOf(hold) })) return 0n;
    const then = amountBetween(heldBy(hold, hold.parts.filter(happened)), pair);
    let amount = then;
    for (let link: Booked | undefined = hold; link?.entry.hold; link = link.followers[0]) {
      for (const later of knownAt(moment, [...link.parts, ...link.followers])) {
        const { entry, day, lines, outcome } = later;
        // An expiry cannot be dated back.
        if (happened(later) || day > through || outcome === "expired") continue;
        const own = amountBetween(lines, pair);
        if (entry.action === "increase") amount += own;
        else if (outcome === "adjusted") amount = own < amount ? amount - own : 0n;
        else if (!entry.hold) return 0n;
        else if (own < amount) amount = own;
      }
    }
    if (amount > then) return then;
    return amount;
  }

  /** One of the stated side, or its own, or else that of the first account that was opened below it. */
  private typeOfName(name: string, stated?: "debit" | "credit"): Rule["type"] | undefined {
    if (stated) return stated === "debit" ? "asset" : "liability";
    const used = new Set(this.sides.map((side) => side.name));
    const first = [...this.book.accounts.keys()]
      .filter((key) => currencyOf(key) === this.view.currency)
      .map(nameOf)
      .find((account) => used.has(account) && isUnder(account, name));
    return (this.book.rule(name) ?? (first === undefined ? first : this.book.rule(first)))?.type;
  }

  balance(name: string, exact = false, stated?: "debit" | "credit") {
    const { moment, through, incoming } = this.view;
    const counts = (side: Side) => (exact ? side.name === name : isUnder(side.name, name));
    const sides = this.sides.filter(counts);
    const type = this.typeOfName(name, stated);
    const sign = signOf(type ?? "asset");
    const format = new Intl.DateTimeFormat("sv-SE", { timeZone: this.book.chart.zone });
    const happened = ({ time, since = time }: { time: bigint; since?: bigint }) =>
      since <= moment && format.format(Number(time / 1_000_000n)) <= dayText(through);
    const holds = [...new Set(sides.map(({ of }) => of))].filter(({ entry }) => entry.hold);
    const ours = new Set(
      sides.flatMap((side) =>
        stated || signOf(side.type) === sign ? `${this.view.currency} ${side.name}` : [],
      ),
    );
    const reservedOn = (side: "debit" | "credit") =>
      sum(
        holds.flatMap((hold) =>
          [...new Map(hold.lines.map((line) => [`${line.debit}\n${line.credit}`, line])).values()]
            .filter((pair) => ours.has(pair[side]))
            .map((pair) => this.reserved(hold, pair, happened)),
        ),
      );
    const held = reservedOn(sign > 0n ? "credit" : "debit");
    const posted = sign * net(this.posted.filter(counts));
    const touches = sides.flatMap(({ of }) => [
      of,
      ...(of.entry.hold ? knownAt(moment, [...of.parts, ...of.followers]) : []),
    ]);
    const version = momentText(touches.sort((a, b) => b.row - a.row)[0]?.time ?? 0n);
    return {
      posted: this.money(posted),
      held: this.money(held),
      available: this.money(posted - held),
      ...((incoming || stated) && {
        incoming: this.money(reservedOn(sign > 0n ? "debit" : "credit")),
      }),
      version,
      ...(type && { side: sign > 0n ? "debit" : "credit" }),
    };
  }

  generalLedger(under = "") {
    return groups(
      this.posted.filter(({ name, of }) => isUnder(name, under) && of.day >= this.view.from),
      ({ of }) => of,
    ).map((sides) => ({
      key: sides[0]!.of.entry.key,
      postings: sides.map(({ name, other, type, debit, credit }) => ({
        account: name,
        counterAccount: other,
        type,
        amount: this.money(debit + credit),
        ...(debit !== credit && { side: debit > credit ? "debit" : "credit" }),
      })),
    }));
  }

  statement(name: string, exact = false, stated?: "debit" | "credit") {
    const counts = (other: string) => (exact ? other === name : isUnder(other, name));
    const sign = signOf(this.typeOfName(name, stated) ?? "asset");
    let balance = 0n;
    return groups(
      this.posted.filter((side) => counts(side.name)),
      ({ of }) => of,
    ).flatMap((sides) => {
      const { of } = sides[0]!;
      const change = sign * net(sides);
      balance += change;
      const row = {
        key: of.entry.key,
        date: dayText(of.day),
        memo: of.entry.memo || undefined,
        counterAccounts: [...new Set(sides.flatMap(({ other }) => (counts(other) ? [] : other)))],
      };
      return of.day < this.view.from
        ? []
        : { ...row, change: this.money(change), balance: this.money(balance) };
    });
  }

  /** Its own at the view's moment, and those of the names above it. */
  tagsOfAccount(name: string): Record<string, string> {
    const above = name.includes(":") && this.tagsOfAccount(name.slice(0, name.lastIndexOf(":")));
    const own = knownAt(this.view.moment, this.book.settings.get(name)).at(-1);
    return { ...above, ...own?.settings.tags };
  }

  report(kind: keyof typeof reportTypes, under = "", depth = 10, slice: Slice = {}) {
    const { match, accountTags, tags, by } = slice;
    const all = this.posted
      .filter(({ name }) => isUnder(name, under) && (match === undefined || fits(name, match)))
      .filter(({ name }) => !accountTags || hasAll(this.tagsOfAccount(name), accountTags))
      .filter(({ of }) => !tags || hasAll(tagsOfEntry(of), tags));
    const dimensionOf = ({ of, name }: Side): string | null =>
      (by && ("tag" in by ? tagsOfEntry(of)[by.tag] : this.tagsOfAccount(name)[by.accountTag])) ??
      null;
    const divided = (sides: Side[]) =>
      groups(sides, dimensionOf).sort((a, b) => {
        const [first, second] = [dimensionOf(a[0]!), dimensionOf(b[0]!)];
        return first === null ? 1 : second === null ? -1 : compare(first, second);
      });
    const within = (sides: Side[]) => sides.filter(({ of }) => of.day >= this.view.from);
    const ofType = (type: Rule["type"]) => all.filter((side) => side.type === type);
    const accountOf = ({ name }: Side) => name.split(":").slice(0, depth).join(":");
    const row = (type: Rule["type"], sides: Side[]) => ({
      type,
      opening: this.money(signOf(type) * (net(sides) - net(within(sides)))),
      debits: this.money(sum(within(sides).map(({ debit }) => debit))),
      credits: this.money(sum(within(sides).map(({ credit }) => credit))),
      closing: this.money(signOf(type) * net(sides)),
      amount: this.money(signOf(type) * net(kind === "income" ? within(sides) : sides)),
    });
    const result = reportTypes.income.flatMap(ofType);
    return {
      rows: reportTypes[kind]
        .flatMap((type) =>
          groups(ofType(type), accountOf)
            .flatMap(divided)
            .map((sides) => ({
              account: accountOf(sides[0]!),
              ...row(type, sides),
              ...(by && { dimension: dimensionOf(sides[0]!) }),
            })),
        )
        .filter(({ opening, debits, credits }) =>
          [opening, debits, credits].some((money) => money !== this.money(0n)),
        )
        .sort((a, b) => compare(a.account, b.account)),
      totals: reportTypes[kind].map((type) => row(type, ofType(type))),
      netIncome: this.money(-net(kind === "balance-sheet" ? result : within(result))),
    };
  }

  entries(account: string | undefined, tags: object, onlyHeld: boolean) {
    const { from, through } = this.view;
    return this.known
      .filter(
        ({ day, entry }) =>
          day >= from &&
          day <= through &&
          hasAll(Object.fromEntries(entry.tags.map((tag) => tag.split("\0"))), tags),
      )
      .filter(
        ({ lines }) =>
          !account ||
          lines.some(
            ({ debit, credit }) =>
              isUnder(nameOf(debit), account) || isUnder(nameOf(credit), account),
          ),
      )
      .map((booked) => this.entry(booked))
      .filter(({ state }) => !onlyHeld || state === "held");
  }

  private entry(booked: Booked) {
    const { entry, day, time, lines } = booked;
    const parts = knownAt(this.view.moment, booked.parts);
    const followers = knownAt(this.view.moment, booked.followers);
    const state = stateOf(booked, followers, this.view.moment);
    const memos = lineMemosOf(entry);
    const shown = ({ debit, credit, amount }: Line, at: number) => ({
      debit: nameOf(debit),
      credit: nameOf(credit),
      amount: this.money(amount, currencyOf(debit)),
      memo: memos[at] || undefined,
    });
    const rest = booked.rests.findLast(({ since }) => since <= this.view.moment);
    const byRest = rest?.left.map((amount, at) => ({
      ...lines[at]!,
      amount,
      isUnknown: rest.unknown[at],
    }));
    const left = (changes: readonly Resolved[]) =>
      allowedAbove(booked, byRest ?? itemsLeft(booked, changes), this.view.moment).map(
        (line, at) => ({
          ...shown(line, at),
          ...(line.isUnknown && { memo: undefined }),
        }),
      );
    return {
      key: entry.key,
      date: dayText(day),
      recorded: momentText(time),
      lines: lines.map(shown),
      state,
      followers: [...parts, ...followers].flatMap((follower) => follower.entry.key || []),
      remaining: state === "held" ? left(parts) : undefined,
      reversible: ["posted", "partly_reversed"].includes(state) ? left(followers) : undefined,
      action: entry.action || undefined,
      force:
        entry.forces.length === 0
          ? undefined
          : entry.forces.map(({ name, past }) => ({
              account: name,
              past: ["limits", "frozen"].filter((_, bit) => past & (1 << bit)),
            })),
    };
  }

  /** As they are now. */
  names(under: string | undefined, tags: object) {
    return [...this.book.settings]
      .map(([name, versions]) => ({ name, ...versions.at(-1)! }))
      .filter(
        ({ name, settings }) => isUnder(name, under ?? "") && hasAll(settings.tags ?? {}, tags),
      )
      .filter(({ name }) => this.book.rule(name) !== undefined)
      .sort((a, b) => a.row - b.row)
      .map(({ name }) => ({ name, type: this.book.rule(name)!.type }));
  }
}
