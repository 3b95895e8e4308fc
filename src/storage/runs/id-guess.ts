/**
 * Estimates an id's position in its block. The first ids of the block and of the next block are known, and ids are
 * usually spread evenly between them: random ids to within about √n positions, sequential ids exactly. The estimate
 * affects how much of a block is read, never what is found.
 */
import { u128Subtract } from "../../core/u128.ts";
import { entryKeyAt } from "../../native/kernels/sorted-runs/run-kernels.ts";
import { entryWordsLong } from "./options.ts";
import type { Run } from "./run.ts";

const difference = 0;
const width = 4;

export class IdGuess {
  private readonly scratch = new Uint32Array(8);

  /** The entry of `block` where the id at ids[idAt] would stand, if all were spread evenly. */
  entry(run: Run, block: number, ids: Uint32Array, idAt: number): number {
    const { scratch } = this;
    const { fences } = run;
    const firstAt = block * entryWordsLong + entryKeyAt;
    const endAt = firstAt + entryWordsLong;
    const count = run.entriesIn(block);
    u128Subtract(scratch, difference, ids, idAt, fences, firstAt);
    u128Subtract(scratch, width, fences, endAt, fences, firstAt);
    const share = toNumber(scratch, difference) / Math.max(toNumber(scratch, width), 1);
    return Math.max(0, Math.min(count - 1, Math.floor(share * count)));
  }
}

function toNumber(words: Uint32Array, at: number): number {
  return (
    ((words[at + 3]! * 0x1_0000_0000 + words[at + 2]!) * 0x1_0000_0000 + words[at + 1]!) *
      0x1_0000_0000 +
    words[at]!
  );
}
