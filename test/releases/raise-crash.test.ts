/**
 * A file of each released level loses power during its raise, and then gives its recorded answers.
 *
 * An embedded ledger raises the file once, and its writes and syncs are recorded until a checkpoint has the new level.
 * For a crash in each write, an image is then built of what the disk may hold: writes that were not durable yet are
 * lost, kept or torn. Only the journal writes of the requests that fill the log up to that checkpoint are left out.
 */
import { statSync, truncateSync } from "node:fs";
import { afterAll, expect, test, vi } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Errno, type Io } from "../../src/io/io.ts";
import { DataFileLayout, developmentPreset } from "../../src/wal/data-file.ts";
import { BaseImage, CrashImages } from "../io/crash-image.ts";
import { IoLog, noFaults, RecordingIo } from "../io/recording-io.ts";
import { levelsInFile } from "../support/processes/levels.ts";
import { cleanUp, copyDataFile, removeDataFile } from "../support/processes/server.ts";
import { everyNth, sized, sweep } from "../support/sweeps.ts";
import { passCheckpoint } from "./answers.ts";
import { type Frozen, raises, singleFile } from "./frozen-files.ts";

/** Wraps the backend of the next ledger that opens. */
const next = vi.hoisted(() => ({ wrap: null as ((io: Io) => Io) | null }));

vi.mock("../../src/io/open-io.ts", async (importOriginal) => {
  const original = await importOriginal<typeof import("../../src/io/open-io.ts")>();
  const openIo: typeof original.openIo = (options) => {
    const { io, note } = original.openIo(options);
    const { wrap } = next;
    next.wrap = null;
    return { io: wrap?.(io) ?? io, note };
  };
  return { ...original, openIo };
});

afterAll(cleanUp);

const layout = new DataFileLayout({
  ...developmentPreset,
  cluster: new Uint32Array(4),
  replica: 0,
  replicaCount: 1,
});

/** @returns The record, and the number of its writes that came before the first answer. */
async function recordRaise(path: string) {
  const log = new IoLog();
  next.wrap = (io) => new RecordingIo(io, log);
  const ledger = await openLedger(path);
  await ledger.lookupAccounts([1n]);
  const writesToServe = log.writes.length;
  await passCheckpoint(ledger);
  await ledger.close();
  expect(await levelsInFile(path)).toMatchObject({ checkpointLevel: levelLatest.number });
  return { log, writesToServe };
}

async function expectWhole(frozen: Frozen, path: string): Promise<void> {
  const ledger = await openLedger(path);
  await frozen.expectAnswers(ledger).finally(() => ledger.close());
  expect(await levelsInFile(path)).toMatchObject({ level: levelLatest.number });
}

test.each(raises)(
  "a file of level %d %s ops to replay survives a crash at every write of its raise",
  sweep,
  async (level, ops) => {
    const frozen = await singleFile(level, ops);
    const [original, path] = [frozen.files[0]!, `${frozen.files[0]}.raised`];
    copyDataFile(original, path);
    const { log, writesToServe } = await recordRaise(path);
    // The file grows by a call that the record does not have.
    const { size } = statSync(path);
    truncateSync(original, size);
    const images = new CrashImages(log, log.writes[0]!.file, BaseImage.fromFile(original, size));
    const later = log.writes
      .slice(writesToServe)
      .filter(({ fileAt }) => fileAt < layout.headerRingAt || fileAt >= layout.gridAt);
    const writes = [...everyNth(4, log.writes.slice(0, writesToServe), 2), ...everyNth(16, later)];
    expect(writes.length).toBeGreaterThan(sized(3, 20));
    const random = new Prng(level);
    for (const { begunAt } of writes) {
      images.build(begunAt + 1, random).writeTo(path);
      await expectWhole(frozen, path).catch((cause) => {
        throw new Error(`after a crash at event ${begunAt + 1} of ${log.position}`, { cause });
      });
    }
    removeDataFile(path);
  },
);

// A sparse file, or a file system that copies on write, may have no room even for a write within the file.
test(
  "a ledger whose raise finds no room for a write says so, and loses nothing",
  sweep,
  async () => {
    const frozen = await singleFile(1, "with");
    const [original, path] = [frozen.files[0]!, `${frozen.files[0]}.raised`];
    copyDataFile(original, path);
    const { writesToServe } = await recordRaise(path);
    for (const fitting of everyNth(8, [...Array(writesToServe).keys()], 3)) {
      copyDataFile(original, path);
      let writes = 0;
      const onWrite = (): number => (++writes > fitting ? Errno.noSpace : 0);
      next.wrap = (io) => new RecordingIo(io, new IoLog(), { ...noFaults, onWrite });
      const failure = await new Promise<Error>((onFailure) => {
        openLedger(path, { onFailure })
          .then((ledger) => passCheckpoint(ledger).catch(() => {}))
          .catch(onFailure);
      });
      expect(failure.message).toMatch(/no space left .*[.;] free some space/i);
      await expectWhole(frozen, path);
    }
  },
);
