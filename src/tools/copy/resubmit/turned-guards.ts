/**
 * Below format level 7, the ledger takes no side for a guard, and counts a branch on the side of its first account. If that
 * is not the side that the guard had (../guard-sides.ts), it would be judged backwards. So the command stops before it.
 * So it does if a shared pattern with the other side has come into force since.
 */
import { Channel } from "../../../books/channel.ts";
import { findEntry } from "../../../books/entries.ts";
import { isUnder, keyOf } from "../../../books/input.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import { levelOfSides } from "../../../core/format-level.ts";
import { sideOf } from "../../../protocol/books/account-types.ts";
import type { SharedRules } from "../../../protocol/books/shared.ts";
import type { Line, Side } from "../../../protocol/books/values.ts";
import { GuardSides, type HadSide, hadSideOf } from "../guard-sides.ts";
import type { Step } from "../import/book-steps.ts";
import { currencyOf } from "../opening-holds.ts";

const turnText = ({ account, side }: HadSide, now: Side): string =>
  `the expectation on ${account} counted ${side}s as positive, and would now count ${now}s`;

/** Returns the reason to stop, or null. @param shared - Of the step's book, after the steps before it. */
export async function turnedBySum(
  send: SendRequest,
  step: Step,
  shared: SharedRules | undefined,
): Promise<string | null> {
  if (step.type !== "entry" || shared === undefined) return null;
  for (const guard of step.entry.expect ?? []) {
    const [had, side] = [hadSideOf(guard, step), shared.sideOf(guard.account)];
    if (had === undefined || side === null || side === had.side) continue;
    if (await findEntry(new Channel(send, step.book, ""), keyOf("the key", step.key))) return null;
    return `${turnText(had, side)}, as its shared limit does; add the "side" that it means to the expectation`;
  }
  return null;
}

export class TurnedGuards {
  /** The branches that have their old side, which they then keep. As book, space, JSON. */
  private readonly settled = new Set<string>();
  /** Of the current entry, and of those before it in its list. */
  private lines: readonly Line[] = [];

  /** @param flush - Writes the steps so far, but for an incomplete list. */
  constructor(
    private readonly send: SendRequest,
    private readonly flush: () => Promise<void>,
  ) {}

  /** Call it for each step in order. Returns the reason to stop, or null. */
  async faultOf(step: Step): Promise<string | null> {
    if (step.type !== "entry") return null;
    this.lines = step.list?.position ? [...this.lines, ...step.lines] : step.lines;
    for (const guard of step.entry.expect ?? []) {
      const had = hadSideOf(guard, step);
      const id = `${step.book} ${JSON.stringify(had)}`;
      if (had === undefined || this.settled.has(id)) continue;
      await this.flush();
      const channel = new Channel(this.send, step.book, "");
      // The ledger has a better reason to refuse the entry.
      if (!(await channel.findChart())?.rules.currencies.includes(had.currency)) return null;
      const open = await new GuardSides(channel).ofGuard(guard);
      if (open === had.side) this.settled.add(id);
      const side = open ?? this.firstUsed(channel, had) ?? had.side;
      if (side === had.side || (await findEntry(channel, keyOf("the key", step.key)))) continue;
      return `${turnText(had, side)}; raise the ledger to format level ${levelOfSides.number}, or remove the expectation from the line`;
    }
    return null;
  }

  /** The side of the first account that the lines would open in the branch. */
  private firstUsed({ chart }: Channel, { account, currency }: HadSide): Side | undefined {
    const first = this.lines
      .flatMap((line) => (currencyOf(line) === currency ? [line.debit, line.credit] : []))
      .find((name) => isUnder(name, account));
    const rule = first === undefined ? null : chart!.rules.of(first);
    return rule === null ? undefined : sideOf(rule.type);
  }
}
