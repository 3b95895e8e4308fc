/**
 * Works out a backup's log without some transfers or entries, and what that changes. It creates no data file: the
 * caller judges the list, and then gives the new log to `rebuild`, which checks it like any other.
 *
 *   find the entries of the keys ▶ find a base before them and the transfers ▶ rewrite the log and compare, until
 *   that finds nothing new (findings.ts) ▶ find the rejections that the mistakes had caused
 *
 * A rejected event stays rejected, because its client may have paid in another way. The last step only lists such
 * events, with a second rewrite whose log is dropped.
 *
 * Invariant: every named transfer and entry was in the ledger and is removed, or there is no result. Every key of the
 * old ledger is still used.
 *
 * The log is replayed three times, and in rare cases over a dozen times. Each entry or hold that changes takes a few
 * hundred bytes of memory.
 */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { BackupError } from "../../../backup/backup-error.ts";
import type { Catalog } from "../../../backup/catalog.ts";
import { formatOf } from "../../../backup/identity.ts";
import { aroundDamage, type OnProgress, type Plan, planRestore } from "../../../backup/plan.ts";
import { momentOf, positionOf, readU64 } from "../../../backup/prepares.ts";
import { logOf, type ReplayPlan, withReplay } from "../../../backup/rebuild.ts";
import { assert } from "../../../core/assert.ts";
import { formatCount } from "../../../core/count-text.ts";
import { formatTimestamp } from "../../../core/format-timestamp.ts";
import { u128Equal } from "../../../core/u128.ts";
import { withTemporary } from "../../../formats/output-file.ts";
import { recordConstants } from "../../../ledger/record-constants.ts";
import { isBookRowAt } from "../../../protocol/books/plain-ids.ts";
import { eventsMax, Operation } from "../../../protocol/operations.ts";
import type { Memory } from "../../../wal/headers.ts";
import { expiryRows } from "../../../wire/expiry.ts";
import { prepareHeader } from "../../../wire/header.ts";
import { ChangeList } from "./change-list.ts";
import { Comparison } from "./comparison.ts";
import { entryMeant, noEntry } from "./find-entries.ts";
import { Findings } from "./findings.ts";
import { entryOfId, entryText, type IdSet, readU128 } from "./id-set.ts";
import { Rewriter } from "./rewriter.ts";
import { SpooledLog } from "./spooled-log.ts";
import { type Ledgers, WatchedLedger } from "./watched-ledger.ts";

const { recordWords, idWords, timestampWord } = recordConstants;

export interface UndoOptions {
  readonly plan: ReplayPlan;
  readonly ids: IdSet;
  /** The temporary files are in a folder next to this path. */
  readonly beside: string;
  readonly onProgress: OnProgress;
}

export interface Undo {
  /** With the new log, and perhaps an earlier base. Its `last` is still the op of the backup. */
  readonly plan: ReplayPlan;
  readonly list: ChangeList;
  /** The number of accounts whose balances differ. */
  readonly accounts: number;
  /** The number of holds that open accounts in the place of an emptied entry. */
  readonly openingHolds: number;
  /** The timestamp of the last transfer in the old ledger, which may be a removed one. */
  readonly lastTransfer: bigint;
}

interface Booked {
  /** Such as "transfer 7". */
  readonly what: string;
  readonly time: bigint;
}

/** The log and the list are valid until `use` ends. @throws {BackupError | UserError} */
export function withUndo<T>(options: UndoOptions, use: (undo: Undo) => Promise<T>): Promise<T> {
  return withTemporary(options.beside, async (folder) => {
    mkdirSync(folder, { mode: 0o700 });
    return use(await new Undoing(options, folder).run());
  });
}

class Undoing {
  private plan: ReplayPlan;
  private readonly findings = new Findings();
  private sawRejection = false;

  constructor(
    private readonly options: UndoOptions,
    private readonly folder: string,
  ) {
    this.plan = options.plan;
  }

  async run(): Promise<Undo> {
    if (this.options.ids.looseKeys.size > 0)
      await this.withLedger("before", (ledger) => this.findEntries(ledger));
    const undo = await this.rewriteUntilSettled();
    if (this.sawRejection) {
      await this.withLedger("before", (before) =>
        this.withLedger("after", (after) => this.listRejections({ before, after }, undo.list)),
      );
    }
    return undo;
  }

  /** At the end of the log, because another book may get the same key later. */
  private async findEntries(ledger: WatchedLedger): Promise<void> {
    const { ids, plan } = this.options;
    await this.walk("finding keys", (prepare) => ledger.replay.execute(prepare));
    for (const loose of ids.looseKeys.values())
      ids.entries.add(await entryMeant(ledger, loose, formatTimestamp(plan.time)));
    ids.looseKeys.clear();
  }

  private async rewriteUntilSettled(): Promise<Undo> {
    for (;;) {
      const result = await this.withLedger("before", async (before) => {
        const early = await this.earliestIn(before);
        return early ?? this.withLedger("after", (after) => this.rewrite({ before, after }));
      });
      if (result === null) continue;
      if (!("what" in result)) return result;
      this.plan = await aroundDamage(this.plan.catalog, (sound) => this.planBefore(result, sound));
    }
  }

  private withLedger<T>(name: string, use: (ledger: WatchedLedger) => Promise<T>): Promise<T> {
    const options = {
      plan: this.plan,
      path: join(this.folder, name),
      onProgress: this.options.onProgress,
    };
    return withReplay(options, (replay) => use(new WatchedLedger(replay)));
  }

