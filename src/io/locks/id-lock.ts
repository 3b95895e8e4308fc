/**
 * A lock on a file's id that needs only Node.js: a listener whose name is made of the device and inode numbers. It is
 * a named pipe on Windows and an abstract socket on Linux. The kernel gives a name to one listener at a time, and frees
 * it when the process ends. The listener reads nothing and answers nothing.
 *
 * As with a TCP port, a local program that takes the name first prevents the start. On Windows, FAT and exFAT may
 * change the file's id in a rename.
 *
 * Invariants:
 * - Every holder takes it, also with the addon, because the next process may have no other means.
 * - It only ever refuses. A container with its own network has its own names, so getting the name does not prove
 *   that the file is free.
 * - The names never change between releases.
 */
import { randomUUID } from "node:crypto";
import { closeSync, fstatSync, openSync } from "node:fs";
import { createServer, type Server } from "node:net";
import type { Attempt } from "./kernel-lock.ts";

/** All of `sun_path`. */
const socketNameBytes = 108;

type NameOf = (id: string) => string;

/**
 * No name suits all runtimes on Linux, so a holder takes both. The last release may run on Node.js 20, which pads
 * a short name with zeros, and Bun refuses a name of the full length.
 */
const names: Partial<Record<NodeJS.Platform, readonly NameOf[]>> = {
  linux: [
    (id) => `\0pacioli-lock-${id}`.padEnd(socketNameBytes, "-"),
    (id) => `\0pacioli-lock-${id}`,
  ],
  win32: [(id) => `\\\\.\\pipe\\pacioli-lock-${id}`],
};

export function lockById(fd: number): Attempt {
  const { dev, ino } = fstatSync(fd, { bigint: true });
  // Some network shares give all files one of these numbers.
  if (ino === 0n || BigInt.asIntN(64, ino) === -1n) return "ENOSYS";
  // On Windows, versions of libuv differ in how much of the volume's serial number they report.
  const device = BigInt.asUintN(32, dev);
  // See `ownSystem` in lock-holder.ts.
  const place = process.env["PACIOLI_TEST_PLACE"] ?? "";
  const id = `${device}-${BigInt.asUintN(64, ino)}-${place}`;
  const held: Server[] = [];
  const release = (): void => {
    for (const listener of held) listener.close();
  };
  for (const nameOf of names[process.platform] ?? []) {
    const listener = listen(nameOf(id));
    if (listener !== null) {
      held.push(listener);
    } else if (mayListen(nameOf)) {
      release();
      return "EAGAIN";
    }
  }
  return held.length > 0 ? release : "ENOSYS";
}

/** Node.js gives the reason for a failure only later. If a free name fails too, the first was not refused as taken. */
function mayListen(nameOf: NameOf): boolean {
  const control = listen(nameOf(randomUUID()));
  control?.close();
  return control !== null;
}

/** Windows refuses a second listener by itself, but Wine 8 does not. */
function pipeExists(path: string): boolean {
  try {
    closeSync(openSync(path, "r"));
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EBUSY";
  }
}

function listen(path: string): Server | null {
  if (process.platform === "win32" && pipeExists(path)) return null;
  const server = createServer((socket) => socket.destroy()).on("error", () => {});
  try {
    // Without `exclusive`, the workers of node:cluster would share one listener.
    if (server.listen({ path, exclusive: true }).listening) return server.unref();
  } catch {
    // A permission model refuses by throwing.
  }
  server.close();
  return null;
}
