/**
 * A request has one poster, so posters that take turns would cost a durable write for each entry. This gathers the steps
 * of each poster, as far as their order cannot decide a result.
 *
 * Invariants:
 * - No step passes a chart, a lock, a change of `frozenBelow`, or a step of another book.
 * - An entry stays behind the one that it settles or reverses, and behind that one's earlier reversals and parts.
 * - The steps of an account keep their order if it has a limit, or if one of them has settings or an expectation for it.
 * - A file of one poster keeps its order, and the order depends only on the file, so a second run gets the same.
 */
import type { Limits } from "../../protocol/books/chart.ts";
import { Rules } from "../../protocol/books/rules.ts";
import { type Step, sizeOf } from "./book-steps.ts";
import { isHoldPart } from "./hold-parts.ts";

/** Steps and lines that are in memory together. */
const windowSizeMax = 40_000;

interface Waiting {
  readonly step: Step;
  readonly position: number;
  /** The steps that wait for this one, and the number of those that it waits for. */
  readonly next: Waiting[];
  blockers: number;
}

const hasLimit = (limits: Limits | null): boolean => Boolean(limits?.min || limits?.max);

/** What one book has at the start of a window. */
class BookOrder {
  rules: Rules | null = null;
  private readonly ownLimits = new Set<string>();
  private readonly frozenBranches = new Set<string>();
  /** The accounts of each open hold, which the entries that settle it move too. */
  private readonly holds = new Map<string, string[]>();

  /** Whether the step freezes or thaws a branch. Call it once for each step, in order. */
  changesBranch(step: Step): boolean {
    if (step.type !== "settings") return false;
    const wasFrozen = this.frozenBranches.delete(step.account);
    if (step.settings.frozenBelow) this.frozenBranches.add(step.account);
    return wasFrozen !== this.frozenBranches.has(step.account);
  }

  /** Returns the steps of a window in their new order. */
  arrange(steps: readonly Step[]): Step[] {
    const watched = new Set(steps.flatMap(watchedBy));
    const isOrdered = (name: string): boolean =>
      watched.has(name) || this.ownLimits.has(name) || hasLimit(this.rules?.of(name) ?? null);
    const last = new Map<string, Waiting>();
    const all = steps.map((step, position) => {
      const waiting: Waiting = { step, position, next: [], blockers: 0 };
      // No name has a `*`.
      const keys = keysOf(step).map((key) => `*${key}`);
      for (const subject of new Set([...keys, ...this.accountsOf(step).filter(isOrdered)])) {
        if (last.get(subject)?.next.push(waiting)) waiting.blockers += 1;
        last.set(subject, waiting);
      }
      return waiting;
    });
    return byPoster(all);
  }

  /** Also notes the step's effect. */
  private accountsOf(step: Step): string[] {
    if (step.type === "settings") {
      if (hasLimit(step.settings)) this.ownLimits.add(step.account);
      else this.ownLimits.delete(step.account);
    }
    if (step.type !== "entry") return watchedBy(step);
    const { hold, settles = "" } = step.entry;
    const own = step.lines.flatMap(({ debit, credit }) => [debit, credit]);
    const released = this.holds.get(settles) ?? [];
    if (!isHoldPart(step.entry)) this.holds.delete(settles);
    if (hold !== undefined) this.holds.set(step.key, own);
    return [...own, ...released, ...watchedBy(step)];
  }
}

function watchedBy(step: Step): string[] {
  if (step.type === "settings") return [step.account];
  return step.type === "entry" ? (step.entry.expect ?? []).map(({ account }) => account) : [];
}

function keysOf(step: Step): string[] {
  if (step.type !== "entry") return [];
  const link = step.entry.settles ?? step.entry.reverses;
  return link === undefined ? [step.key] : [step.key, link];
}

/** Takes the poster of the oldest waiting step, and all of its steps that wait for no other poster. */
function byPoster(all: readonly Waiting[]): Step[] {
  const ready = new Map<string, Waiting[]>();
  const makeReady = (waiting: Waiting): void => {
    const { by } = waiting.step;
    if (!ready.has(by)) ready.set(by, []);
    ready.get(by)!.push(waiting);
  };
  for (const waiting of all) if (waiting.blockers === 0) makeReady(waiting);
  const taken = new Set<Waiting>();
  for (const oldest of all) {
    if (taken.has(oldest)) continue;
    // It grows during the loop.
    const run = ready.get(oldest.step.by)!;
    for (const { next } of run) {
      for (const waiting of next) {
        waiting.blockers -= 1;
        if (waiting.blockers === 0) makeReady(waiting);
      }
    }
    ready.delete(oldest.step.by);
    for (const waiting of run.sort((a, b) => a.position - b.position)) taken.add(waiting);
  }
  return Array.from(taken, ({ step }) => step);
}

export async function* inPosterOrder(steps: AsyncIterable<Step>): AsyncGenerator<Step> {
  let book = "";
  let order = new BookOrder();
  const window: Step[] = [];
  let size = 0;
  for await (const step of steps) {
    const isBarrier = step.type === "chart" || step.type === "lock" || order.changesBranch(step);
    if (isBarrier || step.book !== book || size >= windowSizeMax) {
      yield* order.arrange(window.splice(0));
      size = 0;
    }
    if (step.book !== book) [book, order] = [step.book, new BookOrder()];
    if (step.type === "chart") order.rules = new Rules(step.chart);
    // Settings may also change a limit, which the order must note.
    if (isBarrier) yield* order.arrange([step]);
    else window.push(step);
    size += sizeOf(step);
  }
  yield* order.arrange(window);
}
