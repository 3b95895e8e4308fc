/**
 * Lets `toEqual` recognise equal typed arrays with one comparison of memory. Vitest walks them element by element, which
 * takes seconds for a megabyte. Arrays that differ still take that path, so verdicts and messages stay the same.
 */
import { expect } from "vitest";

const bytesOf = (view: ArrayBufferView) =>
  new Uint8Array(view.buffer, view.byteOffset, view.byteLength);

expect.addEqualityTesters([
  (a: unknown, b: unknown) => {
    if (!ArrayBuffer.isView(a) || !ArrayBuffer.isView(b)) return undefined;
    if (a.constructor !== b.constructor || a.byteLength === 0) return undefined;
    return Buffer.compare(bytesOf(a), bytesOf(b)) === 0 ? true : undefined;
  },
]);
