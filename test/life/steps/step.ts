/** A step is one thing that an operator does, by the manual. It runs real commands, and judges what they print. */
import type { Life } from "../life.ts";
import type { Weighted } from "../workload.ts";

export interface Step extends Weighted {
  /** Default: always. */
  readonly isPossible?: (life: Life) => boolean;
  /** Leaves a serving cluster and its model in the life. */
  run(life: Life): Promise<void>;
}
