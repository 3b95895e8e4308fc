/** Collects the engine's figures, for `inspect grid`, status and metrics. */

import type { FormatSettings } from "../core/format-level.ts";
import type { CheckpointState } from "./checkpoint/checkpoint-state.ts";
import { tablesAt } from "./format.ts";
import type { Grid } from "./grid/grid.ts";
import type { StorageSummary } from "./options.ts";
import type { IndexGroup } from "./runs/index-group.ts";
import { indexCount } from "./runs/options.ts";
import type { AppendTable } from "./tables/append-table.ts";
import type { PageCache } from "./tables/page-cache.ts";
import type { PageCopies } from "./tables/page-copies.ts";
import type { PageSpace } from "./tables/page-space.ts";
import type { PagedTable } from "./tables/paged-table.ts";

interface EngineParts {
  readonly settings: FormatSettings;
  readonly grid: Grid;
  readonly state: CheckpointState;
  readonly append: readonly AppendTable[];
  readonly paged: readonly PagedTable[];
  readonly space: PageSpace;
  readonly copies: PageCopies;
  readonly pages: PageCache;
  readonly group: IndexGroup;
}

export function summarize(parts: EngineParts): StorageSummary {
  const freeSet = parts.grid.freeSet;
  const { append, paged } = tablesAt(parts.settings.level, parts);
  const tables = [];
  for (const table of paged) {
    tables.push({ name: table.name, rows: table.rows, blocks: 0 });
  }
  for (const table of append) {
    tables.push({ name: table.name, rows: table.rows, blocks: table.sealedBlocks });
  }
  const { counters } = parts.grid;
  return {
    checkpointOp: parts.state.op,
    blocksMax: freeSet.blocksMax,
    blocksHigh: freeSet.high,
    blocksAcquired: freeSet.acquiredCount,
    blocksReleased: freeSet.releasedCount,
    pageBlocks: parts.space.blocks,
    pagesLive: parts.space.pages,
    pagesMoved: counters.pagesMoved,
    pageCopies: parts.copies.inUse,
    pageCopiesMax: parts.copies.inUseMax,
    pagesInMemory: parts.pages.resident,
    pagesEvicted: counters.pagesEvicted,
    pagesFetched: counters.pagesFetched,
    cacheHits: counters.blockCache.hits + counters.partCache.hits,
    cacheMisses: counters.blockCache.misses + counters.partCache.misses,
    blocksWritten: counters.blocksWritten,
    blocksRepaired: counters.blocksRepaired,
    tables,
    indexes: parts.group.summary().slice(0, indexCount(parts.settings.level)),
  };
}
