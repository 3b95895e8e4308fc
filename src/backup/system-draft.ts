/**
 * The real data file behind `Host.withDraft`. As with `format`, the file appears only when it is complete and durable,
 * and replaces nothing.
 */

import { existsSync, fstatSync, writeSync } from "node:fs";
import { levelLatest } from "../core/format-level.ts";
import { closeDataFile, type DataFile } from "../io/files.ts";
import { discard } from "../io/give-name.ts";
import { Completion, type FileIo, type Io } from "../io/io.ts";
import { openIo } from "../io/open-io.ts";
import { systemTime } from "../native/system/clocks.ts";
import { codeOf, fileError } from "../native/system/file-errors.ts";
import { commitPages, reserveLarge } from "../native/system/memory.ts";
import { workThread } from "../native/work-thread.ts";
import { memoryDefault, memoryDevelopment } from "../server/compose.ts";
import {
  createDraft,
  draftOf,
  drawFileId,
  publishDraft,
  removeLeftDrafts,
} from "../server/draft-file.ts";
import { GridGrowth } from "../server/grid-growth.ts";
import { sparseMemoryOf } from "../server/server-memory.ts";
import { wordArena } from "../server/word-arena.ts";
import { DataFileLayout, defaultPreset } from "../wal/data-file.ts";
import type { Draft, DraftRequest } from "./host.ts";

/** @throws {DataFileError} or what `use` throws; nothing is left behind then. */
export async function withDraft<T>(
  request: DraftRequest,
  use: (draft: Draft) => Promise<T>,
): Promise<T> {
  const { path } = request;
  if (existsSync(path)) throw fileError(path, "EEXIST");
  removeLeftDrafts(path);
  const draft = draftOf(path);
  const file = createDraft(path, draft, false, request.sizeBytes);
  try {
    const { io } = openIo({ backend: "auto", drive: "guest", cachedFiles: [file.fd] });
    io.start(() => {});
    const result = await use(draftOn(request, io, file)).finally(
      () => new Promise<void>((resolve) => io.stop(resolve)),
    );
    const error = request.keeps ? publishDraft(draft, path) : null;
    if (error !== null) throw error;
    return result;
  } finally {
    discard(draft);
    closeDataFile(file);
  }
}

function draftOn({ path, format }: DraftRequest, io: Io, file: DataFile): Draft {
  const quickIo = withoutSyncs(io);
  return {
    file: file.fd,
    io: io.files,
    quickIo,
    drawFileId,
    write(bytes, fileAt) {
      try {
        for (let at = 0; at < bytes.length;) {
          at += writeSync(file.fd, bytes, at, bytes.length - at, fileAt + at);
        }
      } catch (error) {
        throw fileError(path, codeOf(error));
      }
    },
    resources() {
      const growth = new GridGrowth({
        io: quickIo,
        // An earlier replay may have enlarged the file.
        file: { ...file, sizeBytes: fstatSync(file.fd).size, isDevice: false },
        gridAt: new DataFileLayout(format).gridAt,
        defer: (run) => io.timers.timeout(new Completion(() => run()), 0),
        onGrown: () => {},
      });
      return {
        computeIo: workThread() === null ? null : io.compute,
        fileSize: growth.usableBytes,
        time: systemTime(),
        memory: format.slotCount < defaultPreset.slotCount ? memoryDevelopment : memoryDefault,
        allocateWords: wordArena(reserveLarge, commitPages),
        sparseMemory: sparseMemoryOf({ cacheAccountsBytes: undefined }, () => {}),
        extend: growth.extend,
        gridBlocksMax: levelLatest.gridBlocksMax,
      };
    },
  };
}

function withoutSyncs({ files, timers }: Io): FileIo {
  return {
    allocate: files.allocate.bind(files),
    read: files.read.bind(files),
    write: (completion, file, buffer, bufferAt, length, fileAt) =>
      files.write(completion, file, buffer, bufferAt, length, fileAt, false),
    sync: (completion) => timers.timeout(completion, 0),
  };
}
