// @module-tag quick
/**
 * What no log of level 9 shows: the objectors in a ping, and the places in a compact journal.
 *
 * If a test here fails, do not update its numbers: files and peers of 0.7.0 have them.
 */
import { expect, test } from "vitest";
import { tagOf } from "../../src/consensus/membership/objectors.ts";
import { compactPreset, DataFileLayout } from "../../src/wal/data-file.ts";
import { PingFields, writePing } from "../../src/wire/replica-messages.ts";
import { smallFormat } from "../wal/harness.ts";
import { frameOf } from "../wire/bytes.ts";

test("a ping has its objectors in its last bytes", () => {
  const [ping, fields] = [frameOf(256), new PingFields()];
  fields.objectors.set([0x11, 0x12, 0x13, 0x14, 0x15, 0x16]);
  writePing(ping.bytes, ping.words, smallFormat.cluster, 1, 0, fields);
  expect(Buffer.from(ping.bytes.subarray(228)).toString("hex").match(/.{8}/g)!.join(" ")).toBe(
    "11000000 12000000 13000000 14000000 15000000 16000000 00000000",
  );
});

test("the tag of a process is the XOR of the first word of its file's id and its start's id, and never 0", () => {
  const [fileIdAt, startIdAt] = [176, 212];
  const tagFor = (fileId: number, startId: number): number => {
    const ping = Uint32Array.from({ length: 64 }, (_, word) => 1 + word);
    ping[fileIdAt / 4] = fileId;
    ping[startIdAt / 4] = startId;
    return tagOf(ping);
  };
  expect(tagFor(0xf0f0_1234, 0x0ff0_00ff)).toBe(0xff00_12cb);
  expect(tagFor(7, 7)).toBe(1);
});

test("a compact journal has its slots and strides in their places", () => {
  expect(compactPreset).toMatchObject({ slotCount: 224, checkpointInterval: 96, barOps: 16 });
  const layout = new DataFileLayout({ ...smallFormat, ...compactPreset });
  expect({
    slotSize: layout.slotSize,
    lastSlot: layout.prepareAt(223),
    lastStride: layout.wholePrepareAt(223, 2 ** 20),
    stridesOfLargest: layout.stridesOf(2 ** 20),
    repliesAt: layout.repliesAt,
    gridAt: layout.gridAt,
  }).toEqual({
    slotSize: 32_768,
    lastSlot: 7_430_144,
    lastStride: 65_921_024,
    stridesOfLargest: 4,
    repliesAt: 66_969_600,
    gridAt: 83_755_008,
  });
});
