/**
 * How often each situation came up in the seed that runs: a process runs one at a time. Situations are registered
 * with their names before the first seed, so that one which never comes is known as well, with 0.
 */
import type { Counts } from "../trace.ts";

const names: string[] = [];
const numbers = new Map<string, number>();
const hits: number[] = [];

/** @returns The number to count it by. The same name has the same number. */
export function situation(name: string): number {
  const known = numbers.get(name);
  if (known !== undefined) return known;
  const number = names.length;
  names.push(name);
  hits.push(0);
  numbers.set(name, number);
  return number;
}

let step = 1;

export function hit(number: number): void {
  hits[number]! += step;
}

/** Runs production code for a checker. What it reaches, no replica has reached. */
export function uncounted<Result>(body: () => Result): Result {
  const before = step;
  step = 0;
  try {
    return body();
  } finally {
    step = before;
  }
}

/** A seed begins. */
export function beginCoverage(): void {
  hits.fill(0);
}

/** What the seed has reached so far; 0 for what it has not. */
export function takeCoverage(): Counts {
  return Object.fromEntries(names.map((name, number) => [name, hits[number]!]));
}
