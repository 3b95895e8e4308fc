/** The blocks of a run's sheets, as src/storage/runs/block-shape.ts describes them, written down a second time. */
import { blockHeaderWords, blockWords, partWords, payloadWords } from "../../src/storage/format.ts";

/** An entry is one integer. A sheet is the entries of one of the run's blocks. */
type Sheet = readonly bigint[];

/** The words of one group. */
export function groupOf(entries: readonly bigint[], entryWords: number): number[] {
  const widths = new Uint8Array(entryWords === 4 ? 4 : 8);
  const bases: number[] = [];
  const columns: number[] = [];
  for (let word = 0; word < entryWords; word += 1) {
    const values = Array.from({ length: 32 }, (_, place) =>
      Number(BigInt.asUintN(32, (entries[place] ?? entries.at(-1)!) >> BigInt(32 * word))),
    );
    const base = Math.min(...values);
    const range = Math.max(...values) - base;
    const width = range === 0 ? 0 : range.toString(2).length;
    const bits = values.reduceRight(
      (sum, value) => (sum << BigInt(width)) | BigInt(value - base),
      0n,
    );
    widths[word] = width;
    bases.push(base);
    columns.unshift(
      ...Array.from({ length: width }, (_, at) =>
        Number(BigInt.asUintN(32, bits >> BigInt(32 * at))),
      ),
    );
  }
  return [...new Uint32Array(widths.buffer), ...bases, ...columns];
}

function groupsOf(sheet: Sheet, entryWords: number): number[][] {
  return Array.from({ length: Math.ceil(sheet.length / 32) }, (_, group) =>
    groupOf(sheet.slice(32 * group, 32 * group + 32), entryWords),
  );
}

/** The payload of a block with these groups, or null if they do not fit. */
function payloadOf(groups: readonly number[][]): Uint32Array | null {
  const block = new Uint32Array(blockWords);
  const halves = new Uint16Array(block.buffer);
  for (let part = 0; part < 8; part += 1) {
    const own = groups.filter((_, group) => Math.floor((8 * group) / groups.length) === part);
    const start = Math.max(blockHeaderWords, part * partWords);
    let at = start + Math.ceil(own.length / 2);
    for (const [place, group] of own.entries()) {
      if (at + group.length > (part + 1) * partWords) return null;
      halves[2 * start + place] = at;
      block.set(group, at);
      at += group.length;
    }
  }
  return block.subarray(blockHeaderWords);
}

export interface ModelBlock {
  /** How many of the run's blocks it has. */
  readonly sheets: number;
  readonly payload: Uint32Array;
}

function plainBlock(sheet: Sheet, entryWords: number): ModelBlock {
  const payload = new Uint32Array(payloadWords);
  for (const [place, entry] of sheet.entries()) {
    for (let word = 0; word < entryWords; word += 1)
      payload[place * entryWords + word] = Number(BigInt.asUintN(32, entry >> BigInt(32 * word)));
  }
  return { sheets: 1, payload };
}

/** The block of the grid that begins with block `first` of a run, or null if the `due` blocks leave it open. */
export function nextBlock(
  run: {
    readonly entries: readonly bigint[];
    readonly blockEntries: number;
    readonly entryWords: number;
  },
  first: number,
  due: number,
  packs: boolean,
): ModelBlock | null {
  const { entries, blockEntries, entryWords } = run;
  const sheetAt = (block: number): Sheet =>
    entries.slice(block * blockEntries, (block + 1) * blockEntries);
  const sheetsMax = Math.min(16, 3 + Math.floor(blockEntries / 128));
  const groups: number[][] = [];
  let best: ModelBlock | null = null;
  for (let block = first; block < due; block += 1) {
    const added = packs ? groupsOf(sheetAt(block), entryWords) : null;
    const alone = (): ModelBlock => best ?? plainBlock(sheetAt(first), entryWords);
    if (added === null || added.flat().length > payloadWords / 2) return alone();
    groups.push(...added);
    const sheets = block - first + 1;
    if (sheets > 1) {
      const payload = payloadOf(groups);
      if (payload === null) return alone();
      best = { sheets, payload };
    }
    if (sheets === sheetsMax || (block + 1) * blockEntries >= entries.length) return alone();
  }
  return null;
}
