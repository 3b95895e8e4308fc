/** The grid of a file at rest, through the storage layer's own readers. */
import { TrailerIndex } from "../../consensus/checkpointer.ts";
import { ClientSessions } from "../../consensus/clients/client-sessions.ts";
import { blockSize, replySlotSize } from "../../core/limits.ts";
import { CheckpointReader } from "../../storage/checkpoint/checkpoint-reader.ts";
import { CheckpointState } from "../../storage/checkpoint/checkpoint-state.ts";
import { IntegrityCheck, type IntegrityReport } from "../../storage/checkpoint/integrity-check.ts";
import { manifestConstants } from "../../storage/checkpoint/manifest.ts";
import { decodeRoot, rootDigest, rootIsEmpty } from "../../storage/checkpoint/root.ts";
import { StorageEngine } from "../../storage/engine.ts";
import { BlockType, gridBlocksLimit } from "../../storage/format.ts";
import { BlockReader } from "../../storage/grid/block-reader.ts";
import { Chain } from "../../storage/grid/chain.ts";
import { Grid, type GridOptions } from "../../storage/grid/grid.ts";
import type { StorageOptions, StorageSummary } from "../../storage/options.ts";
import { IndexesState } from "../../storage/runs/index-state.ts";
import { type RunConstants, runConstantsDefault } from "../../storage/runs/options.ts";
import type { DataFileLayout } from "../../wal/data-file.ts";
import type { SuperblockContent } from "../../wal/inspect.ts";
import { FileIoAtRest, type StoppedFile } from "./file-at-rest.ts";

export interface GridContent {
  /** BLAKE3 of the checkpoint's manifest; equal on replicas with equal checkpoints. */
  readonly digest: string | null;
  readonly summary: StorageSummary;
}

async function gridOptions(
  file: StoppedFile,
  layout: DataFileLayout,
  { storageRoot }: SuperblockContent,
) {
  const { cluster, barOps } = layout.options;
  const io = new FileIoAtRest(file);
  const { gridAt } = layout;
  const options = { io, file: 0, gridAt, gridBlocksMax: gridBlocksLimit - 1, cluster };
  // A simulated disk has small runs.
  const runs = (await writtenConstants(options, storageRoot)) ?? { barOps };
  return { ...options, runs };
}

/** The constants of the file's own indexes; null when its manifest does not say, or cannot be read. */
function writtenConstants(
  options: Pick<GridOptions, "io" | "file" | "gridAt" | "gridBlocksMax" | "cluster">,
  root: Uint32Array,
): Promise<RunConstants | null> {
  const entry = rootIsEmpty(root) ? "nothing was written" : decodeRoot(root);
  const manifest = new Chain(BlockType.manifest, 0);
  if (
    typeof entry === "string" ||
    entry.blocks > options.gridBlocksMax ||
    !manifest.prepareRead(entry.length, entry.blocks, entry.head, 0, () => {})
  ) {
    return Promise.resolve(null);
  }
  const grid = new Grid({ ...options, gridBytes: 0, extend: null, onFatal: () => {} });
  return new Promise((resolve) => {
    new BlockReader(grid, grid.staging, null).run(manifest, () =>
      resolve(manifest.complete ? manifestConstants(manifest, entry.settings.level) : null),
    );
  });
}

/** An engine that has opened the checkpoint, or a sentence that says why it cannot. It must execute no op. */
export async function openEngine(
  file: StoppedFile,
  layout: DataFileLayout,
  superblock: SuperblockContent,
  overrides: Pick<Partial<StorageOptions>, "pageCache" | "cacheBytes" | "onDamaged"> = {},
): Promise<StorageEngine | string> {
  const options = await gridOptions(file, layout, superblock);
  return new Promise((resolve) => {
    const engine = new StorageEngine({
      ...options,
      gridBytes: Math.max(0, file.sizeBytes - layout.gridAt),
      checkpointInterval: layout.options.checkpointInterval,
      // Nothing is appended, cached or copied, so use the engine's minimum sizes.
      opRowsMax: 1,
      recentBlocks: 0,
      cacheBytes: 32 * blockSize,
      pageCopyBytes: blockSize,
      allocateWords: (count) => new Uint32Array(count),
      extend: null,
      onDamaged: () => {},
      onFatal: (text) => resolve(text),
      ...overrides,
    });
    engine.open(superblock.storageRoot, (error) => resolve(error ?? engine));
  });
}

/** The grid's content, or a sentence that says why it cannot be opened. */
export async function readGrid(
  file: StoppedFile,
  layout: DataFileLayout,
  superblock: SuperblockContent,
): Promise<GridContent | string> {
  const root = superblock.storageRoot;
  const engine = await openEngine(file, layout, superblock);
  if (typeof engine === "string") return engine;
  return { digest: rootIsEmpty(root) ? null : rootDigest(root, 0), summary: engine.summary() };
}

/** The sessions of the checkpoint; null when they cannot be read. */
export async function readSessions(
  file: StoppedFile,
  layout: DataFileLayout,
  superblock: SuperblockContent,
): Promise<ClientSessions | null> {
  const { clientsMax } = layout.options;
  const options = await gridOptions(file, layout, superblock);
  const memory = options.io.allocate(clientsMax * replySlotSize);
  const sessions = new ClientSessions(clientsMax, memory);
  const root = superblock.storageRoot;
  if (rootIsEmpty(root)) return sessions;
  const grid = new Grid({ ...options, gridBytes: 0, extend: null, onFatal: () => {} });
  const state = new CheckpointState(new IndexesState({ ...runConstantsDefault, ...options.runs }));
  const reader = new BlockReader(grid, grid.staging, null);
  const skeleton = new CheckpointReader(reader, state, grid.freeSet, () => {});
  return new Promise((resolve) => {
    skeleton.read(root, () => {
      const trailer = state.trailers[TrailerIndex.sessions]!;
      const whole = skeleton.chainsRead && state.trailerCount > TrailerIndex.sessions;
      const readable = whole && sessions.restore(trailer.words, trailer.length / 4);
      resolve(readable ? sessions : null);
    });
  });
}

export async function checkGrid(
  file: StoppedFile,
  layout: DataFileLayout,
  superblock: SuperblockContent,
  onProgress: (done: number, all: number) => void,
): Promise<IntegrityReport> {
  const options = await gridOptions(file, layout, superblock);
  return new Promise((resolve) => {
    const check = new IntegrityCheck(options, superblock.storageRoot);
    check.run(onProgress, resolve);
  });
}
