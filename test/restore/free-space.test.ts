/** Restores, and the growth of their drafts, on a disk that reports little free space. */
import { constants, copyFileSync, fstatSync, readSync, statSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import type { Draft } from "../../src/backup/host.ts";
import { withDraft } from "../../src/backup/system-draft.ts";
import { Errno } from "../../src/io/io.ts";
import * as addons from "../../src/native/addon.ts";
import { cannotFit } from "../../src/native/system/create-data-file.ts";
import { freeSpaceOf } from "../../src/native/system/free-space.ts";
import { DataFileLayout, developmentPreset } from "../../src/wal/data-file.ts";
import { addonError } from "../support/error-numbers.ts";
import { cleanUp, freshDataFile, temporaryFolder } from "../support/processes/server.ts";
import { restore } from "./restoring.ts";

vi.mock("node:fs/promises", async (load) => {
  const fs = await load<typeof import("node:fs/promises")>();
  return { ...fs, copyFile: vi.fn(fs.copyFile) };
});
vi.mock("../../src/native/system/create-data-file.ts", { spy: true });
vi.mock("../../src/native/system/free-space.ts", { spy: true });

const mebibyte = 2 ** 20;
const source = freshDataFile({ replica: 0, replicaCount: 2 });
afterEach(() => {
  vi.resetAllMocks();
  vi.restoreAllMocks();
});
afterAll(cleanUp);

function leaveFree(bytes: number, isExact = true): void {
  vi.mocked(freeSpaceOf).mockReturnValue({ availableBytes: bytes, bytesMax: bytes, isExact });
}

test("files that fit only one by one are refused before the first is written", async () => {
  leaveFree(2 * statSync(source).size - 1);
  expect((await restore([source], 2)).stderr).toMatch(
    /0\.pacioli', '.*1\.pacioli'; they need \d+ MiB and the disk has \d+ MiB free/,
  );
  expect(copyFile).not.toHaveBeenCalled();
  leaveFree(2 * statSync(source).size);
  expect((await restore([source], 2)).stderr).toBe("");
});

test("a copy that cannot fit is made only if it can share blocks", async () => {
  leaveFree(mebibyte, false);
  vi.mocked(cannotFit).mockReturnValue(true);
  vi.mocked(copyFile).mockRejectedValue(Object.assign(new Error(), { code: "ENOTSUP" }));
  expect((await restore([source], 2)).stderr).toMatch(/it needs \d+ MiB and the disk has 1 MiB/);
  const modes = vi.mocked(copyFile).mock.calls.map(([, , mode]) => mode);
  expect(modes).toEqual([constants.COPYFILE_FICLONE_FORCE]);
  vi.mocked(copyFile).mockImplementation(async (from, to) => copyFileSync(from, to));
  expect((await restore([source], 2)).stderr).toBe("");
});

const format = { ...developmentPreset, cluster: new Uint32Array(4), replica: 0, replicaCount: 1 };
const { gridAt } = new DataFileLayout(format);

/** Lends a draft that grows by writing zeros. */
function onDraft(use: (draft: Draft) => Promise<void>): Promise<void> {
  const path = join(temporaryFolder(), "file");
  return withDraft({ path, format, sizeBytes: gridAt, keeps: false }, (draft) => {
    const addon = addons.loadAddon();
    const filePreallocate = (): number => addonError("ENOTSUP");
    vi.spyOn(addons, "loadAddon").mockReturnValue(addon && { ...addon, filePreallocate });
    return use(draft);
  });
}

function extend(draft: Draft, gridBytes: number): Promise<number> {
  return new Promise((resolve) => draft.resources().extend!(gridBytes, resolve));
}

test("growth writes no zeros that cannot fit", () =>
  onDraft(async (draft) => {
    leaveFree(2 * mebibyte);
    expect(await extend(draft, 3 * mebibyte)).toBe(Errno.noSpace);
    expect(await extend(draft, 2 * mebibyte)).toBe(0);
    expect(fstatSync(draft.file).size).toBe(gridAt + 2 * mebibyte);
  }));

test("a second replay on a draft keeps the blocks that the first has added", () =>
  onDraft(async (draft) => {
    expect(await extend(draft, mebibyte)).toBe(0);
    draft.write(Uint8Array.of(7), gridAt);
    expect(await extend(draft, 2 * mebibyte)).toBe(0);
    const byte = new Uint8Array(1);
    readSync(draft.file, byte, 0, 1, gridAt);
    expect(byte[0]).toBe(7);
  }));
