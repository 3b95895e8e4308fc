/**
 * Below level 7, an undo can keep the side of a bound only by opening the branch's first account again, with a hold of
 * zero. Whether it does so for an entry that fails anyway is its own choice, so the model takes these holds from the ledger.
 *
 * Invariant: the model takes only where they are and which accounts they name, and each must serve such a bound.
 */
import type { Life } from "../life.ts";
import { isUnder, type Post, sidesLevel } from "../model/calls.ts";
import { Model, type Past } from "../model/model.ts";
import { entryName } from "../model/undone.ts";
import { lineOf } from "../world/application.ts";

/** The events below level 7, and the others. */
function byLevel({ history }: Model): [Past[], Past[]] {
  const raise = history.findIndex(
    ({ event }) => event.kind === "raise" && event.level >= sidesLevel,
  );
  return raise < 0 ? [history, []] : [history.slice(0, raise), history.slice(raise)];
}

const isTurned = ({ outcome }: Past): boolean => outcome.verdict?.isTurned === true;

/** By the name of the entry that follows them. */
async function readOpenings(life: Life): Promise<Map<string, Post[]>> {
  const openings = new Map<string, Post[]>();
  for (const [book, { entries }] of life.model.books) {
    let posts: Post[] = [];
    for await (const { key, by, date, lines, settles } of (
      await life.auditor.books(book)
    ).entries()) {
      if (key.startsWith("opening:") && !entries.has(key)) {
        const zeros = lines.map((line) => ({ ...lineOf(line), amount: 0 }));
        const kind = settles === undefined ? { hold: {} } : { settles };
        posts.push({ kind: "post", book, by, key, date, lines: zeros, ...kind });
      } else if (posts.length > 0) {
        openings.set(entryName({ book, key }), posts);
        posts = [];
      }
    }
  }
  return openings;
}

/** Call it once `life.model` is the undone one. */
export async function adoptOpenings(life: Life, old: Model): Promise<void> {
  life.reach("an undo turns the side of a guarded branch", byLevel(life.model)[1].some(isTurned));
  const bounded = byLevel(old)[0].flatMap(({ event }) =>
    event.kind === "post" && event.bound && !event.bound.side ? event.bound.name : [],
  );
  if (bounded.length === 0) return;

  const openings = await life.auditor.connected(() => readOpenings(life));
  for (const { key, lines } of [...openings.values()].flat()) {
    const accounts = lines!.map(({ debit, credit }) => [debit, credit]);
    const serves = (pair: string[]) =>
      pair.some((one) => bounded.some((name) => isUnder(one, name)));
    life.check(accounts.every(serves), "an undo opens accounts only for a bound", key);
    life.reach("an undo opens an account to keep the side of a guard");
  }
  const model = new Model();
  for (const { event, acknowledged } of life.model.history) {
    if (event.kind === "spend-key")
      for (const post of openings.get(entryName(event)) ?? []) model.apply(post);
    model.apply(event, acknowledged);
  }
  life.model = model;
  life.check(!byLevel(model)[0].some(isTurned), "below level 7, an undo turns no guarded branch");
}
