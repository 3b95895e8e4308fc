/** A backup folder as one of several sources of a restore. It vouches only for ops that its plan has verified. */
import { BaseBlocks } from "../../backup/base-blocks.ts";
import type { Catalog } from "../../backup/catalog.ts";
import { formatOf, type Identity } from "../../backup/identity.ts";
import { holdsLastRows, type LastRows } from "../../backup/last-rows.ts";
import { aroundDamage, type OnProgress, type Plan, planRestore } from "../../backup/plan.ts";
import { positionOf } from "../../backup/prepares.ts";
import { logOf, rebuild } from "../../backup/rebuild.ts";
import { committed, linkOf, type Mark } from "../../server/known-log.ts";
import type { SourceLog } from "./reach.ts";

export class BackupSource implements SourceLog {
  readonly kind = "backup";
  readonly path: string;
  readonly identity: Identity;
  readonly op: number;
  readonly opCommitted: number;
  readonly opKnown: number;
  readonly logView = null;
  readonly replica = null;
  readonly voter = null;
  readonly marks = new Map<number, Mark>();

  /** @throws {BackupError} */
  static async open(catalog: Catalog, onProgress: OnProgress): Promise<BackupSource> {
    const plan = await aroundDamage(catalog, (sound) => {
      const last = sound.ranges.at(-1)?.last;
      return planRestore(sound, last === undefined ? null : { op: last.op }, onProgress);
    });
    return new BackupSource(plan);
  }

  private constructor(readonly plan: Plan) {
    this.path = plan.catalog.folder.path;
    this.identity = plan.catalog.identity;
    this.op = plan.last.op;
    this.opCommitted = this.op;
    this.opKnown = plan.catalog.opKnown;
  }

  /** A log may have millions of ops, so only those are marked that another source can be compared with. */
  async markLog(all: readonly SourceLog[]): Promise<void> {
    const { base } = this.plan;
    this.marks.set(base.op, { ...linkOf(base.state.words, 0), standing: committed });
    await logOf(this.plan).walk(positionOf(base.state.words), async ({ words }, { op }) => {
      const isWanted = all.some((other) => other.op === op || other.marks.has(op));
      if (isWanted) this.marks.set(op, { ...linkOf(words, 0), standing: committed });
    });
  }

  /** See `holdsLastRows`. */
  async holds(rows: LastRows): Promise<boolean | string> {
    const { catalog, base } = this.plan;
    const blocks = await BaseBlocks.open(catalog, base.packs);
    return holdsLastRows(formatOf(this.identity), base.state, rows, blocks);
  }

  /** Replays the log on a temporary file next to `beside`. */
  lastRows(beside: string, onProgress: OnProgress): Promise<LastRows> {
    return rebuild({ plan: this.plan, path: beside, replica: null, onProgress });
  }
}
