/** The settings of a backup unless its user gives others. Apart from the recorder, so that `--help` need not load that. */

export const backupDefaults = {
  intervalMs: 5000,
  baseEveryMs: 6 * 3_600_000,
  joinEveryMs: 3_600_000,
  baseBytesPerSecond: 64 * 2 ** 20,
  scrubBytesPerSecond: 4 * 2 ** 20,
  patienceMs: 10_000,
} as const;

const joinEveryMsMin = 2000;

/** Joining has no option of its own. It speeds up with the bases, as pruning does. */
export function joinEveryMsFor(baseEveryMs: number): number {
  return Math.min(Math.max(Math.ceil(baseEveryMs / 2), joinEveryMsMin), backupDefaults.joinEveryMs);
}
