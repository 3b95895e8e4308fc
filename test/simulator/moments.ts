/**
 * The moments in which faults are drawn. All of them share one stream of randomness, so what one draws moves all that
 * come later; and that is how seeds are. When some faults of a seed are to be left out, a first run of the whole seed
 * therefore leaves a tape: what the stream was like in every moment. The run that follows begins each moment with the
 * chances that it had then, and strikes with the faults that are kept alone. They are what they were, whatever is
 * missing before them, and with all of them the run is the same to the last bit.
 *
 * Faults have numbers, in the order in which they struck in the whole run, from 1 on. A fault that follows from another
 * (a replica that dies again while it opens) is one of its own, and cannot strike without it.
 */
import { Prng } from "../../src/core/prng.ts";

/** What the whole run of a seed leaves. Moments are known by name. */
export class Tape {
  /** The shared stream, as each moment found it. */
  readonly chances = new Map<string, Prng>();
  /** From one strike to the next of its kind: each kind's, in their order. Microseconds. */
  readonly pauses = new Map<string, number[]>();
  /** Moments that did harm, and the numbers of their faults. */
  readonly faults = new Map<string, number>();
  /** What faults are called in the summary, by their numbers. */
  readonly names = new Map<number, string>();
  /** When the last of them could have struck, counted from when the first could. Microseconds. */
  endUs = 0;
}

/** What is done with a tape. */
export type TapeUse =
  | { readonly kind: "record"; readonly tape: Tape }
  /** `keeps`: whether the fault of this number strikes. */
  | {
      readonly kind: "replay";
      readonly tape: Tape;
      readonly keeps: (fault: number) => boolean;
      /** Scheduled faults strike this much earlier. Microseconds. */
      readonly earlierUs: number;
    };

export class Moments {
  /** Numbers of the faults that did harm. */
  readonly harmful: number[] = [];
  /** The fault that is being drawn, or does harm; null in between. */
  private cause: string | null = null;
  /** Per kind: time that its pauses have to be shorter by, in all. Microseconds. */
  private readonly toSkipUs = new Map<string, number>();
  /** How often a name was used, so that each moment has one of its own. */
  private readonly uses = new Map<string, number>();
  private beganUs = 0;

  /** @param random - The stream that all of them share. */
  constructor(
    private readonly random: Prng,
    private readonly use: TapeUse | null,
  ) {}

  /** Whose harm is being done, for what follows from it. */
  get origin(): string {
    return this.cause ?? "";
  }

  /** A moment in which a fault may strike: one of its own, with all that is drawn for it. */
  strike(name: string, act: () => void): void {
    const { use } = this;
    if (use === null) {
      act();
      return;
    }
    const moment = this.unique(name);
    if (use.kind === "replay") {
      const fault = use.tape.faults.get(moment);
      if (fault === undefined || !use.keeps(fault)) return;
    }
    this.within(moment, moment, act);
  }

  /** The rest of a fault, for later, and perhaps for several times. */
  later<Given extends unknown[], T>(
    name: string,
    act: (...given: Given) => T,
  ): (...given: Given) => T {
    const { cause } = this;
    if (this.use === null || cause === null) return act;
    return (...given) => this.within(cause, this.unique(`${cause}, ${name}`), () => act(...given));
  }

  /** Something is drawn that what was drawn before must not move. */
  part<T>(name: string, act: () => T): T {
    if (this.use === null) return act();
    const { cause } = this;
    return this.within(cause, this.unique(`${cause ?? ""}, ${name}`), act);
  }

  /** The pause before the next strike of a kind, or null: there is none any more. */
  pause(kind: string, draw: () => number): number | null {
    const { use } = this;
    if (use === null) return draw();
    const pauses = use.tape.pauses.get(kind) ?? [];
    if (use.kind === "replay") {
      const pause = pauses[this.next(`pause of ${kind}`)];
      if (pause === undefined) return null;
      const left = this.toSkipUs.get(kind) ?? use.earlierUs;
      this.toSkipUs.set(kind, Math.max(0, left - pause));
      return Math.max(0, pause - left);
    }
    const pause = draw();
    pauses.push(pause);
    use.tape.pauses.set(kind, pauses);
    return pause;
  }

  /** The fault under way does harm. @returns Its number. */
  harm(name: string): number {
    const { use, cause, harmful } = this;
    let fault = harmful.length + 1;
    if (use !== null && cause !== null) {
      const { faults, names } = use.tape;
      // One that is not on the tape does not strike.
      if (use.kind === "replay") fault = faults.get(cause)!;
      if (use.kind === "record") {
        faults.set(cause, fault);
        names.set(fault, name);
      }
    }
    harmful.push(fault);
    return fault;
  }

  /** In a replay, the number of faults of the whole seed; otherwise null. */
  get recorded(): number | null {
    return this.use?.kind === "replay" ? Math.max(0, ...this.use.tape.names.keys()) : null;
  }

  /** Some seeds wait for a raise first. */
  begin(nowUs: number): void {
    this.beganUs = nowUs;
  }

  /** No fault strikes from now on. */
  end(nowUs: number): void {
    if (this.use?.kind === "record") this.use.tape.endUs = nowUs - this.beganUs;
  }

  private within<T>(cause: string | null, moment: string, act: () => T): T {
    const { use, random } = this;
    const before = this.cause;
    this.cause = cause;
    if (use!.kind === "record") {
      use!.tape.chances.set(moment, copyOf(random));
    } else {
      // The draws of a moment that never occurred are unknown, so its name seeds them.
      Object.assign(random, use!.tape.chances.get(moment) ?? new Prng(hashOf(moment)));
    }
    const result = act();
    this.cause = before;
    return result;
  }

  private next(name: string): number {
    const count = this.uses.get(name) ?? 0;
    this.uses.set(name, count + 1);
    return count;
  }

  private unique(name: string): string {
    return `${name} ${this.next(name) + 1}`;
  }
}

function copyOf(random: Prng): Prng {
  return Object.assign(new Prng(0), random);
}

/** FNV-1a. */
function hashOf(text: string): number {
  let hash = 0x811c_9dc5;
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x0100_0193);
  }
  return hash >>> 0;
}
