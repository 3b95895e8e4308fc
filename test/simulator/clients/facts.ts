/**
 * Tracks the accounts and transfers that a program has requested, by ids that only this program uses:
 *
 *   asked ── created, or exists after an unknown outcome ──▶ there       it is in the ledger for ever, as it was asked for
 *         ── refused, or surely not executed ──────────────▶ not there   and will never be
 *         ── perhaps executed ─────────────────────────────▶ unknown ── asked again ──▶ one of the two
 *
 * An event that was asked for once and is answered `exists` has been executed twice. Where an earlier call may still be executed by its
 * cluster, as one of another session, a refusal of the later one is not the last word (`either`).
 */
import { CreateAccountStatus, CreateTransferStatus } from "../../../src/client/statuses.ts";

export const Fate = { asked: 0, there: 1, notThere: 2, unknown: 3, either: 4 } as const;

export interface Fact<Event> {
  readonly event: Event;
  fate: number;
  /** Given by the cluster, once it is there. */
  timestamp: bigint;
}

export interface Answered {
  readonly status: number;
  readonly timestamp: bigint;
}

interface Identified {
  readonly id: bigint;
}

/** Reports a bug in the program or its client. Throws. */
export type Blame = (reason: string) => never;

export class Facts<Event extends Identified> {
  readonly all: Fact<Event>[] = [];
  private readonly byId = new Map<bigint, Fact<Event>>();

  constructor(
    private readonly noun: string,
    private readonly statuses: Readonly<Record<number, string>>,
    private readonly blame: Blame,
  ) {}

  /** Those whose fate is this one. */
  with(fate: number): Fact<Event>[] {
    return this.all.filter((fact) => fact.fate === fate);
  }

  find(id: bigint): Fact<Event> | undefined {
    return this.byId.get(id);
  }

  /** An event that is asked for for the first time. */
  ask(event: Event): Fact<Event> {
    const fact = { event, fate: Fate.asked as number, timestamp: 0n };
    this.all.push(fact);
    this.byId.set(event.id, fact);
    return fact;
  }

  /** @param again - Whether an earlier call may have executed it. */
  answered(fact: Fact<Event>, { status, timestamp }: Answered, again: boolean): void {
    const name = this.statuses[status] ?? `status ${status}`;
    // Others may have closed the account meanwhile, and that is one of its flags.
    const closed = this.noun === "account" && name === "exists_with_different_flags";
    const wrong = again
      ? name.startsWith("exists_with") && !closed
      : name.startsWith("exists") || name === "id_already_failed";
    if (wrong) {
      const times = again ? "again, the same" : "once";
      this.blame(`${this.name(fact)} was asked for ${times}, and answered: ${name}`);
    }
    const there = name === "created" || name === "exists";
    fact.fate = there ? Fate.there : again ? Fate.either : Fate.notThere;
    if (there) fact.timestamp = timestamp;
  }

  /** @param executed - Whether this call may have executed it. */
  failed(fact: Fact<Event>, executed: boolean, again: boolean): void {
    fact.fate = executed || again ? Fate.unknown : Fate.notThere;
  }

  /**
   * What a lookup of these ids must find, in their order.
   * @param same - Whether what was found is what was asked for.
   */
  lookedUp(
    ids: readonly bigint[],
    found: readonly (Event & { readonly timestamp: bigint })[],
    same: (asked: Event, found: Event) => boolean,
  ): void {
    let next = 0;
    for (const id of ids) {
      const fact = this.byId.get(id)!;
      const here = found[next]?.id === id;
      if (here) next += 1;
      if (here && fact.fate === Fate.notThere) this.blame(`${this.name(fact)} was found`);
      if (!here && fact.fate === Fate.there) this.blame(`${this.name(fact)} was not found`);
      if (here && !same(fact.event, found[next - 1]!)) {
        this.blame(`${this.name(fact)} was found otherwise than it was asked for`);
      }
    }
    if (next < found.length) this.blame(`a lookup found a ${this.noun} ${found[next]!.id} too`);
  }

  /** Compares everything with the ledger in the end. */
  finish(ledger: ReadonlyMap<bigint, Event & { readonly timestamp: bigint }>): void {
    for (const fact of this.all) {
      const there = ledger.get(fact.event.id);
      if (fact.fate === Fate.unknown || fact.fate === Fate.asked) {
        this.blame(`what became of ${this.name(fact)} was never found out`);
      }
      if (fact.fate === Fate.either) continue;
      if ((there !== undefined) !== (fact.fate === Fate.there)) {
        const said = fact.fate === Fate.there ? "and is not" : "not to be executed, and is";
        this.blame(`${this.name(fact)} was said ${said} in the ledger`);
      }
      if (there !== undefined && there.timestamp !== fact.timestamp) {
        this.blame(`${this.name(fact)} was answered with another timestamp than it has`);
      }
    }
  }

  private name({ event }: Fact<Event>): string {
    return `${this.noun} ${event.id}`;
  }
}

export const accountStatuses: Readonly<Record<number, string>> = CreateAccountStatus;
export const transferStatuses: Readonly<Record<number, string>> = CreateTransferStatus;
