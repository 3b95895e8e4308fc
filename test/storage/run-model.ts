/**
 * What sorted runs must look like at the end of each op: plain sorted arrays, and the schedule as
 * src/storage/runs/index-group.ts has it, written down a second time.
 */
import { indexFormats, type RunConstants } from "../../src/storage/runs/options.ts";
import { type ModelBlock, nextBlock } from "./sheet-model.ts";

/** Key above row: the order of entries. */
export type Entry = bigint;

export interface ModelRun {
  readonly entries: readonly Entry[];
  /** Of all its blocks: how many are written. */
  blocks: number;
  /** The blocks of the grid that these lie in. */
  stored: readonly ModelBlock[];
  readonly first: string;
  readonly end: string;
}

interface ModelMerge {
  readonly level: number;
  readonly output: ModelRun;
  readonly rowsAtStart: number;
  readonly opAtStart: number;
  /** Blocks that its level's merges write before it, and those of all of them. */
  readonly before: number;
  readonly together: number;
}

export class ModelIndex {
  active: Entry[] = [];
  sealedRun: ModelRun | null = null;
  readonly levels: ModelRun[][] = [];
  merges: ModelMerge[] = [];

  constructor(
    readonly blockEntries: number,
    readonly entryWords: number,
  ) {}

  /** So many blocks of the run are due. Those that wait for others to share an address are not written yet. */
  write(run: ModelRun, due: number, packs: boolean): void {
    const { blockEntries, entryWords } = this;
    for (;;) {
      const block = nextBlock(
        { entries: run.entries, blockEntries, entryWords },
        run.blocks,
        due,
        packs,
      );
      if (block === null) return;
      run.stored = [...run.stored, block];
      run.blocks += block.sheets;
    }
  }

  /** In the order of `IndexGroup.runs`. */
  runs(): ModelRun[] {
    const building = this.sealedRun === null ? [] : [this.sealedRun];
    return [...this.levels.flat(), ...building, ...this.merges.map((merge) => merge.output)];
  }

  blocksOf(entries: number): number {
    return Math.ceil(entries / this.blockEntries);
  }
}

function sorted(entries: readonly Entry[]): Entry[] {
  return entries.slice().sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
}

/** Rows before a cut. */
function rowsOf(cut: string): number {
  return cut.split(",").reduce((sum, rows) => sum + Number(rows), 0);
}

/** As many as it takes for their share of all blocks to be that of `passed` in 3/4 · `length`. */
function blocksAfter(total: number, passed: number, length: number): number {
  let blocks = 0;
  // Without division, which would round.
  while (blocks < total && blocks * 3 * length < total * 4 * passed) blocks += 1;
  return blocks;
}

export class RunModel {
  transfers = 0;
  usedUp = 0;
  accounts = 0;
  covered = "0,0,0";
  cut = "0,0,0";
  cuts = 0;
  mergesDone = 0;
  packs = false;
  private rowsAtCut = 0;
  private opAtCut = 0;
  private sealing = false;
  readonly indexes: ModelIndex[];

  constructor(readonly constants: Omit<RunConstants, "origin">) {
    this.indexes = indexFormats.map(
      (format) =>
        new ModelIndex(
          format.entryWords === 4 ? constants.blockEntriesShort : constants.blockEntriesLong,
          format.entryWords,
        ),
    );
  }

  add(index: number, entry: Entry): void {
    this.indexes[index]!.active.push(entry);
  }

  endOp(op: number): void {
    const rows = this.transfers + this.usedUp + this.accounts;
    const { cutRows, barOps } = this.constants;
    if (this.sealing) this.writeSealed(rows, op);
    for (const index of this.indexes) this.mergeIndex(index, rows, op);
    if (op % barOps === 0 && rows - this.rowsAtCut >= cutRows) this.cutAll(rows, op);
  }

  /** The time until so many cuts is known by rows and by ops; the shorter part of it has passed. */
  private allowedBlocks(total: number, rows: number, ops: number, cuts: number): number {
    const { cutRows, barOps } = this.constants;
    return Math.min(
      blocksAfter(total, rows, cuts * cutRows),
      blocksAfter(total, ops, cuts * barOps),
    );
  }

