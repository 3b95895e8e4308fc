/** What `format`, `recover` and `resize` do to data files, with the real code on simulated disks. */
import type { Draft } from "../../../src/backup/host.ts";
import { OfflineFile } from "../../../src/backup/offline-file.ts";
import type { NewFormat } from "../../../src/backup/reformat.ts";
import { Replay } from "../../../src/backup/replay.ts";
import { resizeDraft } from "../../../src/backup/resize-draft.ts";
import { type DataFileError, DataFileErrorCode } from "../../../src/core/data-file-error.ts";
import { sectorSize } from "../../../src/core/limits.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { ownRelease } from "../../../src/protocol/release.ts";
import { FileSource } from "../../../src/tools/restore/file-source.ts";
import { joinDraft } from "../../../src/tools/restore/join-draft.ts";
import { writeMembers } from "../../../src/tools/restore/new-files.ts";
import { writePromotion } from "../../../src/tools/restore/promote.ts";
import type { Prepare } from "../../../src/tools/restore/reach.ts";
import { formatDataFile } from "../../../src/wal/format.ts";
import { headerOp } from "../../../src/wal/headers.ts";
import { type Retirement, writeRetirement } from "../../../src/wal/retirement.ts";
import { Superblock } from "../../../src/wal/superblock.ts";
import { fileSizeOf, type Image, withDraft } from "../backup/data-files.ts";
import { FileSystem } from "../backup/file-system.ts";
import type { History } from "../backup/history.ts";
import { fail, Loop, second } from "../backup/loop.ts";
import { Process } from "../backup/process.ts";
import type { World } from "../backup/world.ts";

type Change = (draft: Draft, host: Process) => Promise<void>;

/** The seed's time stands still during each step, and the power fails after it. */
export class Files {
  private readonly random: Prng;

  constructor(private readonly world: World) {
    this.random = world.random("files");
  }

  format(replica: number, replicaCount: number, recovering = false): Promise<Image> {
    const format = { ...this.world.format, replica, replicaCount };
    return this.change(new Map(), async ({ io, file }) => {
      const error = await new Promise<Error | null>((done) =>
        formatDataFile(io, file, format, ownRelease, done, recovering, this.drawId()),
      );
      if (error !== null) fail(error.message);
    });
  }

  promote(standby: Image, replica: number): Promise<Image> {
    return this.rewrite(standby, (words) => writePromotion(words, replica, this.drawId()));
  }

  open(name: string, image: Image): Promise<FileSource> {
    const read = (target: Uint8Array, length: number, fileAt: number): boolean => {
      for (let at = 0; at < length; at += sectorSize) {
        const sector = image.get((fileAt + at) / sectorSize);
        if (sector === undefined) target.fill(0, at, at + sectorSize);
        else target.set(new Uint8Array(sector.buffer), at);
      }
      return true;
    };
    const file = { read, sizeBytes: fileSizeOf(this.world.format), writableFd: null, close() {} };
    return this.world.loop.paused(() => FileSource.over(name, file));
  }

  /** @param history - Checks and learns the ops that the resize executes, which no replica may ever see. */
  async resize(
    image: Image,
    source: FileSource,
    log: readonly Prepare<FileSource>[],
    replicaCount: number,
    history: History,
    format: NewFormat | undefined,
  ): Promise<Image[]> {
    const op = source.checkpointOp + log.length;
    const options = {
      path: "resized",
      op,
      replica: 0,
      replicaCount,
      isForAll: true,
      format,
      onProgress() {},
    };
    // A pause that fails never settles, so only code inside it can undo the patch for the next seed.
    const first = await this.world.loop.paused(() => {
      const { execute } = Replay.prototype;
      Replay.prototype.execute = function (prepare) {
        if (format !== undefined && headerOp(prepare.words, 0) > op) {
          if (history.head !== op) fail(`the new format has ${history.head} of ${op} ops`);
          history.skipUntil(prepare.bytes.slice());
        }
        history.commit(headerOp(prepare.words, 0), prepare.bytes.slice());
        return execute.call(this, prepare);
      };
      return this.changePaused(image, async (draft, host) => {
        if (!source.hasAlone(log))
          await joinDraft(host, draft, options.path, log, options.onProgress);
        await resizeDraft(host, draft, options);
      }).finally(() => {
        Replay.prototype.execute = execute;
      });
    });
    this.world.format = { ...this.world.format, ...format };
    const ids = Array.from({ length: replicaCount }, () => this.drawId());
    const images: Image[] = [];
    for (const replica of ids.keys())
      images.push(await this.rewrite(first, (words) => writeMembers(words, replica, ids)));
    return images;
  }

  /** @param cutUs - The power fails after this time, unless the update has ended. */
  retire(image: Image, retirement: Retirement | null, cutUs = 60 * second): Promise<Image> {
    return this.change(image, ({ io, file }, { loop }) =>
      Promise.race([
        new OfflineFile("old", io, file).rewrite((words) => writeRetirement(words, retirement)),
        loop.sleep(cutUs),
      ]),
    );
  }

  /** Whether a replica refuses the file as retired. Any other refusal fails the seed. */
  async isRetired(image: Image): Promise<boolean> {
    let isRetired = false;
    await this.change(image, async ({ io, file }) => {
      const superblock = new Superblock({ io, file, release: ownRelease, onFatal: fail });
      const error = await new Promise<DataFileError | null>((done) => superblock.open(done));
      isRetired = error?.code === DataFileErrorCode.retired;
      if (error !== null && !isRetired) fail(error.message);
    });
    return isRetired;
  }

  private drawId(): Uint32Array<ArrayBuffer> {
    return Uint32Array.of(this.random.u32(), 1 + this.world.loop.nowUs / second);
  }

  private rewrite(image: Image, change: (words: Uint32Array) => void): Promise<Image> {
    return this.change(image, ({ io, file }) => new OfflineFile("copy", io, file).rewrite(change));
  }

  private change(image: Image, use: Change): Promise<Image> {
    return this.world.loop.paused(() => this.changePaused(image, use));
  }

  /** @returns The changed image, or the file that `use` has made in its place. */
  private async changePaused(image: Image, use: Change): Promise<Image> {
    const { world, random } = this;
    const loop = new Loop(world.loop.nowUs);
    const withRuns = (draft: Draft): Draft => ({
      ...draft,
      resources: () => ({ ...draft.resources(), runs: world.runs }),
    });
    const host = new Process(loop, new FileSystem(), random);
    const lend = host.withDraft.bind(host);
    host.withDraft = (request, fill) => lend(request, (draft) => fill(withRuns(draft)));
    const changed = withDraft(loop, random, world.format, (draft) => {
      for (const [sector, words] of image)
        draft.write(new Uint8Array(words.buffer), sector * sectorSize);
      return use(withRuns(draft), host);
    });
    const { image: same } = await loop.run(changed);
    const [made = same] = host.dataFiles.values();
    return made;
  }
}
