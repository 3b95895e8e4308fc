/**
 * Saves and restores objects in place, so that a search can try every move from one state of the real code without
 * replaying its history.
 *
 * It follows fields, arrays and typed arrays, and takes frozen objects for constants. It cannot see the variables of a
 * closure, so a step that keeps its progress there (opening a file, for example) must end within one move.
 * An object that is in use may be reachable only through a callback, so those found at the first snapshot always count.
 */
import { assert } from "../../../src/core/assert.ts";

type Fields = Record<string, unknown>;

/**
 * @param root - At rest.
 * @returns A function that takes a snapshot. Its result puts everything back, as often as it is called.
 */
export function snapshots(root: object): () => () => void {
  const atRest = new Set<object>([root]);
  snapshot(atRest);
  return () => snapshot(new Set(atRest));
}

/** Adds all that it reaches to `found`. */
function snapshot(found: Set<object>): () => void {
  const objects: [Fields, string[], unknown[]][] = [];
  const arrays: [unknown[], unknown[]][] = [];
  const memories: [Uint8Array, Uint8Array][] = [];
  // The set grows meanwhile.
  for (const object of found) {
    if (object instanceof ArrayBuffer) {
      const bytes = new Uint8Array(object);
      memories.push([bytes, bytes.slice()]);
      continue;
    }
    assert(!(object instanceof Map || object instanceof Set), "collections are not saved");
    const values = Object.values(object);
    if (Array.isArray(object)) arrays.push([object, object.slice()]);
    else objects.push([object as Fields, Object.keys(object), values]);
    for (const value of values) {
      if (typeof value !== "object" || value === null) continue;
      if (ArrayBuffer.isView(value)) found.add(value.buffer);
      else if (!Object.isFrozen(value)) found.add(value);
    }
  }
  return () => {
    for (const [object, keys, values] of objects) {
      for (let index = 0; index < keys.length; index += 1) {
        if (object[keys[index]!] !== values[index]) object[keys[index]!] = values[index];
      }
    }
    for (const [array, values] of arrays) {
      array.length = values.length;
      for (let index = 0; index < values.length; index += 1) array[index] = values[index];
    }
    for (const [bytes, saved] of memories) bytes.set(saved);
  };
}
