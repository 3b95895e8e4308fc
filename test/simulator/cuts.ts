/**
 * The parts of a seed that are left out, by hand or by `shrink/`. The rest stays as unchanged as possible: faults are
 * those of the whole seed (`moments.ts`), and each client starts with the same requests.
 */

/** Faults of messages and connections, which are too many to have numbers. */
export const messageFaultKinds = [
  "loss",
  "duplication",
  "reordering",
  "corruption",
  "reset",
] as const;

export interface KeptFaults {
  /** By their numbers in the whole seed. */
  readonly numbers: readonly number[];
  /** Some of `messageFaultKinds`. */
  readonly kinds: readonly string[];
}

export interface Cuts {
  /** Only this many clients send requests, counted from the first. */
  readonly clients?: number | undefined;
  /** The log is to become so long, and no longer. */
  readonly ops?: number | undefined;
  /** Faults strike for at most this many seconds. */
  readonly safety?: number | undefined;
  /** Faults strike this many seconds earlier than in the whole seed. The time before them is left out. */
  readonly earlier?: number | undefined;
  /** All others are left out. */
  readonly faults?: KeptFaults | undefined;
}

export function isCut(cuts: Cuts | undefined): cuts is Cuts {
  return cuts !== undefined && Object.values(cuts).some((value) => value !== undefined);
}

/**
 * Parses `--faults`: "none", or the faults to keep, separated by commas.
 * @returns What is wrong, if anything is.
 */
export function parseFaults(text: string): KeptFaults | string {
  const numbers: number[] = [];
  const kinds: string[] = [];
  if (text === "none") return { numbers, kinds };
  for (const part of text.split(",")) {
    if (/^[1-9][0-9]{0,8}$/.test(part)) numbers.push(Number(part));
    else if ((messageFaultKinds as readonly string[]).includes(part)) kinds.push(part);
    else return part;
  }
  return { numbers, kinds };
}

/** The options that ask for these cuts. */
export function cutOptions({ clients, ops, safety, earlier, faults }: Cuts): string[] {
  const options: string[] = [];
  if (clients !== undefined) options.push(`--clients=${clients}`);
  if (ops !== undefined) options.push(`--ops=${ops}`);
  if (safety !== undefined) options.push(`--safety=${safety}`);
  if (earlier !== undefined) options.push(`--earlier=${earlier}`);
  if (faults !== undefined) {
    const kept = [...faults.numbers, ...faults.kinds];
    options.push(`--faults=${kept.length === 0 ? "none" : kept.join(",")}`);
  }
  return options;
}
