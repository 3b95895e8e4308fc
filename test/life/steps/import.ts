/**
 * `pacioli export` and `pacioli import` into a new cluster. The model keeps everything but used-up ids. Files of
 * different snapshots must be refused, unless they happen to hold the same ledger.
 */
import { levelLatest } from "../../../src/core/format-level.ts";
import type { Life } from "../life.ts";
import { atLevel, describedGroups, wallets } from "../model/calls.ts";
import { Model } from "../model/model.ts";
import { Caller, changeSettings, daysAgo, takeTurns, work } from "../workload.ts";
import { countIn, type Printed } from "../world/commands.ts";
import type { Step } from "./step.ts";

async function exported(life: Life, what: string, until: readonly string[] = []) {
  const format = what === "books" ? "jsonl" : life.pick(["csv", "jsonl", "parquet"]);
  const path = life.newPath(`${what}.${format}`);
  const args = ["export", ...life.cluster.options, `--what=${what}`, ...until, path];
  const { stdout } = await life.command(args);
  return { path, until: [/--until=\S+/.exec(stdout)![0]] };
}

export const importStep: Step = {
  name: "import",
  weight: 12,
  async run(life) {
    const { random, model } = life;
    const hasBooks = model.books.size > 0;
    if (hasBooks && random.chance(0.6)) {
      // These entries are within their limits only in their own order, whichever poster has sent them.
      const caller = new Caller(life);
      await caller.lock(daysAgo(life, 1, 3), true);
      for (const wallet of wallets)
        await takeTurns(new Caller(life, undefined, { book: caller.name, wallet }));
    }
    if (hasBooks && random.chance(0.6)) {
      // Only a hold that has aged shows whether its time starts again.
      const caller = new Caller(life);
      await caller.post({ lines: [caller.line("bank", "sales", 50)], hold: { hours: 5 } });
      await life.wait(2);
    }
    const older = hasBooks && random.chance(0.3) ? await exported(life, "books") : null;
    if (older !== null) {
      await changeSettings(new Caller(life));
      await work(life, random.range(0, 1));
    }
    const accounts = await exported(life, "accounts");
    const transfers = await exported(life, "transfers", accounts.until);
    const books = hasBooks ? await exported(life, "books", accounts.until) : null;
    const target = await life.emptyCluster(levelLatest.number);
    const importing = (file: { path: string } | null) => [
      "import",
      ...target.options,
      ...(file === null ? [] : [`--books=${file.path}`]),
      accounts.path,
      transfers.path,
    ];
    if (older !== null) {
      const { status } = await life.attempt(importing(older));
      life.check(status !== 0, "an import refuses books of an older snapshot");
      life.reach("an import gets books of an older snapshot");
    }
    await life.cluster.stop();

    const interruption = random.chance(0.4) ? { atRequest: random.range(3, 40) } : undefined;
    const startNs = life.clock.nowNs();
    let printed = await life.attempt(importing(books), interruption);
    if (printed.interrupted && printed.status !== 0) {
      life.reach("an import is interrupted");
      printed = await life.attempt([...importing(books), "--resume"]);
    }
    life.check(printed.status === 0, "import succeeds");
    judgeClaims(life, printed);
    life.deadlines.allowRounding(life.clock.nowNs() - startNs);
    model.apply({ kind: "free-ids" });
    life.level = levelLatest.number;
    await life.adopt(target, model);
  },
};

function judgeClaims(life: Life, printed: Printed): void {
  const { plain, books } = life.model;
  const expiries = [...plain.pendingStates.values()].filter((state) => state === "expired").length;
  const entries = [...books.values()].flatMap((book) => [...book.entries.values()]);
  const said = [/imported (\S+) accounts/, /accounts and (\S+) transfers?/].map((pattern) =>
    countIn(printed, pattern),
  );
  const counts = [plain.accounts.size, plain.transfers.size + expiries];
  life.checkEqual(said, counts, "an import counts its rows");
  // Releases that an earlier import or resubmit has made of expiries count as entries.
  const releasesMax = entries.filter(({ state }) => state === "expired").length;
  const releases = countIn(printed, /(\S+) entries of books/) - entries.length;
  life.check(releases >= 0 && releases <= releasesMax, "an import counts its entries");
  const isTimed = ({ state, deadline }: (typeof entries)[number]) =>
    state === "held" && deadline !== undefined;
  life.reach("an import has an open hold with a deadline", entries.some(isTimed));
  life.reach(
    "an import has a list",
    entries.some(({ post }) => post?.list),
  );
  life.reach(
    "an import has a guard over a branch",
    entries.some(({ post }) => post?.bound),
  );
  const asNew = life.model.history.map((past) => ({ ...past, event: atLevel(past.event, 9) }));
  life.reach(
    "an import has an entry that level 9 would refuse",
    Model.of(asNew).history.some(
      ({ outcome }, at) => outcome.status !== "ok" && asNew[at]!.outcome.status === "ok",
    ),
  );
  life.reach(
    "an import has a group with a title and tags",
    [...books.values()].some(({ settings }) =>
      describedGroups.some((name) => settings.get(name)?.title && settings.get(name)?.tags),
    ),
  );
  const sharings = [...books.values()].map(({ sharing }) => sharing);
  life.reach("an import has a shared limit", sharings.includes("in force"));
  life.reach("an import has an unfinished count", sharings.includes("counting"));
  const takesFromBranch = entries.some(({ post }) => post?.lines?.[0]?.branch);
  life.reach("an import has a payout of a branch", takesFromBranch);
  life.reach(
    "an import has a stated side",
    entries.some(({ post }) => post?.bound?.side),
  );
}
