/** What the library must answer about one book at one moment. All sums are formed anew from the lines of its entries. */
import { type Book, type Booked, isUnder, knownAt, sum } from "./book.ts";
import type { Rule } from "./chart.ts";
import { type AccountKey, currencyOf, nameOf, second } from "./wire.ts";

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
  readonly type: Rule["type"];
  readonly debit: bigint;
  readonly credit: bigint;
}

export interface View {
  readonly currency: number;
  readonly moment: bigint;
  readonly from: number;
  readonly through: number;
}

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

function stateOf(isHold: boolean, followers: readonly Booked[]): string {
  const outcome = followers.at(-1)?.outcome ?? (isHold ? "held" : "posted");
  const tookNothing = followers.every(({ lines }) => lines.every(({ amount }) => amount === 0n));
  return outcome === "partly_reversed" && tookNothing ? "posted" : outcome;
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
      const side = (key: AccountKey, debit: bigint, credit: bigint) => ({
        of,
        name: nameOf(key),
        type: book.rule(nameOf(key))!.type,
        debit,
        credit,
      });
      for (const { debit, credit, amount } of of.lines) {
        if (currencyOf(debit) === view.currency)
          this.sides.push(side(debit, amount, 0n), side(credit, 0n, amount));
      }
    }
    this.posted = this.sides.filter(({ of }) => !of.entry.hold && of.day <= view.through);
  }

  private money(units: bigint, currency = this.view.currency): string {
    if (units < 0n) return `-${this.money(-units, currency)}`;
    const [code, decimals] = Object.entries(this.book.chart.currencies)[currency]!;
    const scale = 10n ** BigInt(decimals);
    return `${units / scale}${decimals > 0 ? "." : ""}${`${scale + (units % scale)}`.slice(1)} ${code}`;
  }

  balance(name: string, exact = false) {
    const { moment, through } = this.view;
    const counts = (side: Side) => (exact ? side.name === name : isUnder(side.name, name));
    const sides = this.sides.filter(counts);
    const sign = signOf(
      this.book.rule(name)?.type ??
        (sides.every(({ type }) => signOf(type) < 0n) ? "liability" : "asset"),
    );
    const format = new Intl.DateTimeFormat("sv-SE", { timeZone: this.book.chart.zone });
    const happened = ({ time }: Booked) =>
      time <= moment && format.format(Number(time / 1_000_000n)) <= dayText(through);
    // An expiry has no key, and cannot be dated back.
    const isDatedBack = (end: Booked): boolean =>
      end.time <= moment &&
      (end.entry.hold
        ? end.followers.some(isDatedBack)
        : end.entry.key !== "" && end.day <= through);
    const hasEnded = (end: Booked) => happened(end) || isDatedBack(end);
    const open = sides.filter(
      ({ of, type }) =>
        of.entry.hold && signOf(type) === sign && happened(of) && !of.followers.some(hasEnded),
    );
    const held = sum(open.map(({ debit, credit }) => (sign > 0n ? credit : debit)));
    const posted = sign * net(this.posted.filter(counts));
    const touches = sides.flatMap(({ of }) => [
      of,
      ...(of.entry.hold ? knownAt(moment, of.followers) : []),
    ]);
    const version = momentText(touches.sort((a, b) => b.row - a.row)[0]?.time ?? 0n);
    return {
      posted: this.money(posted),
      held: this.money(held),
      available: this.money(posted - held),
      version,
    };
  }

  statement(name: string) {
    let balance = 0n;
    return groups(
      this.posted.filter((side) => side.name === name),
      ({ of }) => of,
    ).flatMap((sides) => {
      const { of, type } = sides[0]!;
      const change = signOf(type) * net(sides);
      balance += change;
      const row = { key: of.entry.key, date: dayText(of.day), memo: of.entry.memo || undefined };
      return of.day < this.view.from
        ? []
        : { ...row, change: this.money(change), balance: this.money(balance) };
    });
  }

  report(kind: keyof typeof reportTypes, under = "", depth = 10) {
    const all = this.posted.filter(({ name }) => isUnder(name, under));
    const within = (sides: Side[]) => sides.filter(({ of }) => of.day >= this.view.from);
    const ofType = (type: Rule["type"]) => all.filter((side) => side.type === type);
    const accountOf = ({ name }: Side) => name.split(":").slice(0, depth).join(":");
    const row = (type: Rule["type"], sides: Side[]) => ({
      type,
      opening: this.money(signOf(type) * (net(sides) - net(within(sides)))),
      debits: this.money(sum(within(sides).map(({ debit }) => debit))),
      credits: this.money(sum(within(sides).map(({ credit }) => credit))),
      closing: this.money(signOf(type) * net(sides)),
    });
    const result = reportTypes.income.flatMap(ofType);
    return {
      rows: reportTypes[kind]
        .flatMap((type) =>
          groups(ofType(type), accountOf).map((sides) => ({
            account: accountOf(sides[0]!),
            ...row(type, sides),
          })),
        )
        .filter(({ opening, debits, credits }) =>
          [opening, debits, credits].some((money) => money !== this.money(0n)),
        )
        .sort((a, b) => +(a.account > b.account) - +(a.account < b.account)),
      totals: reportTypes[kind].map((type) => row(type, ofType(type))),
      netIncome: this.money(-net(kind === "balance-sheet" ? result : within(result))),
    };
  }

  entries(account: string | undefined, tags: object, onlyHeld: boolean) {
    const { moment, from, through } = this.view;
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
      .map(({ entry, day, time, lines, followers }) => ({
        key: entry.key,
        date: dayText(day),
        recorded: momentText(time),
        lines: lines.map(({ debit, credit, amount }) => ({
          debit: nameOf(debit),
          credit: nameOf(credit),
          amount: this.money(amount, currencyOf(debit)),
        })),
        state: stateOf(entry.hold, knownAt(moment, followers)),
        followers: knownAt(moment, followers).flatMap((follower) => follower.entry.key || []),
      }))
      .filter(({ state }) => !onlyHeld || state === "held");
  }

  /** As they are now. */
  names(under: string | undefined, tags: object) {
    return [...this.book.settings]
      .map(([name, versions]) => ({ name, ...versions.at(-1)! }))
      .filter(
        ({ name, settings }) => isUnder(name, under ?? "") && hasAll(settings.tags ?? {}, tags),
      )
      .sort((a, b) => a.row - b.row)
      .map(({ name }) => ({ name, type: this.book.rule(name)!.type }));
  }
}
