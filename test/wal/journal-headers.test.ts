// @module-tag quick
/** The states of journal slots when headers of other replicas are installed or the log is truncated. */

import { describe, expect, test } from "vitest";
import type { Journal } from "../../src/wal/journal.ts";
import { PrepareRead } from "../../src/wal/prepare-reads.ts";
import type { RecordedLog } from "../../src/wal/recorded-log.ts";
import { failOnFatal } from "./harness.ts";
import { Chain, image, layout, nothing, open, read } from "./journal-setup.ts";

/** The record of a log of this view that ends with the journal's header of this op. */
function endingAt(journal: Journal, op: number, logView: number): RecordedLog {
  const viewHeaders = journal.headers.slice(journal.headerAt(op));
  return { logView, commitMax: 0, viewHeaders, viewHeaderCount: 1 };
}

describe("headers of others", () => {
  test("an installed header is dirty until its prepare is written", () => {
    const io = image.clone(1);
    const journal = open(io, failOnFatal, false);
    const prepare = new Chain(journal).next();
    journal.installHeader(prepare.words, 0);
    expect(journal.hasHeader(1)).toBe(true);
    expect(journal.isDirty(1)).toBe(true);
    expect(journal.isFaulty(1)).toBe(false);
    expect(read(io, journal, prepare)[0]).toBe(PrepareRead.missing);
    journal.writePrepare(prepare, nothing);
    io.run();
    expect(journal.isDirty(1)).toBe(false);
    journal.installHeader(prepare.words, 0);
    expect(journal.hasPrepare(1)).toBe(true);
  });

  test("a header that replaces another and comes back finds its prepare", () => {
    const io = image.clone(1);
    const journal = open(io, failOnFatal, false);
    const prepare = new Chain(journal).next();
    const other = new Chain(journal).next(1000, 2, 5);
    journal.writePrepare(prepare, nothing);
    io.run();
    journal.installHeader(other.words, 0);
    expect(journal.isDirty(1)).toBe(true);
    expect(journal.hasPrepareOf(1, prepare.words, 0)).toBe(false);
    journal.installHeader(prepare.words, 0);
    expect(journal.hasPrepareOf(1, prepare.words, 0)).toBe(true);
  });

  test("a header that changes under a write stays dirty after it", () => {
    const io = image.clone(1);
    const journal = open(io, failOnFatal, false);
    const prepare = new Chain(journal).next();
    const other = new Chain(journal).next(1000, 2, 5);
    journal.writePrepare(prepare, nothing);
    journal.installHeader(other.words, 0);
    io.run();
    expect(journal.isDirty(1)).toBe(true);
    journal.writePrepare(other, nothing);
    io.run();
    expect(journal.hasPrepareOf(1, other.words, 0)).toBe(true);
  });

  test("a lost prepare stays faulty until it is written, whatever header comes", () => {
    const io = image.clone(1);
    const first = open(io, failOnFatal, false);
    const prepare = new Chain(first).next();
    first.writePrepare(prepare, nothing);
    io.run();
    io.flip(layout.prepareAt(1) + 30, 1);
    const journal = open(io.afterKill(1), failOnFatal, false);
    expect([journal.isFaulty(1), journal.isDirty(1), journal.hasHeader(1)]).toEqual([
      true,
      true,
      true,
    ]);
    journal.installHeader(new Chain(journal).next(1000, 2, 5).words, 0);
    expect(journal.isFaulty(1)).toBe(true);
    journal.installHeader(prepare.words, 0);
    expect([journal.isFaulty(1), journal.isDirty(1)]).toEqual([true, true]);
  });

  test("a lost prepare stays lost when a log ends before it and the next one has it again", () => {
    const io = image.clone(1);
    const first = open(io, failOnFatal, false);
    const chain = new Chain(first);
    const prepares = [chain.next(), chain.next()].map((prepare) => {
      first.writePrepare(prepare, nothing);
      return prepare.words.slice();
    });
    io.run();
    io.flip(layout.prepareAt(2) + 30, 1);
    for (const forget of ["above", "stale"]) {
      const journal = open(io.afterKill(1), failOnFatal, false);
      if (forget === "above") journal.removeAbove(1);
      else journal.removeCutOff(endingAt(journal, 1, 9));
      expect(journal.hasHeader(2)).toBe(false);
      journal.installHeader(prepares[1]!, 0);
      expect([journal.hasPrepare(2), journal.isFaulty(2)]).toEqual([false, true]);
    }
  });

  test("what was prepared after the log view is not of its log", () => {
    const io = image.clone(1);
    const journal = open(io, failOnFatal, false);
    const chain = new Chain(journal);
    for (const view of [1, 1, 2, 3]) journal.writePrepare(chain.next(0, view), nothing);
    io.run();
    journal.removeCutOff(endingAt(journal, 1, 2));
    expect([1, 2, 3, 4].map((op) => journal.hasHeader(op))).toEqual([true, false, true, false]);
  });

  test("a log that ends earlier forgets what lay beyond", () => {
    const io = image.clone(1);
    const journal = open(io, failOnFatal, false);
    const chain = new Chain(journal);
    for (let op = 1; op <= 6; op += 1) journal.writePrepare(chain.next(), nothing);
    io.run();
    journal.removeAbove(4);
    expect([4, 5, 6].map((op) => journal.hasHeader(op))).toEqual([true, false, false]);
    expect(journal.hasPrepare(5)).toBe(false);
    expect(journal.chainIntact(4)).toBe(true);
    expect(journal.chainIntact(5)).toBe(false);
  });
});
