/** The client's side of `copy_accounts` and `copy_transfers` (docs/protocol/operations.md §16). */
import type { ExtendedClient } from "../../../client/client.ts";
import type { Memory } from "../../../client/fields.ts";
import { senderOf } from "../../../client/raw-requests.ts";
import { u128IsZero } from "../../../core/u128.ts";
import { Operation } from "../../../protocol/operations.ts";
import { createResultRecord, TransferFlag, transferRecord } from "../../../protocol/records.ts";
import { newPage, type Page, recordWords } from "../history/page.ts";

export type CopyOperation = typeof Operation.copyAccounts | typeof Operation.copyTransfers;

/** Resolves with each row's status. @param page - At most one batch. A transfer with the id 0 is an expiry. */
export function sendCopies(
  client: ExtendedClient,
  operation: CopyOperation,
  page: Page,
): Promise<Uint32Array> {
  return senderOf(client)!({
    operation,
    events: page.length,
    results: page.length,
    write({ words }, first) {
      words.set(page.words, first);
      if (operation === Operation.copyAccounts) return;
      for (let at = first; at < first + page.words.length; at += recordWords) {
        if (u128IsZero(words, at))
          words[at + transferRecord.word.code]! |= TransferFlag.voidPendingTransfer << 16;
      }
    },
    read: readStatuses,
  });
}

function readStatuses({ words }: Memory, at: number, count: number): Uint32Array {
  const { size, word } = createResultRecord;
  return new Uint32Array(count).map((_, row) => words[at + (row * size) / 4 + word.status]!);
}

/** Changes nothing. @throws {RequestError} if the cluster is a TigerBeetle, or the caller lacks the right to copy. */
export async function probeCopies(client: ExtendedClient): Promise<void> {
  await sendCopies(client, Operation.copyAccounts, newPage(0));
}

/** From now on, the cluster expires holds by its own clock. */
export async function endCopies(client: ExtendedClient): Promise<void> {
  await sendCopies(client, Operation.copyTransfers, newPage(0));
}
