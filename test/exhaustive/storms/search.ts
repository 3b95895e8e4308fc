/** Runs the storms of some seeds, and shortens the first that fails until every move is needed. */
import type { Canary } from "../../simulator/canaries/canary.ts";
import { drawStorm, type FamilyName } from "./families.ts";
import type { Storm } from "./moves.ts";
import { runStorm } from "./storm.ts";

export interface Seeds {
  readonly first: number;
  readonly count: number;
}

/** Of each family. */
export const fullSeeds: Seeds = { first: 1, count: 500 };

export function searchStorms(
  family: FamilyName,
  { first, count }: Seeds,
  canary?: Canary,
): { cases: number; failure: string | null } {
  for (let seed = first; seed < first + count; seed += 1) {
    const storm = drawStorm(family, seed);
    const failure = runStorm(storm, canary);
    if (failure === null) continue;
    return {
      cases: seed - first + 1,
      failure: `seed ${seed}\n${shortest(storm, failure, canary)}`,
    };
  }
  return { cases: count, failure: null };
}

function shortest(storm: Storm, failure: string, canary: Canary | undefined): string {
  const kindOf = (text: string | null) => text?.replace(/\d+|;.*/g, "");
  for (let index = storm.moves.length - 1; index >= 0; index -= 1) {
    const shorter = { ...storm, moves: storm.moves.toSpliced(index, 1) };
    const result = runStorm(shorter, canary);
    if (kindOf(result) === kindOf(failure)) [storm, failure] = [shorter, result!];
  }
  const { moves, ...cluster } = storm;
  return [...[cluster, ...moves].map((each) => JSON.stringify(each)), `=> ${failure}`].join("\n");
}