  private writeSealed(rows: number, op: number): void {
    const totals = this.indexes.map((index) =>
      index.blocksOf(index.sealedRun?.entries.length ?? 0),
    );
    const total = totals.reduce((sum, blocks) => sum + blocks, 0);
    const allowed = this.allowedBlocks(total, rows - this.rowsAtCut, op - this.opAtCut, 1);
    let left = allowed;
    for (const [id, index] of this.indexes.entries()) {
      const blocks = Math.min(left, totals[id]!);
      if (index.sealedRun !== null) index.write(index.sealedRun, blocks, this.packs);
      left -= blocks;
    }
    if (allowed < total) return;
    for (const index of this.indexes) {
      if (index.sealedRun === null) continue;
      if (index.levels.length === 0) index.levels.push([]);
      index.levels[0]!.push(index.sealedRun);
      index.sealedRun = null;
    }
    this.sealing = false;
    this.covered = this.cut;
  }

  private mergeIndex(index: ModelIndex, rows: number, op: number): void {
    const ended: ModelMerge[] = [];
    for (const merge of index.merges) {
      const total = index.blocksOf(merge.output.entries.length);
      const [rowsSince, opsSince] = [rows - merge.rowsAtStart, op - merge.opAtStart];
      const cuts = 4 ** (merge.level + 1);
      const together = this.allowedBlocks(merge.together, rowsSince, opsSince, cuts);
      index.write(merge.output, Math.min(total, Math.max(0, together - merge.before)), this.packs);
      if (merge.output.blocks === total) ended.push(merge);
    }
    for (const merge of ended) {
      this.mergesDone += 1;
      index.levels[merge.level]!.splice(0, 4);
      if (index.levels.length === merge.level + 1) index.levels.push([]);
      index.levels[merge.level + 1]!.push(merge.output);
      index.merges = index.merges.filter((one) => one !== merge);
    }
    for (const [level, runs] of index.levels.entries()) {
      if (runs.length < 4 || index.merges.some((merge) => merge.level === level)) continue;
      const inputs = runs.slice(0, 4);
      const entries = sorted(inputs.flatMap((run) => run.entries));
      const output = {
        entries,
        blocks: 0,
        stored: [],
        first: inputs[0]!.first,
        end: inputs[3]!.end,
      };
      const others = this.indexes.map((other) => {
        if (other === index) return index.blocksOf(entries.length);
        // What waits for its turn at this level, and what the last turn made.
        const waiting = other.levels.slice(0, level + 1).flat();
        const made = other.levels[level + 1]?.slice(-1) ?? [];
        const within = [...waiting, ...made].filter((run) => {
          return rowsOf(run.first) >= rowsOf(output.first) && rowsOf(run.end) <= rowsOf(output.end);
        });
        return within.reduce((sum, run) => sum + other.blocksOf(run.entries.length), 0);
      });
      const sum = (blocks: readonly number[]): number => blocks.reduce((a, b) => a + b, 0);
      const before = sum(others.slice(0, this.indexes.indexOf(index)));
      const turn = { before, together: sum(others) };
      index.merges.push({ level, output, rowsAtStart: rows, opAtStart: op, ...turn });
      index.merges.sort((a, b) => a.level - b.level);
    }
  }

  private cutAll(rows: number, op: number): void {
    const end = `${this.transfers},${this.usedUp},${this.accounts}`;
    for (const index of this.indexes) {
      if (index.active.length > 0) {
        index.sealedRun = {
          entries: sorted(index.active),
          blocks: 0,
          stored: [],
          first: this.cut,
          end,
        };
      }
      index.active = [];
    }
    this.sealing = true;
    this.rowsAtCut = rows;
    this.opAtCut = op;
    this.cut = end;
    this.cuts += 1;
  }

  copy(): RunModel {
    const model = new RunModel(this.constants);
    Object.assign(model, this, { indexes: model.indexes });
    // Entries and stored blocks never change, so the copy shares them.
    for (const [id, { active, sealedRun, levels, merges }] of this.indexes.entries()) {
      Object.assign(model.indexes[id]!, {
        active: [...active],
        sealedRun: sealedRun && { ...sealedRun },
        levels: levels.map((runs) => [...runs]),
        merges: merges.map((merge) => ({ ...merge, output: { ...merge.output } })),
      });
    }
    return model;
  }
}
