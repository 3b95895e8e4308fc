/**
 * Keeps rows of other ledgers out of a reply, on the connection through which it leaves and by the rights of that
 * moment. Another replica may have admitted the request, under another access file.
 *
 * A lookup loses its foreign rows, as if they did not exist. So do the queries of one account, all of whose rows are in
 * the account's ledger. Any other query is never shortened, because a short page means "end": it is withheld, and the
 * client's retry is rejected.
 *
 * A balance has no ledger field. The state machine writes the ledger into its reserved bytes for this filter
 * (`marksBalances`), and no balance leaves with that mark.
 */
import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { Action, operationAction } from "../../ledger/action.ts";
import { finishReply } from "../../protocol/body.ts";
import { multiBatchCount, multiBatchElements, subBatchesMax } from "../../protocol/multi-batch.ts";
import { operationMultiBatch, operationResultSize } from "../../protocol/operations.ts";
import { balanceLedgerWord, transferRecord } from "../../protocol/records.ts";
import { frame, replyHeader } from "../../wire/header.ts";
import type { Ledgers } from "./identity.ts";

export const Filtered = { unchanged: 0, changed: 1, withheld: 2 } as const;

const rowWords = transferRecord.size / 4;
const ledgerWord = transferRecord.word.ledger;

export class ReplyRules {
  private readonly counts = new Uint16Array(subBatchesMax);

  /** @returns A `Filtered`. The caller seals a changed reply again. A withheld one may be garbled. */
  filter(read: Ledgers, reply: Message): number {
    const action = operationAction[reply.bytes[replyHeader.at.operation]!];
    switch (action) {
      case Action.none:
      case Action.noop:
      case Action.createAccounts:
      case Action.createTransfers:
        return Filtered.unchanged;
      case Action.getAccountBalances:
        this.keepRows(read, reply, true);
        return Filtered.changed;
      case Action.lookupAccounts:
      case Action.lookupTransfers:
      case Action.getAccountTransfers:
        if (read.isAll) return Filtered.unchanged;
        return this.keepRows(read, reply, false) ? Filtered.unchanged : Filtered.changed;
      case Action.queryAccounts:
      case Action.queryTransfers:
        if (read.isAll) return Filtered.unchanged;
        return this.keepRows(read, reply, false) ? Filtered.unchanged : Filtered.withheld;
      default:
        assert(action === Action.getChangeEvents, "every operation has a rule");
        return read.isAll ? Filtered.unchanged : Filtered.withheld;
    }
  }

  /** Moves the allowed rows together. Returns true if that is all of them. */
  private keepRows(read: Ledgers, reply: Message, marked: boolean): boolean {
    const { bytes, words } = reply;
    const operation = bytes[replyHeader.at.operation]!;
    assert(operationResultSize[operation] === 4 * rowWords, "these rows have one size");
    const bodySize = reply.size - headerSize;
    const batched = operationMultiBatch[operation] === 1;
    const subBatches = batched ? multiBatchCount(bytes, headerSize, bodySize) : 1;
    const ledgerAt = marked ? balanceLedgerWord : ledgerWord;
    let from = headerWords;
    let to = headerWords;
    for (let index = 0; index < subBatches; index += 1) {
      const rows = batched
        ? multiBatchElements(bytes, headerSize, bodySize, index)
        : bodySize / (4 * rowWords);
      const start = to;
      for (const end = from + rows * rowWords; from < end; from += rowWords) {
        if (!read.hasAt(words, from + ledgerAt)) continue;
        if (marked) words[from + ledgerAt] = 0;
        if (to !== from) words.copyWithin(to, from, from + rowWords);
        to += rowWords;
      }
      this.counts[index] = (to - start) / rowWords;
    }
    if (to === from) return true;
    const kept = (to - headerWords) / rowWords;
    const size = finishReply(operation, bytes, headerSize, kept, this.counts, subBatches);
    words[frame.word.size] = headerSize + size;
    return false;
  }
}
