/** Never notified, so waiting on it is a sleep. */
const word = new Int32Array(new SharedArrayBuffer(4));

/** Blocks the thread: for start-up, where nothing else is under way yet. */
export function sleep(ms: number): void {
  Atomics.wait(word, 0, 0, ms);
}
