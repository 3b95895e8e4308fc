/** Values as people write them on a command line: whole numbers and sizes. */

const ungrouped = (text: string): string => text.replace(/(?<=[0-9])_(?=[0-9])/g, "");

/** Digits, which `_` may group. Not `,` or `.`, whose meaning depends on the country. */
export function parseDecimal(text: string): bigint | undefined {
  const digits = ungrouped(text);
  // 39 digits hold 2^128 − 1; a longer text is refused before it costs anything.
  return /^[0-9]{1,39}$/.test(digits) ? BigInt(digits) : undefined;
}

const sizeUnits: Readonly<Record<string, number>> = {
  "": 1,
  b: 1,
  kib: 2 ** 10,
  mib: 2 ** 20,
  gib: 2 ** 30,
  tib: 2 ** 40,
};

/** Bytes; undefined when it is not a whole number with one of the units above, in any case. */
export function parseSize(text: string): number | undefined {
  const match = /^([0-9]{1,15})([A-Za-z]*)$/.exec(ungrouped(text));
  if (match === null) return undefined;
  const unit = sizeUnits[match[2]!.toLowerCase()];
  if (unit === undefined) return undefined;
  const bytes = Number(match[1]) * unit;
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Bytes in the largest unit that divides them: `64KiB`, `1GiB`. */
export function formatSize(bytes: number): string {
  const units = ["TiB", "GiB", "MiB", "KiB"];
  let unit = 2 ** 40;
  for (const name of units) {
    if (bytes >= unit && bytes % unit === 0) return `${bytes / unit}${name}`;
    unit /= 1024;
  }
  return `${bytes} bytes`;
}

/** Describes a replica or standby index for the user. */
export function memberText(replica: number, replicaCount: number): string {
  if (replica < replicaCount) return `replica ${replica} of ${replicaCount}`;
  return `standby ${replica} of a cluster of ${replicaCount}`;
}
