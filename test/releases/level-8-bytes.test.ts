// @module-tag quick
/**
 * What no log of level 8 shows: starts, marks, verdicts, refusals, the name of the history, and rows beyond 32 bits.
 * Replicas of one release would share a changed layout, so each field has its own value here, and the bytes are written
 * out.
 *
 * If a test here fails, do not update its bytes: files and peers of 0.6.0 have them.
 */
import { expect, test } from "vitest";
import { historyName } from "../../src/consensus/clients/history-name.ts";
import { bookAccountWords, pointAtSum } from "../../src/ledger/books/book-accounts.ts";
import { notesLayout, peerNoteAt, peerNoteLayout } from "../../src/wal/file-notes.ts";
import { writeHistory } from "../../src/wal/history.ts";
import { Refusal } from "../../src/wal/refusal.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { turnIntoHistoryNotice } from "../../src/wire/history-notice.ts";
import { startLayout, Verdict, viewStartLayout } from "../../src/wire/replica-headers.ts";
import {
  PingFields,
  ViewFields,
  writePing,
  writePong,
  writeView,
} from "../../src/wire/replica-messages.ts";
import { formatted, openSuperblock, smallFormat } from "../wal/harness.ts";
import { frameOf } from "../wire/bytes.ts";

const { cluster } = smallFormat;

const start = new Uint32Array(4);
start[startLayout.word.count] = 0x11;
start[startLayout.word.id] = 0x12;
start[startLayout.word.base] = 0x13;
start[startLayout.word.mark] = 0x14;
const startBytes = "11000000 12000000 13000000 14000000";

/** Only the last of the six views has a first op. */
const viewStarts = new Uint32Array(18);
viewStarts[15 + viewStartLayout.word.view] = 0x21;
viewStarts.set([0x22, 0x23], 15 + viewStartLayout.word.op);
const viewStartsBytes = `${zeros(60)} 21000000 22000000 23000000`;

function zeros(bytes: number): string {
  return hex(new Uint8Array(bytes));
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex").match(/.{8}/g)!.join(" ");
}

/** A file of this version that was restored. */
function restoredFile(replicaCount: number, fileVersion = 8) {
  const io = formatted(1, {}, { ...smallFormat, replicaCount });
  const superblock = openSuperblock(io);
  const { formatVersion, fileId, history } = superblockLayout.word;
  const change = (words: Uint32Array): void => {
    words[formatVersion] = fileVersion;
    words.set([0x01, 0x02], fileId);
    writeHistory(words, history, { id: [0x51, 0x63], sessionsEndedOp: 0 });
  };
  superblock.rewrite(change, () => {});
  io.run();
  return { io, superblock };
}

test("the notes of a file have their bytes in its superblock", () => {
  const { io, superblock } = restoredFile(3);
  const { notes } = superblock;
  const { word } = notesLayout;
  notes[word.anchorView] = 0x31;
  notes.set([0x32, 0x33], word.anchorOp);
  notes.set([0x34, 0x35, 0x36, 0x37], word.anchorChecksum);
  notes.set(start, word.start);
  notes.set(viewStarts, word.viewStarts);
  notes[peerNoteAt(5) + peerNoteLayout.word.file] = 0x41;
  notes[peerNoteAt(5) + peerNoteLayout.word.replacement] = 1;
  notes.set(start, peerNoteAt(5) + peerNoteLayout.word.start);
  superblock.updateRefused(Refusal.oldCopy, () => {});
  io.run();
  expect(hex(io.peek(260, 272))).toBe(
    [
      "01000000 02000000 02000000",
      "31000000 32000000 33000000 34000000 35000000 36000000 37000000",
      startBytes,
      viewStartsBytes,
      `${zeros(120)} 41000000 01000000 ${startBytes}`,
    ].join(" "),
  );
});

test("a ping and a pong have a start, and a view has the first ops of views", () => {
  const [ping, pong, view] = [frameOf(256), frameOf(256), frameOf(1536)];
  const pingFields = new PingFields();
  pingFields.start.set(start);
  pingFields.unvetted = true;
  writePing(ping.bytes, ping.words, cluster, 1, 0, pingFields);
  expect(hex(ping.bytes.subarray(208))).toBe(`${startBytes} 01000000 ${zeros(28)}`);

  const wall = new Uint32Array(2);
  writePong(pong.bytes, pong.words, cluster, 1, 0, ping.words, wall, Verdict.oldCopy, start);
  expect(hex(pong.bytes.subarray(144))).toBe(`03000000 00000000 ${startBytes} ${zeros(88)}`);

  const viewFields = new ViewFields();
  viewFields.viewStarts.set(viewStarts);
  writeView(view.bytes, view.words, cluster, 1, 0, viewFields, 1);
  expect(hex(view.bytes.subarray(172, 256))).toBe(`${viewStartsBytes} ${zeros(12)}`);
});

test("an account has the rows of its sums in its last bytes", () => {
  const account = new Uint32Array(bookAccountWords);
  for (let slot = 0; slot < 4; slot += 1)
    pointAtSum(account, 0, slot, (0x0a + slot) * 2 ** 32 + slot);
  expect(hex(new Uint8Array(account.buffer))).toBe(
    `${zeros(108)} 01000000 02000000 03000000 04000000 0a0b0c0d`,
  );
});

test("verdicts and refusals keep their numbers", () => {
  expect(Verdict).toMatchObject({
    accepted: 0,
    anotherFile: 1,
    replaced: 2,
    oldCopy: 3,
    inUse: 4,
    admitted: 5,
  });
  expect(Refusal).toMatchObject({ none: 0, replaced: 1, oldCopy: 2, inUse: 3, contradicted: 4 });
});

test.each([
  [3, "01000000 51000000 63000000"],
  [1, "01000000 50000000 61000000"],
])("in a cluster of %i, a file names its history, also before a raise", (replicaCount, bytes) => {
  const name = historyName(restoredFile(replicaCount).superblock)!;
  expect(historyName(restoredFile(replicaCount, 7).superblock)).toEqual(name);
  const notice = frameOf(256);
  turnIntoHistoryNotice(notice, name);
  expect(hex(notice.bytes.subarray(140, 152))).toBe(bytes);
});
