/**
 * A restore to before a mistake, and `pacioli resubmit` of the later calls without it. The command must succeed exactly
 * if the model books every line as it was (../model/resubmitted.ts). The operator deletes the other lines, and repeats it.
 */
import { writeFileSync } from "node:fs";
import type { Life } from "../life.ts";
import { type BookCall, byList } from "../model/calls.ts";
import { Model } from "../model/model.ts";
import {
  type BookItem,
  bookItems,
  type PlainItem,
  plainItems,
  resubmit,
  withoutEndedDeadlines,
} from "../model/resubmitted.ts";
import { kinds, openerMemo, ruleChanges } from "../workload.ts";
import { countIn, linesOf, type Printed } from "../world/commands.ts";
import { goBack } from "./restore.ts";
import type { Step } from "./step.ts";

export const resubmitStep: Step = {
  name: "resubmit",
  weight: 10,
  async run(life) {
    const fragile = kinds.filter(({ name }) => /^(list|newcomer)/.test(name));
    const favoured = [...ruleChanges, ...fragile];
    const { later, transfersPath, booksPath } = await goBack(life, false, favoured);
    for (const { event } of later) if (event.kind === "accounts") await life.perform([event]);
    const [plain, records] = [plainItems(later), bookItems(later)];
    if (plain.length > 0) await resubmitTransfers(life, transfersPath, plain);
    if (records.length > 0) await resubmitBooks(life, booksPath, records, drawMistake);
  },
};

/** Runs the command on these lines. An interrupted run is repeated, as its message says. */
async function submit(life: Life, path: string, lines: readonly string[]): Promise<Printed> {
  writeFileSync(path, `${lines.join("\n")}\n`);
  const args = ["resubmit", ...life.cluster.options, path];
  const interruption = life.random.chance(0.3)
    ? { atRequest: life.random.range(2, 12) }
    : undefined;
  const printed = await life.attempt(args, interruption);
  life.reach("a resubmit is interrupted", printed.interrupted);
  return printed.interrupted ? { ...(await life.attempt(args)), interrupted: true } : printed;
}

async function resubmitTransfers(life: Life, path: string, all: PlainItem[]): Promise<void> {
  const [head, ...rows] = linesOf(path);
  const cell = (row: string, name: string) => row.split(",")[head!.split(",").indexOf(name)];
  const isRowOf = (row: string, { event, expires }: PlainItem): boolean =>
    expires === undefined
      ? event.chain.some(({ id }) => cell(row, "id") === `${id}`)
      : cell(row, "id") === "0" && cell(row, "pending_id") === `${expires}`;
  const mistake = life.pick(all.filter(({ expires }) => expires === undefined));
  for (let items = all.filter((item) => item !== mistake); items.length > 0;) {
    const kept = rows.filter((row) => items.some((item) => isRowOf(row, item)));
    const [fault] = resubmit(Model.of(life.model.history), items, life.cluster.level);
    const printed = await submit(life, path, [head!, ...kept]);
    life.check(
      (printed.status === 0) === !fault,
      "resubmit succeeds if every transfer can be booked",
    );
    if (fault === undefined) {
      const said = countIn(printed, /(\S+) transfers are in the ledger/);
      const count = items.flatMap(({ event, expires }) => (expires ? [] : event.chain)).length;
      life.checkEqual(said, count, "resubmit counts its transfers");
      resubmit(life.model, items, life.cluster.level);
      return;
    }
    life.reach("resubmit stops at a transfer");
    items = items.filter((item) => item !== fault);
  }
}

const recordTypes: Readonly<Record<BookItem["event"]["kind"], string>> = {
  post: "entry",
  "spend-key": "entry",
  "end-hold": "expiry",
  define: "chart",
  share: "chart",
  update: "settings",
  lock: "lock",
};

/** The item of each line of the file, but for its summary. */
function itemsByLine(life: Life, lines: readonly string[], items: readonly BookItem[]): BookItem[] {
  const rest = [...items];
  return lines.map((line) => {
    const { book, type, key } = JSON.parse(line) as { book: string; type: string; key?: string };
    const at = rest.findIndex(
      ({ event }) =>
        event.book === book &&
        recordTypes[event.kind] === type &&
        key === ("key" in event ? event.key : undefined),
    );
    life.check(at >= 0, "a file of records has no other one", line);
    return rest.splice(at, 1)[0]!;
  });
}

function drawMistake(life: Life, items: readonly BookItem[]): BookItem | undefined {
  const suspects = items.filter(({ event }) => event.kind === "post" || event.kind === "update");
  // A new title must not bring a deleted limit or freeze back.
  const change = suspects.find(({ event }) => event.kind === "update" && !event.settings.title);
  // Without it, a later bound may find its branch on the other side.
  const opener = suspects.find(
    ({ event }) => event.kind === "post" && event.texts?.memo === openerMemo,
  );
  if (opener !== undefined && life.random.chance(0.6)) return opener;
  const inList = suspects.find(({ event }) => event.kind === "post" && event.list);
  if (inList !== undefined && life.random.chance(0.3)) return inList;
  const mistake = life.random.chance(0.7) ? (change ?? suspects[0]) : life.pick(suspects);
  life.reach("a change of settings is deleted before a resubmit", mistake?.event.kind === "update");
  return mistake;
}

