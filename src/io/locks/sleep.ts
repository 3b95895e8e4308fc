/** Never notified, so waiting on it is a sleep. */
const word = new Int32Array(new SharedArrayBuffer(4));

/** Blocks the thread. For startup, when nothing else is running yet. */
export function sleep(ms: number): void {
  Atomics.wait(word, 0, 0, ms);
}
