/**
 * Tells the new cluster of a move from the old one. Their records cannot: either may have gained some since. So a move
 * leaves a *receipt* in the new cluster, which is a transfer id that it uses up. That changes no record, survives a
 * restore, and is not copied by a later move.
 *
 * The ids follow from the newest rows that were moved. The old cluster may have got the same rows by a move itself.
 * A TigerBeetle cannot be the new cluster, so a move from one needs no receipt.
 *
 * Invariant: after a move, the new cluster has more receipts for those rows than the old one.
 */
import { createHash } from "node:crypto";
import type { ExtendedClient } from "../../../client/client.ts";
import { CreateTransferStatus } from "../../../client/records.ts";
import type { NewTransfer } from "../../../client/schema.ts";
import { isTigerBeetle } from "../tigerbeetle.ts";
import type { Noun } from "./compare.ts";

interface Sides {
  readonly source: ExtendedClient;
  readonly target: ExtendedClient;
}

/** The timestamps of the newest rows that both sides have, or 0. */
type Borders = Readonly<Record<Noun, bigint>>;

function receiptId({ account, transfer }: Borders, number: number): bigint {
  const hash = createHash("sha256").update(`receipt ${number} of a move ${account} ${transfer}`);
  return BigInt(`0x${hash.digest("hex").slice(0, 32)}`);
}

/** No account has such an id, so the transfer fails and uses up its own. */
function receipt(id: bigint): NewTransfer {
  return { id, debit_account_id: id, credit_account_id: 1n, amount: 0n, ledger: 1, code: 1 };
}

async function countReceipts(side: ExtendedClient, borders: Borders): Promise<number> {
  for (let count = 0; ; count += 1) {
    // With the account 0, it fails in a way that leaves a free id free.
    const probe = { ...receipt(receiptId(borders, count)), debit_account_id: 0n };
    const [result] = await side.createTransfers([probe]);
    if (result!.status !== CreateTransferStatus.id_already_failed) return count;
  }
}

export async function leaveReceipt({ source, target }: Sides, borders: Borders): Promise<void> {
  if (await isTigerBeetle(source)) return;
  const ids = Array.from({ length: 1 + (await countReceipts(source, borders)) }, (_, number) =>
    receiptId(borders, number),
  );
  await target.createTransfers(ids.map(receipt));
}

/**
 * For sides that share the rows up to the borders: whether the target is the one that got them from the other.
 * @param hasLaterRows - Of the target. Without any, the direction of a move by 0.3.0, which left no receipt, is harmless.
 */
export async function wasMovedTo(
  { source, target }: Sides,
  borders: Borders,
  hasLaterRows: boolean,
): Promise<boolean> {
  if (await isTigerBeetle(source)) return true;
  const [before, after] = [
    await countReceipts(source, borders),
    await countReceipts(target, borders),
  ];
  return after > before || (before === 0 && borders.account > 0n && !hasLaterRows);
}
