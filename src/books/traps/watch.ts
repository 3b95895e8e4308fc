/**
 * Warns about the traps of one open book (doubts.ts).
 *
 *     a call succeeds ─▶ its doubts wait ─▶ a quiet moment, or `close` ─▶ one round of looks (aside.ts) ─▶ a warning
 *
 * Invariants:
 * - No call waits for a look, or hears of its failure. An entry without doubts causes no read and no timer.
 * - A client's looks have a budget, so under load they are a sample. Every collection here has a limit.
 * - An open book warns once of each code, and then stops looking for it.
 */
import type { SendRequest } from "../../client/raw-requests.ts";
import { none } from "../input.ts";
import type { Channel } from "../transport/channel.ts";
import { warn } from "../warnings.ts";
import { readAside } from "./aside.ts";
import type { Doubt, TrapCode, Watcher } from "./doubts.ts";

/** The doubts of this long share their requests. */
const gatherMs = 100;
/** A round of checks is put off this many times while calls are open. A busy service may never have one. */
const deferralsMax = 50;
/** For each code. A round takes as many as one request has reads. */
const [waitingMax, roundMax] = [1024, 256];
/** A client earns a millisecond with each that passes. So in the long run, it makes at most 100 reads a second. */
const [savedMsMax, roundCostMs, readCostMs] = [60_000, 250, 10];
/** For each code. A program may open books again and again. */
const warningsMax = 32;

/** When the client's budget is no longer negative. */
const solventAtMs = new WeakMap<SendRequest, number>();
const emitted = new Map<TrapCode, Set<string>>();

export class Watch implements Watcher {
  /** By code and subject. Null once the code has warned. */
  private readonly waiting = new Map<TrapCode, Map<string, Doubt> | null>();
  /** Set until its round has ended. */
  private timer: NodeJS.Timeout | null = null;
  private running: Promise<void> | null = null;
  private isClosed = false;

  constructor(private readonly channel: Channel) {}

  afterEntry(doubts: readonly Doubt[]): void {
    if (doubts.length > 0 && (solventAtMs.get(this.channel.send) ?? 0) <= performance.now())
      this.add(doubts);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    if (this.timer === null) return;
    clearTimeout(this.timer);
    await Promise.all([this.running, this.round()]);
  }

  private add(doubts: readonly Doubt[]): void {
    for (const doubt of doubts) {
      if (!this.waiting.has(doubt.code)) this.waiting.set(doubt.code, new Map());
      const waiting = this.waiting.get(doubt.code);
      if (waiting && waiting.size < waitingMax) waiting.set(doubt.subject, doubt);
    }
    this.schedule();
  }

  private schedule(deferrals = 0): void {
    if (this.timer !== null || this.isClosed) return;
    if (![...this.waiting.values()].some((waiting) => waiting?.size)) return;
    this.timer = setTimeout(() => {
      if (!this.channel.calls.isIdle && deferrals < deferralsMax) {
        this.timer = null;
        this.schedule(deferrals + 1);
        return;
      }
      this.running = this.round().then(() => {
        this.timer = null;
        this.schedule();
      });
    }, gatherMs);
    // A test's fake timer may be a number.
    this.timer.unref?.();
  }

  private async round(): Promise<void> {
    const doubts = [...this.waiting.values()].flatMap((waiting) => {
      const taken = [...(waiting?.values() ?? none)].slice(0, roundMax);
      for (const { subject } of taken) waiting!.delete(subject);
      return taken;
    });
    if (doubts.length === 0) return;
    const reads = await readAside(this.channel, (aside) =>
      Promise.allSettled(doubts.map(async (doubt) => this.report(doubt, await doubt.look(aside)))),
    );
    const { send } = this.channel;
    const fromMs = Math.max(solventAtMs.get(send) ?? -Infinity, performance.now() - savedMsMax);
    solventAtMs.set(send, fromMs + roundCostMs + reads * readCostMs);
  }

  private report({ code }: Doubt, found: string | null): void {
    if (found === null || this.waiting.get(code) === null) return;
    this.waiting.set(code, null);
    const text = `book ${this.channel.book}: ${found}`;
    const texts = emitted.get(code) ?? new Set();
    if (texts.size === warningsMax || texts.has(text)) return;
    emitted.set(code, texts.add(text));
    warn({ code, text });
  }
}
