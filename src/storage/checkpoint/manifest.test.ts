// @module-tag quick
/** A manifest may come from a peer, so its numbers are checked before anything is sized by them. */
import { expect, test } from "vitest";
import { formatLevel, levelLatest, settingsOf } from "../../core/format-level.ts";
import { indexRefs } from "../format.ts";
import { IndexesState } from "../runs/index-state.ts";
import { runConstantsDefault } from "../runs/options.ts";
import { type AppendPart, CheckpointState } from "./checkpoint-state.ts";
import { decodeManifest, encodeManifest, manifestWords } from "./manifest.ts";

function emptyState(level = levelLatest): CheckpointState {
  const state = new CheckpointState(new IndexesState(runConstantsDefault));
  state.settings = settingsOf(level);
  state.indexes.masksFrom = 0;
  return state;
}

function partOf(state: CheckpointState, name: string): AppendPart {
  return state.append.find((part) => part.name === name)!;
}

/** The sealed sheets that a reader derives for a table with one row more than `full` sheets, or null if it refuses. */
function sealedSheets(
  name: string,
  full: number,
  open: number,
  level = levelLatest,
): number | null {
  const written = emptyState(level);
  const part = partOf(written, name);
  part.rows = full * part.rowsPerSheet + 1;
  part.sheets = full - open;
  part.tailRef[0] = 1;
  for (let sheet = 0; sheet < part.sheets; sheet += indexRefs) {
    part.indexRefs.push(2, new Uint32Array(4), 0);
  }
  written.manifest.resize(manifestWords(written) * 4);
  encodeManifest(written);

  const read = emptyState(level);
  read.manifest.resize(written.manifest.length);
  read.manifest.words.set(written.manifest.words);
  return typeof decodeManifest(read) === "string" ? null : partOf(read, name).sheets;
}

test.each([
  ["balances", 8, 8],
  ["balances", 9, 16],
  ["group sums", 8, 1],
  ["group sums", 9, 16],
])("open sheets of %s at level %i are fewer than a block holds", (name, number, sheets) => {
  const level = formatLevel(number)!;
  expect(sealedSheets(name, 20, sheets - 1, level)).toBe(21 - sheets);
  expect(sealedSheets(name, 20, sheets, level)).toBeNull();
});

test("only sheets that exist are open", () => {
  expect(sealedSheets("balances", 3, 3)).toBe(0);
  expect(sealedSheets("balances", 3, 4)).toBeNull();
});

test("a table that does not pack has no open sheet", () => {
  expect(sealedSheets("expiries", 3, 0)).toBe(3);
  expect(sealedSheets("expiries", 3, 1)).toBeNull();
});
