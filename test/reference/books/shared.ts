/**
 * Which branches have a sum, and how far the count is (docs/protocol/books.md §10). The model keeps no amounts here. A sum in
 * force is simply all accounts of its branch, so a count that joins an account twice, or never, cannot agree with it.
 */
import type { Book } from "./book.ts";
import { boundOf, type Chart, type SharedLimit, type SharedRule } from "./chart.ts";
import { type AccountKey, currencyOf, nameOf } from "./wire.ts";

/** The rules that match this name, the most exact first. */
export function sharedRulesOf({ shared = {} }: Chart, name: string): SharedRule[] {
  const parts = name.split(":");
  const stars = (pattern: string[]) => pattern.map((part) => +(part === "*")).join("");
  return Object.keys(shared)
    .map((pattern) => pattern.split(":"))
    .filter(({ length }) => length === parts.length)
    .filter((pattern) => pattern.every((part, at) => part === "*" || part === parts[at]))
    .sort((a, b) => (stars(a) < stars(b) ? -1 : 1))
    .map((pattern) => shared[pattern.join(":")]!);
}

/** Whether debits raise the name's sum. Undefined unless it has one in force. */
export function sumGrowsByDebit(chart: Chart, name: string): boolean | undefined {
  const rule = sharedRulesOf(chart, name).find(({ counting }) => !counting);
  return rule && rule.side === "debit";
}

/** The declared sums at and above these accounts, in force or not. Those of each account begin with the narrowest. */
export function sumsAbove({ chart }: Book, accounts: readonly AccountKey[]): AccountKey[] {
  if (chart.shared === undefined) return [];
  const branches = accounts.flatMap((key) =>
    key.split(":").map((_, cut, parts) => parts.slice(0, parts.length - cut).join(":")),
  ) as AccountKey[];
  return [...new Set(branches)].filter((key) => sharedRulesOf(chart, nameOf(key)).length > 0);
}

/** Null if the sum has no such limit. */
export function sharedBound(book: Book, key: AccountKey, bound: "min" | "max"): bigint | null {
  const code = Object.keys(book.chart.currencies)[currencyOf(key)]!;
  const stated = (limit: SharedLimit) =>
    typeof limit === "object" && limit ? limit[Object.hasOwn(limit, code) ? code : "*"] : limit;
  const ofChart = sharedRulesOf(book.chart, nameOf(key))
    .map((rule) => stated(rule[bound]))
    .find((amount) => amount !== undefined);
  const own = stated(book.settingsOf(nameOf(key)).shared?.[bound]);
  return boundOf(book.chart, currencyOf(key), bound, own, ofChart);
}

export const countingIn = ({ shared = {} }: Chart): string[] =>
  Object.keys(shared).filter((pattern) => shared[pattern]!.counting);

/** The counts for one set of patterns. */
export class Count {
  isComplete = false;
  private currency = 0;
  /** The accounts that are left, oldest first. */
  private left: AccountKey[];

  /** The book is as the first count finds it. */
  constructor(private readonly book: Book) {
    const [first, ...others] = countingIn(book.chart).map((pattern) => pattern.split(":"));
    const differs = (part: string, at: number) =>
      part === "*" || others.some((other) => other[at] !== part);
    const spelt = first!.slice(0, [...first!, "*"].findIndex(differs));
    const { row } = book.charts.at(-1)!;
    this.left = [...book.accounts]
      .filter(([key]) => spelt.every((part, at) => nameOf(key).split(":")[at] === part))
      .flatMap(([key, account]) => (account.row < row ? key : []));
  }

  /** Returns the accounts that it has visited. */
  run(number: number): AccountKey[] {
    const visited: AccountKey[] = [];
    for (let rest = number; rest > 0 && !this.isComplete;) {
      const next = this.left.filter((key) => currencyOf(key) === this.currency).slice(0, rest);
      this.left = this.left.filter((key) => !next.includes(key));
      visited.push(...next);
      rest -= next.length;
      if (rest === 0) break;
      rest -= 16;
      this.currency += 1;
      this.isComplete = this.currency === this.book.ledgers.length;
    }
    return visited;
  }
}

/** Whether `next` drops or turns a pattern, takes one out of force, or puts one in force that is not counted. */
export function sharedConflicts({ chart, count }: Book, { shared: next = {} }: Chart): boolean {
  const [before, after] = [new Map(Object.entries(chart.shared ?? {})), Object.entries(next)];
  if ([...before.keys()].some((pattern) => !Object.hasOwn(next, pattern))) return true;
  return after.some(([pattern, { side, counting }]) => {
    const old = before.get(pattern);
    if (old === undefined) return !counting;
    return side !== old.side || (counting ? !old.counting : old.counting && !count?.isComplete);
  });
}

/** The stored JSON of a change that lacks the field. */
export function adding(json: string, field: string, value: object): string {
  const comma = Object.keys(JSON.parse(json)).length > 0 ? "," : "";
  return `${json.slice(0, json.lastIndexOf("}")).trimEnd()}${comma}"${field}":${JSON.stringify(value)}}`;
}

/** What a reader without the field's flag gets. A chart keeps the notes in its first `zone`. */
export function hiding(json: string, field: string): string {
  const { [field]: hidden, ...others } = JSON.parse(json);
  if (hidden === undefined) return json;
  const notes = /^\{("zone":\[.+?\],)"\w+":/.exec(json)?.[1] ?? "";
  return `{${notes}${JSON.stringify(others).slice(1)}`;
}