  /** The first of the named transfers and entries that the ledger has, or null. */
  private async earliestIn(ledger: WatchedLedger, withBooks = true): Promise<Booked | null> {
    let earliest: Booked | null = null;
    for (const ids of this.options.ids.pages(eventsMax)) {
      const found = await ledger.lookUp(ids);
      for (let at = 0; at < found.length; at += recordWords) {
        if (!withBooks && isBookRowAt(found, at)) continue;
        const time = readU64(found, at + timestampWord);
        if (earliest === null || time < earliest.time)
          earliest = { what: `transfer ${readU128(found, at)}`, time };
      }
    }
    for (const id of withBooks && ledger.hasBooks ? this.options.ids.entries : []) {
      const entry = entryOfId(id);
      const time = await ledger.books.timeOf(entry.book, entry.key);
      if (time !== null && (earliest === null || time < earliest.time))
        earliest = { what: entryText(entry), time };
    }
    return earliest;
  }

  private async planBefore({ what, time }: Booked, catalog: Catalog): Promise<Plan> {
    const { base, last } = this.plan;
    const range = catalog.ranges.findLast(({ first }) => first.op <= base.op);
    const earlier = range?.run.bases.filter(({ op }) => op < base.op) ?? [];
    // An imported transfer may have been booked after a base that is later than its timestamp.
    const chosen = earlier.findLast((file) => file.time < time) ?? earlier[0];
    if (range === undefined || chosen === undefined) {
      const where =
        range === catalog.ranges[0] ? "where the backup begins" : "where a gap in the backup ends";
      throw new BackupError(
        `${what} cannot be removed, because it was booked by ${formatTimestamp(base.time)}, ${where}; ` +
          "book a correcting transfer instead, or use a backup that has the whole log since that transfer." +
          (catalog.problems.length === 0 ? "" : ` Also, ${catalog.problems[0]}`),
      );
    }
    const ranges = [{ ...range, run: { ...range.run, bases: [chosen] } }];
    const { onProgress } = this.options;
    return { ...(await planRestore({ ...catalog, ranges }, { op: last.op }, onProgress)), catalog };
  }

  /** Null if it must be repeated. */
  private async rewrite(ledgers: Ledgers): Promise<Undo | null> {
    const { plan, findings } = this;
    const { ids } = this.options;
    const start = plan.base.state.words;
    const folder = join(this.folder, "rewrite");
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder);
    const list = new ChangeList(join(folder, "list"));
    const log = new SpooledLog(
      join(folder, "log"),
      formatOf(plan.catalog.identity),
      positionOf(start),
    );
    findings.beginRewrite();
    const comparison = new Comparison(ledgers, list, findings);
    const rewriter = new Rewriter({
      ...{ ...ledgers, start, ids, findings, keepsRejections: true },
      onWritten: (written) => log.append(written),
      onExecuted: async (logged, removals) => {
        const isPulse = logged.bytes[prepareHeader.at.operation] === Operation.pulse;
        if (isPulse || expiryRows(logged.bytes) > 0)
          await comparison.compareExpiries(momentOf(logged.words).time, false);
        if (!isPulse) await comparison.compareEvents(logged, removals);
      },
      onPulseAdded: (time) => comparison.compareExpiries(time, true),
    });
    await this.walk("comparing", (prepare) => rewriter.rewrite(prepare));
    for (const id of ids.entries) {
      if (!rewriter.books.removed.has(id))
        throw noEntry(formatTimestamp(this.options.plan.time), entryOfId(id));
    }
    if (rewriter.found < ids.size)
      await this.refuseUnknown(ledgers.before, ids.size - rewriter.found);
    if (findings.areNew) return null;
    // The expiry of another hold may have moved to the time, and so to the id, of a removed one's.
    // Removed entries keep their keys, and the comparison has checked them.
    assert(
      (await this.earliestIn(ledgers.after, false)) === null,
      "the new books have no named transfer",
    );
    this.sawRejection = rewriter.sawRejection;
    const accounts = await comparison.finish();
    const lastTransfer = ledgers.before.replay.lastRows.transfers.time;
    return {
      plan: { ...plan, log },
      list,
      accounts,
      openingHolds: rewriter.added / 2,
      lastTransfer,
    };
  }

  private listRejections(ledgers: Ledgers, list: ChangeList): Promise<void> {
    const { findings } = this;
    const comparison = new Comparison(ledgers, list, findings);
    const rewriter = new Rewriter({
      ...{ ...ledgers, findings, keepsRejections: false },
      start: this.plan.base.state.words,
      ids: this.options.ids,
      onWritten: () => {},
      onExecuted: (logged) => comparison.compareRejections(logged),
      onPulseAdded: async () => {},
    });
    return this.walk("checking rejections", (prepare) => rewriter.rewrite(prepare));
  }

  private walk(what: string, visit: (prepare: Memory) => Promise<void>): Promise<void> {
    const { base, last } = this.plan;
    return logOf(this.plan).walk(positionOf(base.state.words), (prepare, { op }) => {
      this.options.onProgress(what, op - base.op, last.op - base.op);
      return visit(prepare);
    });
  }

  private async refuseUnknown(ledger: WatchedLedger, count: number): Promise<never> {
    const shown: bigint[] = [];
    for (const ids of this.options.ids.pages(eventsMax)) {
      const found = await ledger.lookUp(ids);
      for (let at = 0, foundAt = 0; at < ids.length && shown.length < 5; at += idWords) {
        if (foundAt < found.length && u128Equal(ids, at, found, foundAt)) foundAt += recordWords;
        else shown.push(readU128(ids, at));
      }
    }
    const more = count > shown.length ? ` and ${formatCount(count - shown.length)} more` : "";
    throw new BackupError(
      `the ledger up to ${formatTimestamp(this.options.plan.time)} has no transfer with the id ${shown.join(", ")}${more}; ` +
        "correct the list of ids, or restore a later moment once the backup has reached it.",
    );
  }
}
