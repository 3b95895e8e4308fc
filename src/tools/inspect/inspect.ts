/** Reads a data file at rest for one topic. Changes nothing. */
import { lossRemedy } from "../../core/data-file-error.ts";
import { UserError } from "../../core/user-error.ts";
import { checkDerived } from "../../server/at-rest/derived/check.ts";
import { FileAtRest, readSuperblock, usable } from "../../server/at-rest/file-at-rest.ts";
import { checkGrid, readGrid } from "../../server/at-rest/grid.ts";
import { DataFileLayout } from "../../wal/data-file.ts";
import {
  inspectJournal,
  type SuperblockContent,
  type SuperblockSummary,
} from "../../wal/inspect.ts";
import { fileRoom } from "./file-room.ts";
import { readJournalContent } from "./journal-content.ts";
import { readReplies } from "./replies.ts";
import { tablesView } from "./tables.ts";
import type { InspectTopic } from "./topics.ts";
import {
  blockDamage,
  damageText,
  gridFault,
  gridView,
  integrityView,
  isSyncing,
  journalView,
  refusalOf,
  repliesView,
  summaryView,
  superblockView,
  type View,
} from "./views.ts";

interface Inspection extends View {
  readonly damaged: boolean;
}

type OnProgress = (step: string, done: number, all: number) => void;

/**
 * @param isQuick - `integrity` leaves out ids and balances.
 * @throws {UserError} when there is nothing to be inspected, or a replica runs on it.
 */
export async function inspectFile(
  topic: InspectTopic,
  path: string,
  onProgress: OnProgress,
  isQuick = false,
): Promise<Inspection> {
  const file = new FileAtRest(path);
  try {
    return await inspectTopic(topic, path, file, onProgress, isQuick);
  } finally {
    file.close();
  }
}

async function inspectTopic(
  topic: InspectTopic,
  path: string,
  file: FileAtRest,
  onProgress: OnProgress,
  isQuick: boolean,
): Promise<Inspection> {
  const summary = readSuperblock(path, file);
  if (topic === "superblock") {
    const { json, text } = superblockView(summary);
    const problem = summary.error === null ? "" : `\n${summary.error}\n`;
    const damaged = summary.error !== null || summary.damaged.length > 0;
    return { json, text: text + problem + damageText(summary.damaged, summary.current), damaged };
  }
  const superblock = usable(summary, path);
  const layout = new DataFileLayout(superblock.format);
  if (file.sizeBytes < layout.gridAt) {
    throw new UserError(
      `'${path}' is truncated: it has ${file.sizeBytes} bytes, but the journal and replies alone ` +
        `need ${layout.gridAt}; ${lossRemedy(layout.options.replicaCount)}.`,
    );
  }
  switch (topic) {
    case "wal": {
      const journal = inspectJournal(file, layout, superblock);
      const content = readJournalContent(file, layout, superblock, journal);
      const { json, text } = journalView(journal, content, refusalOf(superblock));
      const damaged = journal.fatal !== null || journal.damaged.length > 0;
      return { json, text: text + damageText(journal.damaged, superblock), damaged };
    }
    case "replies": {
      const journal = inspectJournal(file, layout, superblock);
      const replies = await readReplies(file, layout, superblock, journal);
      const { json, text } = repliesView(replies);
      const damaged = replies.damaged.length > 0;
      return { json, text: text + damageText(replies.damaged, superblock), damaged };
    }
    case "grid":
    case "tables": {
      const grid = await readGrid(file, layout, superblock);
      if (typeof grid === "string") {
        throw new UserError(`the grid ${gridFault(grid, superblock)}`);
      }
      const view =
        topic === "grid" ? gridView(grid) : tablesView(grid, fileRoom(file, layout, grid.summary));
      return { ...view, damaged: false };
    }
    case "summary":
      return summarise(path, file, layout, summary, superblock);
    case "integrity":
      return checkAll(file, layout, summary, superblock, onProgress, isQuick);
  }
}

async function summarise(
  path: string,
  file: FileAtRest,
  layout: DataFileLayout,
  summary: SuperblockSummary,
  superblock: SuperblockContent,
): Promise<Inspection> {
  const journal = inspectJournal(file, layout, superblock);
  const replies = await readReplies(file, layout, superblock, journal);
  const grid = await readGrid(file, layout, superblock);
  const damaged = [...summary.damaged, ...journal.damaged, ...replies.damaged];
  const { sizeBytes } = file;
  const content = readJournalContent(file, layout, superblock, journal);
  const all = { path, sizeBytes, superblock, layout, journal, content, replies, grid, damaged };
  const gridBroken = typeof grid === "string" && !isSyncing(superblock);
  const broken = damaged.length > 0 || gridBroken || journal.fatal !== null;
  return { ...summaryView(all), damaged: broken };
}

async function checkAll(
  file: FileAtRest,
  layout: DataFileLayout,
  summary: SuperblockSummary,
  superblock: SuperblockContent,
  onProgress: OnProgress,
  isQuick: boolean,
): Promise<Inspection> {
  const journal = inspectJournal(file, layout, superblock);
  const replies = await readReplies(file, layout, superblock, journal);
  const grid = await checkGrid(file, layout, superblock, (done, all) =>
    onProgress("checking", done, all),
  );
  const blocks = grid.damaged.map((block) => blockDamage(layout, block));
  // During a state sync, the other replicas supply both unfetched and corrupt blocks.
  const missing = isSyncing(superblock) ? blocks : [];
  const damaged = [...summary.damaged, ...journal.damaged, ...replies.damaged];
  if (missing.length === 0) damaged.push(...blocks);
  const fatal = journal.fatal ?? replies.fatal;
  const isReadable = blocks.length + grid.problems.length === 0 && !isSyncing(superblock);
  const parts = isQuick ? (["totals"] as const) : (["ids", "balances", "totals"] as const);
  const derived = isReadable
    ? await checkDerived({ file, layout, superblock }, parts, onProgress)
    : null;
  const view = integrityView(superblock, fatal, grid, damaged, missing, derived, journal.doubt);
  return { ...view, damaged: !view.intact };
}
