/**
 * What the simulator knows of one data file, without reading it. A copy of the file gets a copy of the record, so a
 * snapshot also rolls back what a peer knew.
 *
 * A file takes a _step_ when it starts, when its log grows, and when a peer gets its vote. A copy has the steps of its
 * original up to that moment, and then takes its own.
 */

export interface Step {
  readonly file: FileRecord;
  readonly number: number;
}

/** What a peer has accepted of one replica. */
export interface Knowledge {
  readonly generation: number;
  readonly madeAt: number;
  /** The latest step of which it must have heard, and which it has had time to store. */
  readonly step: Step | null;
}

export class FileRecord {
  /** The cluster in which it has run: the real one, one of its clones, or a second one with the same id. */
  realm: "real" | "drill" | "second" = "real";
  /** The latest creation time in a ping that has reached a peer. A crash may undo an advance. Seconds. */
  heardAt = 0;
  /** A peer has accepted one of its pings, after its vetting. */
  accepted = false;
  /** Its creation time in its last ping, or in the last before its rebuild began. Seconds. */
  madeAt = 0;
  retired = false;
  /** It is correct, and its last process stopped because only wrong files reached it. */
  wasOutvoted = false;
  /** It is correct, and a stray that it could not tell from its original has refused it. */
  believedStray = false;
  isRebuilding: boolean;
  /** The text of its durable refusal. */
  refusal: string | null = null;
  /** Its last start, or growth of its log. */
  worked: Step | null = null;
  voted: Step | null = null;
  head = 0;
  /** The format level of the last op that it has executed. */
  level = 0;
  /** The highest commit number in its durable prepares. */
  commitShown = 0;
  /** The checksum of each op that it has executed, and still knows to be committed. */
  executed = new Map<number, string>();
  knows = new Map<number, Knowledge>();
  private steps = new Map<FileRecord, number>();

  /**
   * @param generation - Counts the runs of `recover`, over all replicas. 0 for the files of `format`.
   * @param isMistake - The manual forbids starting it.
   */
  constructor(
    readonly replica: number,
    readonly generation: number,
    readonly isMistake = false,
  ) {
    this.isRebuilding = generation > 0;
  }

  get isStray(): boolean {
    return this.realm !== "real";
  }

  copy(): FileRecord {
    const copy = new FileRecord(this.replica, this.generation, true);
    const { madeAt, retired, isRebuilding, refusal, head, level, commitShown } = this;
    Object.assign(copy, { madeAt, retired, isRebuilding, refusal, head, level, commitShown });
    copy.executed = new Map(this.executed);
    copy.knows = new Map(this.knows);
    copy.steps = new Map(this.steps);
    return copy;
  }

  step(): Step {
    const number = (this.steps.get(this) ?? 0) + 1;
    this.steps.set(this, number);
    return { file: this, number };
  }

  lacks(step: Step | null): boolean {
    return step !== null && (this.steps.get(step.file) ?? 0) < step.number;
  }

  /** What this file knows against a file of another replica, or null. */
  objectionTo(other: FileRecord): "replaced" | "out of date" | null {
    const known = this.knows.get(other.replica);
    if (known === undefined || (this.realm === "second") !== (other.realm === "second"))
      return null;
    if (known.generation !== other.generation) return replaces(known, other) ? "replaced" : null;
    return other.lacks(known.step) ? "out of date" : null;
  }
}

type Identity = Pick<Knowledge, "generation" | "madeAt">;

/** For different files of one replica. The fault model orders those of `recover` by their creation times. */
export function replaces(file: Identity, other: Identity): boolean {
  return file.generation > 0 && (other.generation === 0 || file.madeAt >= other.madeAt);
}
