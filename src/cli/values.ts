/** Values as people write them on a command line: whole numbers and sizes. */

/** Digits only, without `_` or `,`: there is one way to write a number. */
export function parseDecimal(text: string): bigint | undefined {
  // 39 digits hold 2^128 − 1; a longer text is refused before it costs anything.
  return /^[0-9]{1,39}$/.test(text) ? BigInt(text) : undefined;
}

const sizeUnits: Readonly<Record<string, number>> = {
  "": 1,
  B: 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
};

/** Bytes; undefined when it is not a whole number with one of the units above. */
export function parseSize(text: string): number | undefined {
  const match = /^([0-9]{1,15})([A-Za-z]*)$/.exec(text);
  if (match === null) return undefined;
  const unit = sizeUnits[match[2]!];
  if (unit === undefined) return undefined;
  const bytes = Number(match[1]) * unit;
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Describes a replica or standby index for the user. */
export function memberText(replica: number, replicaCount: number): string {
  if (replica < replicaCount) return `replica ${replica} of ${replicaCount}`;
  return `standby ${replica} of a cluster of ${replicaCount}`;
}
