/**
 * `pacioli restore --without`. It must stop for `--accept` unless the named calls are all that changes, and the operator
 * must be able to post what it drops from its output.
 */
import { existsSync } from "node:fs";
import type { Life } from "../life.ts";
import { dayBefore, type Line, linesText, type Post, type Transfers } from "../model/calls.ts";
import type { Model } from "../model/model.ts";
import type { BookItem } from "../model/resubmitted.ts";
import { entryName, undone } from "../model/undone.ts";
import { Caller, coveredPayout, newcomer, payroll, windfall } from "../workload.ts";
import { linesOf, type Printed } from "../world/commands.ts";
import { backUp, backUpCalls } from "./backup.ts";
import { resubmitBooks } from "./resubmit.ts";
import type { Step } from "./step.ts";
import { judgeKeyClaim, judgeList } from "./undo-claims.ts";
import { writeMistakes } from "./undo-lists.ts";

export const undoStep: Step = { name: "undo", weight: 20, run: (life) => undo(life, []) };

/** An undo of an entry that full requests follow. It is rare, because it makes every later check slow. */
export const payrollStep: Step = {
  name: "payroll",
  weight: 1,
  isPossible: ({ model }) => model.books.size > 0,
  async run(life) {
    if (life.backup === null) await backUp(life);
    await undo(life, [await payroll(life)]);
  },
};

/** @param known - Mistakes besides those that it draws. */
async function undo(life: Life, known: readonly Post[]): Promise<void> {
  const { folder, mistakes } = await makeMistakes(life, known);
  if (mistakes.length === 0) return;
  const files = life.newFiles();
  const restore = ["restore", `--from=${folder}`, ...files];
  const { options, named } = await writeMistakes(life, mistakes, restore);
  const args = [...restore, ...options];
  await life.cluster.stop();

  const old = life.model;
  const replayed = old.history.slice(life.backup!.marks[0]!.events);
  life.reach(
    "an undo replays a count",
    replayed.some(({ event }) => event.kind === "share"),
  );
  const expected = undone(old, named);
  const acceptsAll = life.random.chance(0.5);
  const first = await life.attempt([...args, ...(acceptsAll ? ["--accept=all"] : [])]);
  const hasOthers = judgeList(life, expected, first);
  const stops = first.status !== 0;
  life.checkEqual(stops, hasOthers && !acceptsAll, "an undo stops if more than its list changes");
  life.reach("an undo needs --accept", stops);
  life.reach("an undo changes nothing else", !hasOthers);
  let last = first;
  if (stops) {
    life.check(!files.some(existsSync), "an undo that stops has restored nothing");
    const accept = /--accept=\w+/.exec(first.text)?.[0];
    life.check(accept !== undefined, "an undo that stops says how to go on");
    if (life.random.chance(0.2)) {
      await life.attempt([...args, accept!], { atLine: /^the whole list/ });
      life.check(!files.some(existsSync), "an undo makes no file before its list");
      life.reach("an undo is interrupted");
    }
    last = await life.command([...args, accept!]);
  }
  await life.adopt(await life.start(files), expected.model);
  life.reach(
    "an undo turns the side of a guarded branch",
    life.model.history.some(({ outcome }) => outcome.verdict?.isTurned),
  );
  await judgeKeyClaim(life, mistakes, first);
  if (expected.dropped.length > 0) await postAgain(life, old, expected.dropped, last);
}

/** Makes calls that a backup covers, and draws some of them. Later calls mostly depend on those that bring money. */
async function makeMistakes(life: Life, known: readonly Post[]) {
  const mistakes = new Set<Post | Transfers>(known);
  if (life.backup === null) await backUp(life);
  const hasBooks = life.model.books.size > 0;
  const given = hasBooks && life.random.chance(0.85) && (await windfall(life));
  if (given) mistakes.add(given);
  const part = hasBooks && life.random.chance(0.5) && (await takeInTwoSteps(life));
  if (part) mistakes.add(part);
  const sale = hasBooks && life.random.chance(0.5) && (await coveredPayout(life));
  if (sale) mistakes.add(sale);
  const opener = hasBooks && life.random.chance(0.7) && (await newcomer(new Caller(life)));
  if (opener) mistakes.add(opener);
  const { folder, marks } = await backUpCalls(life);
  const booked = life.model.history
    .slice(marks[0]!.events)
    .flatMap(({ event, outcome }) =>
      (event.kind === "post" || event.kind === "transfers") && outcome.status === "ok" ? event : [],
    )
    .slice(-30);
  const paysIn = (call: Post | Transfers): boolean =>
    call.kind === "post"
      ? call.lines?.[0]?.debit === "bank"
      : call.chain[0]!.debit_account_id === 1n;
  const isOpenHold = (call: Post | Transfers): boolean =>
    call.kind === "post" &&
    life.model.books.get(call.book)!.entries.get(call.key)!.state === "held";
  const follows = (call: Post | Transfers): boolean =>
    call.kind === "post"
      ? Boolean(call.settles ?? call.reverses)
      : call.chain[0]!.pending_id !== 0n;
  const isInList = (call: Post | Transfers): boolean => call.kind === "post" && Boolean(call.list);
  const drawn = [life.pick(booked)];
  for (const suits of [paysIn, isOpenHold, follows, isInList])
    if (life.random.chance(0.5)) drawn.push(life.pick(booked.filter(suits)));
  for (const call of drawn) if (call !== undefined) mistakes.add(call);
  const post = life.pick([...mistakes].filter((call) => call.kind === "post"));
  if (post !== undefined && life.random.chance(0.3)) {
    // The mistake is noticed only after its day was locked.
    await life.wait(24);
    await life.perform([{ kind: "lock", book: post.book, through: post.date, reopen: false }]);
    await backUp(life);
  }
  return { folder, mistakes: [...mistakes] };
}

