/**
 * Keeps a log readable while clients retry many times a second. Each distinct text is logged at once, and then at most
 * once per interval, with the number of repeats in between. Memory and the rate of lines are both limited.
 */

export const repeatIntervalMs = 60_000;
/** Distinct texts per interval. Six replicas with a few causes each stay well below it. */
export const distinctTextsMax = 128;

export class RepeatFilter {
  /** Ordered by `loggedAtMs`, oldest first. */
  private readonly seen = new Map<string, { readonly loggedAtMs: number; repeats: number }>();

  /** @returns The line to log, or null. */
  filter(text: string, nowMs: number): string | null {
    const earlier = this.seen.get(text);
    if (earlier !== undefined && nowMs - earlier.loggedAtMs < repeatIntervalMs) {
      earlier.repeats += 1;
      return null;
    }
    this.seen.delete(text);
    if (this.seen.size === distinctTextsMax) {
      const [oldest, { loggedAtMs }] = this.seen.entries().next().value!;
      if (nowMs - loggedAtMs < repeatIntervalMs) return null;
      this.seen.delete(oldest);
    }
    this.seen.set(text, { loggedAtMs: nowMs, repeats: 0 });
    const repeats = earlier?.repeats ?? 0;
    return repeats === 0 ? text : `${text} (and ${repeats} more since it was last logged)`;
  }
}
