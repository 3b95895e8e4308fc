/** Writes the prepares that a primary logs by itself. They have no client and no reply. */

import { assert } from "../../core/assert.ts";
import type { FormatSettings } from "../../core/format-level.ts";
import { headerSize } from "../../core/limits.ts";
import { u64WriteNumber, u128Copy } from "../../core/u128.ts";
import { Operation } from "../../protocol/operations.ts";
import type { Memory } from "../../wal/headers.ts";
import { beginHeader, sealHeader } from "../../wire/build.ts";
import { noExpiry, writeExpiryRows } from "../../wire/expiry.ts";
import { Command, frame, prepareHeader } from "../../wire/header.ts";
import { upgradeBody, writePrepareLevel, writeUpgrade } from "../../wire/upgrade.ts";
import type { PrepareFields } from "../clients/request-queue.ts";

/** Bytes of the largest. */
export const ownPrepareSizeMax = headerSize + upgradeBody.size;

/**
 * Writes a sealed `upgrade` op that sets these settings, or a pulse if there are none.
 * @param stepRows - For a pulse that only ends holds of books.
 */
export function writeOwnPrepare(
  { bytes, words }: Memory,
  fields: PrepareFields,
  upgrade: FormatSettings | null,
  stepRows = noExpiry,
): void {
  const level = upgrade === null ? fields.level : upgrade.level.number;
  assert(level >= fields.level, "levels never fall along a log");
  const bodySize = upgrade === null ? 0 : upgradeBody.size;
  beginHeader(bytes, words, 0, Command.prepare, fields.cluster, bodySize);
  words[frame.word.view] = fields.view;
  bytes[frame.at.replica] = fields.replica;
  u128Copy(words, prepareHeader.word.parent, fields.parent, 0);
  u128Copy(words, prepareHeader.word.checkpointId, fields.checkpointId, 0);
  u64WriteNumber(words, prepareHeader.word.op, fields.op);
  u64WriteNumber(words, prepareHeader.word.commit, fields.commit);
  words[prepareHeader.word.timestamp] = fields.timestamp[0]!;
  words[prepareHeader.word.timestamp + 1] = fields.timestamp[1]!;
  bytes[prepareHeader.at.operation] = upgrade === null ? Operation.pulse : Operation.upgrade;
  bytes[prepareHeader.at.requests] = 1;
  writePrepareLevel(bytes, level);
  if (upgrade === null) writeExpiryRows(bytes, stepRows);
  else writeUpgrade(words, upgrade);
  sealHeader(bytes, words, 0);
}
