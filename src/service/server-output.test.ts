// @module-tag quick
import { Writable } from "node:stream";
import { expect, test } from "vitest";
import { ServerOutput, waitingBytesMax, written } from "./server-output.ts";

/** A reader that takes nothing until it is told to. */
class Reader extends Writable {
  text = "";
  private next: (() => void) | null = null;
  private stalled = true;

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.text += chunk.toString();
    if (this.stalled) this.next = done;
    else done();
  }

  goOn(): void {
    this.stalled = false;
    this.next?.();
  }
}

const line = (number: number): string => `line ${number} ${"-".repeat(1000)}\n`;

test("a stalled reader costs a bounded memory, and finds what is missing where it is missing", async () => {
  const reader = new Reader();
  const output = new ServerOutput(reader, (count) => `${count} missing\n`);
  const all = 3 * Math.ceil(waitingBytesMax / line(0).length);
  for (let number = 0; number < all; number += 1) {
    output.write(line(number));
    expect(reader.writableLength).toBeLessThanOrEqual(waitingBytesMax);
  }
  expect(await written([reader], 0)).toBe(false);
  reader.goOn();
  expect(await written([reader], 60_000)).toBe(true);
  output.write("after\n");

  const parts = /^([\s\S]*?)(\d+) missing\n([\s\S]*)after\n$/.exec(reader.text);
  const count = parts![1]!.split("\n").length - 1;
  expect(parts![1]).toBe(Array.from({ length: count }, (_, number) => line(number)).join(""));
  expect(Number(parts![2])).toBe(all - count - 1);
  // The last one may say why the server stopped.
  expect(parts![3]).toBe(line(all - 1));
});

test("a reader that takes everything gets everything", async () => {
  const reader = new Reader();
  reader.goOn();
  const output = new ServerOutput(reader, () => "missing");
  for (let number = 0; number < 5000; number += 1) {
    output.write(line(number));
    await written([reader], 60_000);
  }
  expect(reader.text).toBe(Array.from({ length: 5000 }, (_, number) => line(number)).join(""));
});
