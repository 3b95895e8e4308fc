/** Random choices. */
import type { Prng } from "../../src/core/prng.ts";

export function pick<T>(random: Prng, list: readonly T[]): T {
  return list[random.below(list.length)]!;
}

/** Draws every item once before it repeats any, so that even a short run has them all. */
export function deck<T>(random: Prng, items: readonly T[]): () => T {
  const left: T[] = [];
  return () => {
    if (left.length === 0) left.push(...items);
    return left.splice(random.below(left.length), 1)[0]!;
  };
}
