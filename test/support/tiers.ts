/**
 * Which command runs a test file. The file says so itself, with a module tag of Vitest in its first line:
 *
 *   quick     `npm test`               about a second of processor time, on any machine and at any speed
 *   no tag    `npm run test:long`      all other files that CI runs
 *   nightly   `npm run test:nightly`   slow files, of features that have other tests in CI
 *
 * Nightly and release runs take the files of all tiers, and more of each file (sweeps.ts).
 */
export const tiers = ["quick", "long", "nightly"] as const;
export type Tier = (typeof tiers)[number];

/** @throws if the tag is misspelt or misplaced, which would change the tier unnoticed. */
export function tierOf(path: string, text: string): Tier {
  const tags = text.match(/@module-tag/g) ?? [];
  if (tags.length === 0) return "long";
  const tier = /^\/\/ @module-tag (quick|nightly)\r?\n/.exec(text)?.[1];
  if (tier === undefined || tags.length > 1) {
    throw new Error(`${path} may have one module tag, 'quick' or 'nightly', in its first line.`);
  }
  return tier as Tier;
}
