/**
 * Lets a checker watch a method of the product: `journal.open = watched(journal.open, { before: … })`.
 *
 * Invariant: the method gets every argument, and its caller gets the result and every argument of a callback, whichever
 * of them the checker names. So a parameter that the product gains later is not lost in the simulator.
 */
import { assert } from "../../src/core/assert.ts";

type CallbackArguments<Args> = Args extends [...unknown[], (...values: infer Values) => void]
  ? Values
  : never;

interface Watch<Args extends unknown[], Result> {
  readonly before?: (...args: Args) => void;
  readonly after?: (result: Result, ...args: Args) => void;
  /** For a method whose last argument is a callback. Runs before the method. Its result precedes the callback. */
  readonly done?: (...args: Args) => (...values: CallbackArguments<Args>) => void;
}

export function watched<Args extends unknown[], Result>(
  method: (...args: Args) => Result,
  { before, after, done }: NoInfer<Watch<Args, Result>>,
): (...args: Args) => Result {
  return function (this: unknown, ...args) {
    before?.(...args);
    const result = method.apply(this, done === undefined ? args : preceded(args, done(...args)));
    after?.(result, ...args);
    return result;
  };
}

function preceded<Args extends unknown[]>(
  args: Args,
  first: (...values: CallbackArguments<Args>) => void,
): Args {
  const callback = args.at(-1);
  assert(typeof callback === "function", "the last argument is a callback");
  const both = (...values: CallbackArguments<Args>): unknown => {
    first(...values);
    return callback(...values);
  };
  return [...args.slice(0, -1), both] as Args;
}
