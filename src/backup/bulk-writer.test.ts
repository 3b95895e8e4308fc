import { randomBytes } from "node:crypto";
import { constants, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, expect, test, vi } from "vitest";

/** What the file system does with Direct I/O. The real flag is left out, so that any temporary folder will do. */
const direct = vi.hoisted(() => ({ open: "", write: "", shortAt: 0, writes: 0 }));
const fail = (code: string) => Promise.reject(Object.assign(new Error(code), { code }));

vi.mock("node:fs/promises", async (original) => {
  const real = await original<typeof import("node:fs/promises")>();
  async function open(path: string, flags: string | number) {
    if (typeof flags !== "number") return real.open(path, flags);
    if (direct.open !== "") return fail(direct.open);
    const handle = await real.open(path, flags & ~constants.O_DIRECT);
    return {
      close: () => handle.close(),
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
const { BulkWriter, bulkBytes } = await import("./bulk-writer.ts");

const folder = mkdtempSync(join(tmpdir(), "pacioli-bulk-"));
const content = randomBytes(3 * bulkBytes + 77);
const hasDirectIo = constants.O_DIRECT !== undefined;

beforeEach(() => void Object.assign(direct, { open: "", write: "", shortAt: 0, writes: 0 }));
afterAll(() => rmSync(folder, { recursive: true }));

async function written(size: number) {
  const path = join(folder, "file");
  const handle = await open(path, "w");
  const writer = new BulkWriter(path, handle);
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

test.each([{ open: "EINVAL" }, { write: "EINVAL" }, { shortAt: 1000 }, { shortAt: 2 ** 20 }])(
  "the file is exact if Direct I/O behaves like %o",
  async (behaviour) => {
    Object.assign(direct, behaviour);
    expect((await written(content.length)).equals(content)).toBe(true);
  },
);

test.runIf(hasDirectIo).each(["EIO", "ENOSPC"])(
  "a write that fails with %s is not retried",
  async (code) => {
    direct.write = code;
    await expect(written(content.length)).rejects.toMatchObject({ code });
    expect(direct.writes).toBe(2);
  },
);
