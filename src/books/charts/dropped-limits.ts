/**
 * Finds the patterns whose names lack a limit that a wider pattern has, and words the warnings about them.
 *
 * Invariant: a pattern that says `null` is listed, but gets no warning.
 */
import { isObject, type LimitPart, limitIn } from "../../protocol/books/chart.ts";
import { laterCurrencies, limitFields, statedIn } from "../../protocol/books/inheritance.ts";
import { fixedPrefixOf, type Rules } from "../../protocol/books/rules.ts";
import { namesSource, pagesOf } from "../reads/lists.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { ChartPart, Unlimited } from "../types.ts";
import { type Notice, warn, warnOnce } from "../warnings.ts";

/** The names that a dry run shows for one pattern. */
const namesShownMax = 100;

/** About one pattern. */
export interface Warning {
  readonly code: Notice["code"];
  readonly text: string;
  /** False if the book's chart had dropped these limits already. */
  readonly isNew: boolean;
}

/** The currencies in which `wide` has a limit, and `narrow` none. */
function lacking(narrow: LimitPart | undefined, wide: LimitPart | undefined, rules: Rules) {
  if (!wide || typeof narrow === "string") return [];
  const codes = isObject(wide) ? Object.keys(wide) : rules.currencies;
  return codes.filter((code) => code !== laterCurrencies && limitIn(narrow, code) === null);
}

function unlimitedIn(rules: Rules): Unlimited[] {
  const found: Unlimited[] = [];
  for (const [pattern, rule] of Object.entries(rules.inForce)) {
    for (const wider of rules.overriddenBy(pattern)) {
      if (wider.rule.type !== rule.type) continue;
      for (const field of limitFields) {
        if (lacking(rule[field], wider.rule[field], rules).length > 0)
          found.push({ pattern, field, wider: wider.text });
      }
    }
  }
  return found;
}

export class DroppedLimits {
  private readonly all: readonly Unlimited[];
  /** Those that the chart before did not have. */
  readonly added: Unlimited[];

  constructor(
    before: Rules | undefined,
    private readonly rules: Rules,
  ) {
    const old = new Set(before && unlimitedIn(before).map((each) => JSON.stringify(each)));
    this.all = unlimitedIn(rules);
    this.added = this.all.filter((each) => !old.has(JSON.stringify(each)));
  }

  /** Adds the names in use that each pattern applies to, unless they have that limit themselves. */
  async addNames(channel: ReadChannel): Promise<void> {
    const { rules } = this;
    for (const unlimited of this.added) {
      const { pattern, field, wider } = unlimited;
      const source = namesSource(fixedPrefixOf(pattern), [], (name, own) => {
        if (rules.of(name) !== rules.inForce[pattern]) return null;
        return lacking(own[field], rules.inForce[wider]![field], rules).length > 0 ? name : null;
      });
      const list = pagesOf(channel, async () => source);
      unlimited.names = (await list.page({ limit: namesShownMax })).items;
    }
  }

  /** They also cover the older patterns that the part names, so that a book from before the warning gets it too. */
  warnings({ accounts = {} }: ChartPart): Warning[] {
    const { rules } = this;
    const given = new Map(Object.entries(accounts).map(([text, rule]) => [text.normalize(), rule]));
    const added = new Set(this.added);
    const byPattern = new Map<string, Unlimited[]>();
    for (const each of this.all) {
      const { pattern, field, wider } = each;
      if (!added.has(each) && !given.has(pattern)) continue;
      // Only a chart with `inherit` keeps a `null`.
      const limits = [given.get(pattern)?.[field], rules.chart.accounts[pattern]![field]];
      const isMeant = (code: string) => limits.some((limit) => statedIn(limit, code) === null);
      const codes = lacking(rules.inForce[pattern]![field], rules.inForce[wider]![field], rules);
      if (!codes.every(isMeant)) byPattern.set(pattern, [...(byPattern.get(pattern) ?? []), each]);
    }
    return [...byPattern].map(([pattern, dropped]) => ({
      code: "PACIOLI_LIMIT_DROPPED",
      text: this.textOf(pattern, dropped),
      isNew: dropped.some((each) => added.has(each)),
    }));
  }

  private textOf(pattern: string, dropped: readonly Unlimited[]): string {
    const { rules } = this;
    const limits = dropped.map(({ field, wider }) => `the ${field} of ${wider}`).join(" or ");
    const widerOnes = rules.widerThan(pattern).map(({ text }) => text);
    const canInherit =
      !rules.chart.inherit && dropped.every(({ wider }) => widerOnes.includes(wider));
    const advice = `${canInherit ? 'give the chart "inherit": true, or ' : ""}give it its own limit or null`;
    const names = [...new Set(dropped.flatMap((each) => each.names ?? []))];
    const examples = names.length === 0 ? "" : ` In use: ${names.join(", ")}.`;
    return `${pattern} does not get ${limits}; ${advice}.${examples}`;
  }
}

/** A program that defines its chart again and again gets each warning once. */
export function warnOfLimits(book: string, { code, text, isNew }: Warning): void {
  (isNew ? warn : warnOnce)({ code, text: `book ${book}: ${text}` });
}
