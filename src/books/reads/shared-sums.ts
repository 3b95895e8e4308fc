/**
 * Reads the sums that the ledger keeps for a branch with shared limits (docs/protocol/books.md §10). That is one read,
 * however many accounts the branch has. Sums have no history, so they always show the present.
 */
import { checkReply } from "../../protocol/books/content.ts";
import { bookLimits, ItemKind } from "../../protocol/books/format.ts";
import { wideAt } from "../../protocol/books/integers.ts";
import { branchSum, sumFigureWords } from "../../protocol/books/items.ts";
import type { Currency } from "../../protocol/books/texts.ts";
import { itemsOf, type ReadChannel } from "../transport/channel.ts";

/** Of a branch in one currency. Amounts are in its smallest unit. */
export interface BranchSum {
  readonly currency: Currency;
  /** The newest of its accounts' versions. */
  readonly version: bigint;
  /** The posted debits less the posted credits. */
  readonly net: bigint;
  readonly debitsHeld: bigint;
  readonly creditsHeld: bigint;
}

function figureAt(words: Uint32Array, at: number): bigint {
  let figure = 0n;
  for (let word = sumFigureWords - 1; word >= 0; word -= 1)
    figure = (figure << 32n) | BigInt(words[at + word]!);
  return BigInt.asIntN(32 * sumFigureWords, figure);
}

/**
 * One sum for each currency in which the branch has an account, in the chart's order.
 * @param branch - Checked. It has no sums unless a pattern in `shared` is in force for it, by the chart that the channel knows.
 */
export async function readSums(channel: ReadChannel, branch: string): Promise<BranchSum[]> {
  const { rules } = channel.chart ?? (await channel.readChart());
  if (rules.shared.sideOf(branch) === null) return [];
  const query = { kind: ItemKind.readSums, text: branch, limit: bookLimits.currencies };
  return itemsOf(await channel.read(query), (reader) => {
    const { words } = reader.memory;
    const at = reader.skip(branchSum.words);
    checkReply(reader.sound);
    return {
      currency: channel.chart!.numbered(words[at + branchSum.currency]!),
      version: wideAt(words, at + branchSum.version),
      net: figureAt(words, at + branchSum.net),
      debitsHeld: figureAt(words, at + branchSum.debitsHeld),
      creditsHeld: figureAt(words, at + branchSum.creditsHeld),
    };
  });
}
