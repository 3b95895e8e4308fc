/** The settings of a backup unless its user gives others. Apart from the recorder, so that `--help` need not load that. */

export const backupDefaults = {
  intervalMs: 5000,
  baseEveryMs: 6 * 3_600_000,
  baseBytesPerSecond: 64 * 2 ** 20,
  scrubBytesPerSecond: 4 * 2 ** 20,
  patienceMs: 10_000,
} as const;
