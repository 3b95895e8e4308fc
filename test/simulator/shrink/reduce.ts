/**
 * Makes a failing seed smaller: leaves something out, runs what remains, and keeps the smaller one if that fails in the
 * same way. Nothing here knows what a run is. The search draws nothing by chance, and ends when nothing more can be left
 * out, or at a limit on the number of runs.
 */

/** What remains of a seed. */
export interface Remains {
  readonly clients: number;
  /** Length of the log at which the seed is content. */
  readonly ops: number;
  /** Seconds in which faults strike. */
  readonly safety: number;
  /** Faults strike this many seconds earlier; the time before them is left out. */
  readonly earlier: number;
  /** Half of the seeds have one. */
  readonly night: boolean;
  /** Kinds of faults of messages. */
  readonly kinds: readonly string[];
  /** Numbers of all others. */
  readonly faults: readonly number[];
}

/** A run that failed in the way that is looked for. */
export interface Failing {
  readonly simulatedUs: number;
  readonly committedOps: number;
  /** Those that did harm. */
  readonly faults: readonly number[];
}

export interface Reduction {
  readonly remains: Remains;
  readonly failing: Failing;
}

export interface ReduceOptions {
  /** Runs what remains. Null: it passes, or fails in another way. */
  readonly run: (remains: Remains, best: Failing) => Promise<Failing | null>;
  /** Told of each that is the smallest so far. */
  readonly onSmaller: (reduction: Reduction) => void;
  /** Names of faults by their numbers: whole kinds are tried before single ones. */
  readonly names: ReadonlyMap<number, string>;
  readonly runsMax: number;
  /** Asked before each run: whether to end with the smallest so far. */
  readonly stopped: () => boolean;
}

/** Seconds. */
const shiftMax = 4;

export class Reducer {
  runs = 0;
  /** Nothing was found any more that could be left out. */
  complete = false;
  private best: Reduction;
  /** How what has been tried failed, by what remained. */
  private readonly tried = new Map<string, Failing | null>();

  constructor(
    private readonly start: Reduction,
    private readonly options: ReduceOptions,
  ) {
    this.best = start;
  }

  get smallest(): Reduction {
    return this.best;
  }

  private get over(): boolean {
    return this.runs >= this.options.runsMax || this.options.stopped();
  }

  /** The smallest that was found. */
  async reduce(): Promise<Reduction> {
    let before: Reduction | null = null;
    while (before !== this.best && !this.over) {
      before = this.best;
      if (this.best.remains.night) await this.attempt({ night: false });
      await this.leaveOutKinds();
      await this.leaveOutFaults();
      await this.halve("clients", 1, this.best.remains.clients);
      await this.halve("ops", 1, this.best.failing.committedOps);
      await this.bringForward();
      await this.halve("safety", 0, Math.ceil(this.best.failing.simulatedUs / 1e6));
      if (before === this.best) await this.tryOtherTimes();
    }
    this.complete = before === this.best && !this.over;
    for (const field of ["night", "safety", "ops"] as const) await this.restore(field);
    return this.best;
  }

  /** Runs with less; true when that fails as well, and is the smallest from now on. */
  private async attempt(less: Partial<Remains>): Promise<boolean> {
    const remains = { ...this.best.remains, ...less };
    if (this.tried.has(JSON.stringify(remains))) return false;
    const failing = await this.run(remains);
    if (failing === null) return false;
    this.best = { remains, failing };
    this.options.onSmaller(this.best);
    return true;
  }

  /** A cut may have become unnecessary because faults end for another reason. The command is shorter without it. */
  private async restore(field: "night" | "safety" | "ops"): Promise<void> {
    const { remains, failing } = this.best;
    const restored = { ...remains, [field]: this.start.remains[field] };
    if (remains[field] === restored[field]) return;
    const found = await this.run(restored);
    if (found?.simulatedUs === failing.simulatedUs) this.best = { remains: restored, failing };
  }

  private async run(remains: Remains): Promise<Failing | null> {
    const words = JSON.stringify(remains);
    const known = this.tried.get(words);
    if (known !== undefined || this.over) return known ?? null;
    this.runs += 1;
    const failing = await this.options.run(remains, this.best.failing);
    this.tried.set(words, failing);
    return failing;
  }

  /** The smallest number between two that still fails, if failing goes on from there upwards. */
  private async halve(
    field: "clients" | "ops" | "safety",
    least: number,
    most: number,
  ): Promise<void> {
    let low = least;
    let high = Math.min(most, this.best.remains[field]);
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (await this.attempt({ [field]: middle })) high = middle;
      else low = middle + 1;
    }
  }

  /** Faults may need less time before them, in which clients only fill the log. */
  private async bringForward(): Promise<void> {
    if (this.best.remains.faults.length === 0) return;
    let low = this.best.remains.earlier;
    let high = low + Math.floor(this.best.failing.simulatedUs / 1e6);
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (await this.attempt({ earlier: middle })) low = middle;
      else high = middle - 1;
    }
  }

  /**
   * Some failures need a fault within a window of microseconds, and any earlier cut moves that window. Slightly earlier
   * faults may hit it again. The first shift that does restarts the search.
   */
  private async tryOtherTimes(): Promise<void> {
    const { faults, earlier } = this.best.remains;
    for (let shift = 1; shift <= shiftMax; shift += 1) {
      for (const fault of faults.toReversed()) {
        const rest = faults.filter((other) => other !== fault);
        if (await this.attempt({ faults: rest, earlier: earlier + shift })) return;
      }
    }
  }

  /** Faults of messages: all at once, or one kind after the other. */
  private async leaveOutKinds(): Promise<void> {
    const { kinds } = this.best.remains;
    if (kinds.length === 0 || (await this.attempt({ kinds: [] }))) return;
    for (const kind of kinds) {
      const rest = this.best.remains.kinds.filter((other) => other !== kind);
      await this.attempt({ kinds: rest });
    }
  }

  /**
   * All at once; whole kinds; then halves, quarters, …, single ones. The last ones first: what is missing late changes
   * least of what led to the failure.
   */
  private async leaveOutFaults(): Promise<void> {
    const { names } = this.options;
    if (this.best.remains.faults.length === 0 || (await this.attempt({ faults: [] }))) return;
    const { faults: harmful } = this.best.failing;
    if (harmful.length < this.best.remains.faults.length) await this.attempt({ faults: harmful });
    for (const name of new Set(this.best.remains.faults.map((fault) => names.get(fault)))) {
      const rest = this.best.remains.faults.filter((fault) => names.get(fault) !== name);
      await this.attempt({ faults: rest });
    }
    const half = Math.ceil(this.best.remains.faults.length / 2);
    for (let size = half; size >= 1; size = Math.floor(size / 2)) {
      for (let end = this.best.remains.faults.length; end > 0 && !this.over; end -= size) {
        const { faults } = this.best.remains;
        const start = Math.max(0, end - size);
        await this.attempt({ faults: [...faults.slice(0, start), ...faults.slice(end)] });
      }
    }
  }
}
