/** Helpers for the tests of the checkers: run a correct course, then corrupt its messages. */
import { Course } from "./course.ts";
import { seal } from "./ideal.ts";

export function course(requests = 60, seed = 1): Course {
  const made = new Course(seed);
  made.run(requests);
  return made;
}

/** A copy with a changed field, sealed again. */
export function changed(message: Uint8Array, change: (view: DataView, bytes: Uint8Array) => void) {
  const bytes = message.slice();
  change(new DataView(bytes.buffer), bytes);
  seal(bytes);
  return bytes;
}

export function addTo(at: number, amount: bigint) {
  return (view: DataView): void => {
    view.setBigUint64(at, view.getBigUint64(at, true) + amount, true);
  };
}
