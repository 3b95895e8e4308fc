/**
 * What a ledger must hold. An acknowledged transfer must be there. One that was in flight at a cut may be there or not,
 * but the first check settles that for good.
 */
import { amountOf, type Calls } from "./transfers.ts";

/** The failure that the control must cause. */
export class Loss extends Error {}

type State = "kept" | "unknown" | "absent";

const batchMax = 8000;

export class Expected {
  /** The transfers before it have been checked, and add up to `total`. */
  private checked = 0;
  private total = 0;

  /** @param states - By the transfer's number. */
  constructor(private readonly states: State[] = []) {}

  get keptCount(): number {
    return this.states.reduce((count, state) => count + Number(state === "kept"), 0);
  }

  async post(calls: Pick<Calls, "post">, count: number): Promise<void> {
    const first = this.states.length;
    for (let n = 0; n < count; n += 1) this.states.push("unknown");
    await calls.post(first, count);
    this.states.fill("kept", first, first + count);
  }

  /** Returns what to expect of a backup that begins now. Call it later: the backup may also have later transfers. */
  ofBackup(): () => Expected {
    const promised = [...this.states];
    const ofCopy = (state: State, n: number): State =>
      state === "absent" || promised[n] === "kept" ? state : "unknown";
    return () => new Expected(this.states.map(ofCopy));
  }

  /**
   * Looks up the transfers since the last check, or all. No call may be in flight. A cut may interrupt it.
   * @throws {Loss}
   */
  async check(calls: Pick<Calls, "find" | "total">, all = false): Promise<void> {
    const [from, to] = [all ? 0 : this.checked, this.states.length];
    const found = new Set<number>();
    for (let first = from; first < to; first += batchMax) {
      for (const n of await calls.find(first, Math.min(batchMax, to - first))) found.add(n);
    }
    const balance = await calls.total();
    let total = all ? 0 : this.total;
    for (let n = from; n < to; n += 1) {
      const state = found.has(n) ? "kept" : "absent";
      if (this.states[n] === "unknown") this.states[n] = state;
      if (state === "kept") total += amountOf(n);
      if (this.states[n] === state) continue;
      if (state === "kept") throw new Error(`transfer ${n + 1} was absent, and has come back`);
      throw new Loss(`the acknowledged transfer ${n + 1} is lost or changed`);
    }
    if (balance !== total) throw new Loss(`the balance is ${balance}, and should be ${total}`);
    this.checked = to;
    this.total = total;
  }
}
