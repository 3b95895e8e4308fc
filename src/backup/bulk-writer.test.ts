// @module-tag quick
import { randomBytes } from "node:crypto";
import { constants, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeEach, expect, test, vi } from "vitest";
import { needs } from "../../test/support/systems.ts";
import { platform } from "../native/system/platform.ts";

/** What the file system does with Direct I/O. The real flag is left out, so that any temporary folder will do. */
const direct = vi.hoisted(() => ({ open: "", write: "", shortAt: 0, writes: 0 }));
/** Calls of `open` with the flag, the handles that are still open, and syncs of the ordinary handle. */
const seen = vi.hoisted(() => ({ opens: 0, handles: 0, syncs: 0 }));
const fail = (code: string) => Promise.reject(Object.assign(new Error(code), { code }));

vi.mock("node:fs/promises", async (original) => {
  const real = await original<typeof import("node:fs/promises")>();
  async function open(path: string, flags: string | number) {
    if (typeof flags !== "number" || !(flags & constants.O_DIRECT)) return real.open(path, flags);
    seen.opens += 1;
    if (direct.open !== "") return fail(direct.open);
    const handle = await real.open(path, flags & ~constants.O_DIRECT);
    seen.handles += 1;
    return {
      close() {
        seen.handles -= 1;
        return handle.close();
      },
      write(buffer: Uint8Array, at: number, length: number, position: number) {
        direct.writes += 1;
        if (direct.write !== "" && direct.writes > 1) return fail(direct.write);
        if ((buffer.byteOffset + at) % 4096 !== 0 || position % 4096 !== 0) return fail("EINVAL");
        return handle.write(buffer, at, direct.shortAt || length, position);
      },
    };
  }
  return { ...real, open };
});

const { open } = await import("node:fs/promises");
const { systemHost } = await import("./system-host.ts");
const { BulkWriter, bulkBytes } = await import("./bulk-writer.ts");

const folder = mkdtempSync(join(tmpdir(), "pacioli-bulk-"));
const content = randomBytes(3 * bulkBytes + 77);
const hasDirectIo = platform.directIo;

beforeEach(() => {
  Object.assign(direct, { open: "", write: "", shortAt: 0, writes: 0 });
  Object.assign(seen, { opens: 0, handles: 0, syncs: 0 });
});
afterEach(() => expect(seen.handles, "handles left open").toBe(0));
afterAll(() => rmSync(folder, { recursive: true }));

async function written(size: number) {
  const path = join(folder, "file");
  const handle = await open(path, "w");
  handle.datasync = async () => {
    seen.syncs += 1;
  };
  const writer = new BulkWriter(systemHost.files, path, handle);
  try {
    for (let at = 0, step = 1; at < size; at += step, step = step * 7 + 1) {
      await writer.append(content.subarray(at, Math.min(size, at + step)));
    }
    await writer.flush();
  } finally {
    await writer.close();
    await handle.close();
  }
  return readFileSync(path);
}

test.each([0, 1, bulkBytes - 1, bulkBytes, bulkBytes + 1, content.length])(
  "a file of %i bytes is exact, and only its whole buffers bypass the cache",
  async (size) => {
    expect((await written(size)).equals(content.subarray(0, size))).toBe(true);
    expect(direct.writes).toBe(hasDirectIo ? Math.floor(size / bulkBytes) : 0);
  },
);

test.each([
  [{ open: "EINVAL" }, 3],
  [{ write: "EINVAL" }, 2],
  [{ shortAt: 1000 }, 3],
  [{ shortAt: 2 ** 20 }, 0],
])(
  "if Direct I/O behaves like %o, the file is exact and %i buffers are synced",
  async (behaviour, syncs) => {
    Object.assign(direct, behaviour);
    expect((await written(content.length)).equals(content)).toBe(true);
    expect(seen).toMatchObject(hasDirectIo ? { opens: 1, syncs } : { opens: 0, syncs: 3 });
  },
);

test("files that are open at once do not share a buffer", async () => {
  await written(1); // Leaves a free buffer.
  const files = [];
  for (const name of ["a", "b"]) {
    const path = join(folder, name);
    const handle = await open(path, "w");
    const writer = new BulkWriter(systemHost.files, path, handle);
    await writer.append(Buffer.from(name));
    files.push({ path, handle, writer });
  }
  for (const { handle, writer } of files) {
    await writer.flush();
    await writer.close();
    await handle.close();
  }
  expect(files.map(({ path }) => readFileSync(path, "utf8"))).toEqual(["a", "b"]);
});

test.each(["EIO", "ENOSPC"])(
  "a write that fails with %s is not retried",
  needs("directIo"),
  async (code) => {
    direct.write = code;
    // Only the length, because reporting an unexpected buffer of this size takes minutes.
    await expect(written(content.length).then(({ length }) => length)).rejects.toMatchObject({
      code,
    });
    expect(direct.writes).toBe(2);
  },
);