/** Captures or reverses a part of a new entry, and then the rest. Returns the first step, if it is booked. */
async function takeInTwoSteps(life: Life): Promise<Post | null> {
  const caller = new Caller(life);
  const line = { debit: "bank", credit: "sales", amount: 10, currency: caller.currency };
  const holds = life.random.chance(0.5);
  const { key } = await caller.post({ lines: [line], ...(holds && { hold: {} }) });
  const part = await caller.post(
    holds
      ? { settles: key, action: "capture-part", lines: [{ ...line, amount: 4 }] }
      : { reverses: key, lines: [{ ...line, debit: "sales", credit: "bank", amount: 4 }] },
  );
  await caller.post(holds ? { settles: key } : { reverses: key });
  return caller.book.entries.has(part.key) ? part : null;
}

/** The operator lifts the lock, freezes and maximums that would refuse these lines, and pays in what they spend. */
async function makeWay(caller: Caller, date: string, lines: readonly Line[]): Promise<void> {
  const { book } = caller;
  if (date <= book.lockedThrough) await caller.lock(dayBefore(date), true);
  for (const name of new Set(lines.flatMap(({ debit, credit }) => [debit, credit]))) {
    const { max, frozen } = book.settings.get(name) ?? {};
    if (max || frozen) await caller.update({ max: null, frozen: false }, name);
  }
  const paidIn = lines
    .filter(({ debit }) => debit.includes(":"))
    .map(({ debit, amount, currency }) => {
      const overdraft = Math.max(0, -book.available(debit, currency));
      return { debit: "bank", credit: debit, amount: amount + overdraft, currency };
    });
  if (paidIn.length > 0) await caller.post({ lines: paidIn });
}

/** The operator resubmits the file that the undo has written. */
async function postAgain(life: Life, old: Model, dropped: readonly Post[], { text }: Printed) {
  const path = /entries that now fail are in '(.*?)'/.exec(text)?.[1];
  life.check(path !== undefined, "an undo writes the entries that it drops");
  const newKeys = new Map<string, string>();
  for (const line of linesOf(path!)) {
    const { book, key, replaces } = JSON.parse(line);
    if (replaces !== undefined) newKeys.set(entryName({ book, key: replaces }), key);
  }
  const items: BookItem[] = [];
  for (const { guard: _, settles, reverses, ...post } of dropped) {
    const { book } = post;
    const renamed = (key: string): string => newKeys.get(entryName({ book, key })) ?? key;
    const key = renamed(post.key);
    const links = {
      ...(settles && { settles: renamed(settles) }),
      ...(reverses && { reverses: renamed(reverses) }),
    };
    const { lines, state } = old.books.get(book)!.entries.get(post.key)!;
    items.push({ event: { ...post, key, ...links }, moved: [linesText(lines)] });
    if (state === "expired") items.push({ event: { kind: "end-hold", book, key } });
    if (life.random.chance(0.9))
      await makeWay(new Caller(life, undefined, { book }), post.date, lines);
  }
  await resubmitBooks(life, path!, items);
  const isBooked = ({ event }: BookItem): boolean =>
    event.kind === "post" && life.model.books.get(event.book)!.entries.has(event.key);
  life.reach("a dropped entry is posted again", items.some(isBooked));
  const again = items.filter(isBooked).map(({ event }) => event as Post);
  const follows = ({ settles, reverses }: Post) =>
    again.some(({ key }) => key === (settles ?? reverses));
  life.reach("a dropped entry is posted again with its follower", again.some(follows));
  life.reach(
    "a dropped list is posted again",
    again.some(({ list }) => list),
  );
  life.reach(
    "a dropped hold had expired",
    items.some(({ event }) => event.kind === "end-hold"),
  );
}