/** An open hold that has a deadline in its line, but was posted without. */
function isEndless(life: Life, { event }: BookItem, line: string): boolean {
  if (event.kind !== "post" || !event.hold || Object.keys(event.hold).length > 0) return false;
  const { state } = life.model.books.get(event.book)?.entries.get(event.key) ?? {};
  return state === "held" && JSON.parse(line).entry.hold.seconds !== undefined;
}

const mayLift = ({ event }: BookItem): boolean =>
  event.kind === "lock" ||
  (event.kind === "update" && (event.settings.frozen ?? event.settings.frozenBelow) === false);

function noteReversedChanges(life: Life, items: readonly BookItem[]): void {
  const locks = new Map<string, string>();
  const settings = new Set<string>();
  for (const { event } of items) {
    if (event.kind === "lock") {
      const reopens = event.through < (locks.get(event.book) ?? "");
      life.reach("resubmit reopens a period that it has locked", reopens);
      locks.set(event.book, event.through);
    }
    if (event.kind !== "update") continue;
    for (const [field, value] of Object.entries(event.settings)) {
      const name = `${event.book} ${event.account} ${field}`;
      life.reach(
        "resubmit removes a setting that it has made",
        value === null && settings.has(name),
      );
      settings.add(name);
    }
  }
}

/** @param all - What the file must hold. @param toDelete - Chooses a line that the operator deletes first. */
export async function resubmitBooks(
  life: Life,
  path: string,
  all: readonly BookItem[],
  toDelete?: typeof drawMistake,
): Promise<void> {
  const lines = linesOf(path);
  const summary = lines.pop()!;
  const listed = itemsByLine(life, lines, all);
  life.checkEqual(listed.length, all.length, "a file of records has every one");
  const mistake = toDelete?.(life, listed);
  const deleted =
    byList(listed, ({ event }) => event).find((group) => group.includes(mistake!)) ?? [];
  if (mistake) life.note(`  deleted: ${lines[listed.indexOf(mistake)]!.slice(0, 240)}`);
  if (deleted.length > 1) {
    const rest = lines.filter((_, at) => listed[at] !== mistake);
    const { status, text } = await submit(life, path, [...rest, summary]);
    life.check(status !== 0 && text.includes("as a whole"), "resubmit refuses a part of a list");
    life.reach("a part of a list is deleted before a resubmit");
  }
  const texts = lines.filter((_, at) => !deleted.includes(listed[at]!));
  const items = withoutEndedDeadlines(listed.filter((item) => !deleted.includes(item)));
  const textOf = new Map(items.map((item, at) => [item, texts[at]!]));

  noteReversedChanges(life, items);
  // An entry with other amounts stops the command too, but stays booked.
  const { length } = life.model.history;
  const faults = new Set(resubmit(life.model, items, life.cluster.level));
  life.reach(
    "resubmit books an entry whose guarded branch has turned",
    life.model.history.slice(length).some(({ outcome }) => outcome.verdict?.isTurned),
  );
  const isOfList = ({ event }: BookItem): boolean => event.kind === "post" && Boolean(event.list);
  life.reach(
    "resubmit books a list",
    items.some((item) => isOfList(item) && !faults.has(item)),
  );
  life.reach("resubmit stops at a list", [...faults].some(isOfList));
  const byHand = new Set<BookItem>();
  for (let left = items, runs = 0; ; runs += 1) {
    const printed = await submit(life, path, [...left.map((item) => textOf.get(item)!), summary]);
    const named = (pattern: RegExp) =>
      [...printed.text.matchAll(pattern)].map(([, line]) => left[+line! - 1]!);
    // A repeated run cannot tell its own freeze or lock from an operator's, so the operator lifts it.
    const [lift] = named(/', line (\d+): .* would lift a freeze or lock/g);
    if (lift !== undefined) {
      const isTrue = (runs > 0 || printed.interrupted) && mayLift(lift) && !byHand.has(lift);
      life.check(isTrue, "resubmit lifts its own freezes and locks", textOf.get(lift)!);
      life.reach("resubmit leaves a freeze or lock to the operator");
      byHand.add(lift);
      await life.posters[0].send([lift.event as BookCall]);
      continue;
    }
    const blamed = named(/', line (\d+): (?!the hold .* without its deadline)/g);
    const innocent = blamed.filter((item) => !faults.has(item)).map((item) => textOf.get(item)!);
    life.check(innocent.length === 0, "resubmit stops only at a record that fails", ...innocent);
    const hasFault = left.some((item) => faults.has(item));
    const endless = left.filter((item) => isEndless(life, item, textOf.get(item)!));
    life.check(
      (printed.status === 0) === (!hasFault && endless.length === 0),
      "resubmit succeeds if every record is booked, and no hold has lost its end",
    );
    if (!hasFault && endless.length > 0) {
      const said = named(/', line (\d+): the hold .* without its deadline/g);
      life.checkEqual(said, endless, "resubmit names the holds that have lost their end");
      return;
    }
    if (!hasFault) {
      const count = left.filter(({ event }) => event.kind === "post").length;
      life.checkEqual(
        countIn(printed, /(\S+) entries and all/),
        count,
        "resubmit counts its entries",
      );
      return;
    }
    life.check(blamed.length > 0, "resubmit names the line at which it stops");
    life.reach("resubmit stops at an entry");
    left = left.filter((item) => !blamed.includes(item));
  }
}
