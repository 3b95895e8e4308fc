/**
 * Makes imports as cheap under vitest as they are under Node. Vitest turns each use of an imported name into a call of a
 * getter in a hash table, which V8 can neither inline nor fold. This plugin replaces the getters by their values once a
 * module has run. A module with `export let` keeps its getters, because its values change.
 */
import type { Plugin } from "vitest/config";

/** Runs at the end of each module, as text: it must not use anything else in this file. */
function settle(exports: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(exports)) {
    // A name re-exported within an import cycle has no value yet.
    if (value !== undefined) Object.defineProperty(exports, name, { value, writable: true });
  }
  // V8 gives a hash table a fixed layout when code looks through it as a prototype.
  for (const _ in Object.create(exports)) break;
}

export const plainExports: Plugin = {
  name: "plain-exports",
  enforce: "post",
  transform(code, id) {
    if (!id.endsWith(".ts") || /^export let /m.test(code)) return null;
    return { code: `${code}\n;(${settle})(__vite_ssr_exports__);\n`, map: null };
  },
};
