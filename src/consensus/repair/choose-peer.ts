/** Chooses the peer to ask for data that any replica may have. */
import { assert, unreachable } from "../../core/assert.ts";
import type { Prng } from "../../core/prng.ts";

/**
 * Returns a random voting peer. Avoids `last`, the peer that failed to help, unless it is the only one.
 */
export function choosePeer(
  options: { readonly prng: Prng; readonly replica: number; readonly replicaCount: number },
  last: number,
): number {
  const { prng, replica, replicaCount } = options;
  const others = replica < replicaCount ? replicaCount - 1 : replicaCount;
  assert(others > 0, "there is a peer to ask");
  const exclude = last !== -1 && others > 1;
  let choice = prng.below(others - (exclude ? 1 : 0));
  for (let peer = 0; peer < replicaCount; peer += 1) {
    if (peer === replica || (exclude && peer === last)) continue;
    if (choice === 0) return peer;
    choice -= 1;
  }
  unreachable("there are others");
}
