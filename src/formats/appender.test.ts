// @module-tag quick
import type { FileHandle } from "node:fs/promises";
import { expect, test } from "vitest";
import { Appender } from "./appender.ts";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("short writes continue, and the caller may reuse its bytes", async () => {
  const written: number[] = [];
  async function write(bytes: Uint8Array, at: number): Promise<{ bytesWritten: number }> {
    await turn();
    written.push(bytes[at]!);
    return { bytesWritten: 1 };
  }
  const appender = new Appender({ write } as unknown as FileHandle);
  const bytes = Uint8Array.of(1, 2);
  await appender.append(bytes);
  await appender.append(bytes.fill(3));
  await appender.settled();
  expect(written).toEqual([1, 2, 3, 3]);
});

test("a failed flush is reported although the next one would succeed", async () => {
  let flushes = 0;
  const file = {
    write: async (_: Uint8Array, __: number, size: number) => ({ bytesWritten: size }),
    async datasync() {
      flushes += 1;
      if (flushes === 1) throw new Error("EIO");
    },
  };
  const appender = new Appender(file as unknown as FileHandle);
  const bytes = new Uint8Array(16 * 2 ** 20);
  await appender.append(bytes);
  await appender.append(bytes);
  await turn();
  await expect(appender.append(bytes)).rejects.toThrow("EIO");
  await expect(appender.settled()).rejects.toThrow("EIO");
});
