/** Bugs in code that skips the words which a whole batch or block leaves at zero. */

import { recordConstants } from "../../../src/ledger/record-constants.ts";
import type { SheetPacker } from "../../../src/storage/tables/sheet-packer.ts";
import { onPackers } from "../checkers/packed-words.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";

const { recordWords, userData128Word, userData64Word, userData32Word } = recordConstants;

function mispacking(name: string, what: string, patch: (packer: SheetPacker) => void): Canary {
  return {
    name,
    what,
    replicasMin: 1,
    install: ({ storage }) => onPackers(storage, patch),
  };
}

const packFirstSheet = {
  ...mispacking(
    "pack-by-first-sheet",
    "a packed block keeps only the words that its first sheet uses",
    (packer) => {
      const pack = packer.pack.bind(packer);
      const usedBy = packer["usedBy"].bind(packer);
      packer.pack = (target, blockAt, first, end) => {
        packer["usedBy"] = (_sheet, rows) => usedBy(first, rows);
        const omitted = pack(target, blockAt, first, end);
        packer["usedBy"] = usedBy;
        return omitted;
      };
    },
  ),
  overrides: directed.narrowRows,
};

const packSkipsRow = {
  ...mispacking(
    "pack-skips-row",
    "the search for used words omits the last row that it is given",
    (packer) => {
      const { usedWords, packRows } = packer["kernels"];
      const short: typeof usedWords = (words, at, count) =>
        usedWords(words, at, Math.max(1, count - 1));
      Object.assign(packer, { kernels: { usedWords: short, packRows } });
    },
  ),
  overrides: directed.narrowRows,
};

function overlooking(name: string, field: "userData64" | "userData32", word: number): Canary {
  return {
    name,
    what: `a batch whose only user data is word ${word} of its rows counts as having none`,
    replicasMin: 1,
    install({ stateMachine }) {
      const index = stateMachine["state"].indexes[field];
      const addColumn = index.addColumn.bind(index);
      index.addColumn = (row, count, words, at, column) => {
        const hasOther = words.subarray(at, at + count * recordWords).some((value, position) => {
          const own = position % recordWords;
          return value !== 0 && own >= userData128Word && own <= userData32Word && own !== word;
        });
        if (hasOther) addColumn(row, count, words, at, column);
      };
    },
  };
}

export const shortcutCanaries: readonly Canary[] = [
  packFirstSheet,
  packSkipsRow,
  {
    ...overlooking("lone-user-data-32", "userData32", userData32Word),
    overrides: directed.narrowRows,
  },
  {
    ...overlooking("lone-user-data-64", "userData64", userData64Word + 1),
    overrides: directed.narrowRows,
  },
];
