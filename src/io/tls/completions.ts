/** The rules of io.ts for completions that this layer ends itself. */
import { assert } from "../../core/assert.ts";
import { Completion, type TimerIo } from "../io.ts";

export function begin(completion: Completion): void {
  assert(!completion.busy, "a completion serves one operation at a time");
  completion.busy = true;
}

/** Only from a callback of the backend, never from inside a call by the owner. */
export function end(completion: Completion, result: number): void {
  assert(completion.busy, "an operation ends once");
  completion.busy = false;
  completion.result = result;
  completion.onDone(completion);
}

/** Ends it in the next turn, also while the backend stops. It allocates, so it is only for failures. */
export function endLater(timers: TimerIo, completion: Completion, result: number): void {
  timers.timeout(new Completion(() => end(completion, result)), 0);
}

/** Runs a function in the next turn, once however often it is asked for. */
export class NextTurn {
  private readonly completion: Completion;

  constructor(
    private readonly timers: TimerIo,
    run: () => void,
  ) {
    this.completion = new Completion(run);
  }

  request(): void {
    if (!this.completion.busy) this.timers.timeout(this.completion, 0);
  }
}
