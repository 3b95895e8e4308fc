/**
 * Some seeds number their rows from just below 2^31, 2^32 or the limits, so that every fault meets wide row numbers.
 *
 * Such a storage is at level 8 before its log is, which no real one can be. So clients and faults wait for the
 * raise (phases.ts), and the ops before it are exempt from the check of settings.
 */
import { levelLatest } from "../../../src/core/format-level.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { type CutPosition, positionZero } from "../../../src/storage/runs/cut-position.ts";
import { logarithmicRange } from "../streams.ts";

/** No mixed seed can reach it: a trial numbers its rows from 0. */
export const largeRowsSituation =
  "levels: a checkpoint has transfers on both sides of 2^31 or 2^32";

/** A raise needs two rounds of answers from all members, which more loss would delay for minutes. */
const lossMax = 0.05;

/** The first row numbers of a seed whose members all allow the raise from the start. */
export function drawOrigin(random: Prng, loss: number): CutPosition {
  if (!random.chance(0.4) || loss > lossMax) return positionZero;
  const below = (limit: number, rows: number): number =>
    [2 ** 31, 2 ** 32, limit - 2 ** 32][random.below(3)]! - logarithmicRange(random, 1, rows);
  const { transfersMax, accountsMax } = levelLatest;
  return {
    ...positionZero,
    transfers: below(transfersMax, 300),
    usedUpIds: below(transfersMax, 20),
    accounts: below(accountsMax, 10),
  };
}
