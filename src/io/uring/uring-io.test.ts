/** The ring where it is pressed: test/io/uring.test.ts runs the suite over it as it is used. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import { conformance } from "../../../test/io/conformance.ts";
import { fileConformance } from "../../../test/io/conformance-files.ts";
import { withDrive } from "../../../test/io/drive.ts";
import { everyNth, firstInCi, sweep } from "../../../test/support/sweeps.ts";
import { closeDataFile, openDataFile } from "../files.ts";
import { createUringIo, type UringIo, type UringOptions } from "./uring-io.ts";

function make(options: UringOptions): UringIo {
  const { io, reason } = createUringIo(options);
  if (io === null) throw new Error(`io_uring is missing here: ${reason}`);
  return io;
}

const built = (name: string): string => pathToFileURL(resolve(`dist/io/${name}`)).href;

const registering = (options: UringOptions) =>
  Object.assign(() => make(options), { registersFiles: true });

/** The sample takes every second one, which gives it all kernels. Its first two, for CI, have both drives. */
const variants: readonly (readonly [string, () => UringIo])[] = [
  // A submission ring far smaller than what is in flight: the rest waits its turn.
  ["owned, 2 entries", () => make({ drive: "owned", entries: 2 })],
  ["guest, 2 entries", () => make({ drive: "guest", entries: 2 })],
  // The ways in which older kernels deliver completions.
  ["guest, Linux 5.19", () => make({ drive: "guest", kernel: "5.19" })],
  ["owned, Linux 5.19", () => make({ drive: "owned", kernel: "5.19" })],
  ["owned, Linux 5.11", () => make({ drive: "owned", kernel: "5.11", entries: 4 })],
  ["guest, Linux 5.11", () => make({ drive: "guest", kernel: "5.11", entries: 4 })],

  ["owned, sleeping at once", () => make({ drive: "owned", pollUs: 0 })],
  ["owned, polling for long", () => make({ drive: "owned", pollUs: 5000 })],
  // Files that the kernel keeps at hand.
  ["owned, registered", registering({ drive: "owned" })],
  ["guest, registered, 2 entries", registering({ drive: "guest", entries: 2 })],
  ["guest, registered, Linux 5.11", registering({ drive: "guest", kernel: "5.11" })],
];

describe("variants of the ring", sweep, () => {
  for (const [name, create] of firstInCi(2, everyNth(2, variants))) conformance(name, create);
});

describe("without RWF_DSYNC", () => {
  fileConformance(() => make({ drive: "guest", durableWrite: false }));
});
describe("without RWF_DSYNC, registered", () => {
  fileConformance(registering({ drive: "guest", durableWrite: false }));
});

test.each(["owned", "guest"] as const)("a registered file serves (%s)", (drive) => {
  const io = make({ drive });
  return withDrive(
    () => io,
    async (test) => {
      const file = test.openFile(65_536, true);
      expect(io.files.register(file)).toBe(true);
      const buffer = io.files.allocate(8192);
      buffer.bytes.fill(3, 0, 4096);
      expect(await test.write(file, buffer, 0, 4096, 4096, true)).toBe(4096);
      expect(await test.read(file, buffer, 4096, 4096, 4096)).toBe(4096);
      expect(await test.sync(file)).toBe(0);
      expect(buffer.bytes.every((byte) => byte === 3)).toBe(true);
      io.files.unregister(file);
      expect(await test.read(file, buffer, 0, 4096, 0)).toBe(4096);
      expect(buffer.bytes[0]).toBe(0);
    },
  );
});

test("a guest keeps running after a burst of kernel work that completes nothing", () =>
  withDrive(
    () => make({ drive: "guest" }),
    async (drive) => {
      const { listener, port } = drive.io.sockets.listen("127.0.0.1", 0);
      const buffer = drive.io.files.allocate(4096);
      const peers: Socket[] = [];
      const receives: Promise<number>[] = [];
      // Recent kernels run 20 items of deferred work at a time. Half a message is an item without a completion.
      for (let index = 0; index < 100; index += 1) {
        const peer = connect({ port, host: "127.0.0.1", noDelay: true });
        peers.push(peer);
        const [socket] = await Promise.all([drive.accept(listener), once(peer, "connect")]);
        receives.push(drive.receive(socket, buffer, 2 * index, 2, true));
      }
      for (const half of ["a", "b"]) {
        await new Promise((resolve) => setTimeout(resolve, 20));
        for (const peer of peers) peer.write(half);
      }
      expect(await Promise.all(receives)).toEqual(peers.map(() => 2));
      for (const peer of peers) peer.destroy();
    },
  ));

test("what is registered is counted, and gone when the backend has stopped", async () => {
  const path = join(mkdtempSync(join(tmpdir(), "pacioli-registered-")), "file");
  const create = { sizeBytes: 65_536 };
  const file = openDataFile(path, { directIo: false, create });
  const io = make({ drive: "guest", files: [file.fd] });
  expect(io.stats.registered).toEqual({ files: 1, filesRefusal: null });
  await new Promise<void>((resolve) => io.stop(resolve));
  closeDataFile(file);
  // Nothing holds on to the lock.
  closeDataFile(openDataFile(path, { directIo: false }));
  // Memory of a backend that has stopped is plain memory.
  expect(io.files.allocate(4096).bytes[4095]).toBe(0);
  rmSync(dirname(path), { recursive: true });
});

test("an idle backend waits: its turns are few", () => {
  // In a process of its own, where nothing but the backend wants a turn.
  const script = `
    import { Completion } from ${JSON.stringify(built("io.js"))};
    import { createUringIo } from ${JSON.stringify(built("uring/uring-io.js"))};
    const { io } = createUringIo({ drive: "owned" });
    let turns = 0;
    io.start(() => { turns += 1; });
    const begunAt = performance.now();
    io.timers.timeout(new Completion(() => {
      console.log(JSON.stringify([turns, performance.now() - begunAt]));
      io.stop(() => {});
    }), 300);`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", script]);
  const [turns, elapsedMs] = JSON.parse(output.toString()) as [number, number];
  // Nothing ends a wait of 10 ms early; on a busy machine there are fewer of them. Some turns go by before the first.
  expect(turns).toBeLessThanOrEqual(10 + elapsedMs / 10);
});
