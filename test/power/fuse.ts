/**
 * As much of the kernel's FUSE protocol (<linux/fuse.h>, version 7.31) as a loop device needs: one folder with the
 * files `0`, `1`, … of a fixed size. The kernel caches none of their content. Numbers are little-endian.
 */
import { read, writevSync } from "node:fs";
import { constants } from "node:os";

export interface Files {
  readonly count: number;
  readonly sizeBytes: number;
  onOpen(): void;
  onClose(): void;
  read(file: number, at: number, length: number): Uint8Array;
  write(file: number, at: number, bytes: Buffer, answer: () => void): void;
  flush(file: number, answer: () => void): void;
}

const Opcode = {
  lookup: 1,
  forget: 2,
  getattr: 3,
  open: 14,
  read: 15,
  write: 16,
  release: 18,
  fsync: 20,
  init: 26,
  interrupt: 36,
  batchForget: 42,
} as const;

const [rootNode, firstFileNode] = [1, 2];
/** Of `fuse_in_header`, and of `fuse_write_in`. */
const [headerBytes, writeHeaderBytes] = [40, 40];
const writeBytesMax = 2 ** 20;
/** ASYNC_READ, BIG_WRITES, ASYNC_DIO and MAX_PAGES: many large requests at once. */
const initFlags = (1 << 0) | (1 << 5) | (1 << 15) | (1 << 22);
const openDirectIo = 1;
const validSeconds = 86_400;
const { ENOENT, ENOSPC, ENOSYS } = constants.errno;

/** A structure of zeros, but for these 32-bit words, which are given by their offsets in bytes. */
function struct(sizeBytes: number, words: Record<number, number> = {}): Buffer {
  const bytes = Buffer.alloc(sizeBytes);
  for (const [at, value] of Object.entries(words)) bytes.writeUInt32LE(value, Number(at));
  return bytes;
}

/** `fuse_attr`: inode, size, mode, links and block size. */
function attributes(node: number, sizeBytes: number): Buffer {
  const mode = node === rootNode ? 0o040_700 : 0o100_600;
  return struct(88, { 0: node, 8: sizeBytes, 60: mode, 64: 1, 80: 4096 });
}

/** @param device - /dev/fuse, already mounted. It is served until the unmount. */
export function serveFuse(device: number, files: Files): void {
  const request = Buffer.alloc(writeBytesMax + 8192);
  const next = (): void =>
    read(device, request, 0, request.length, null, (error) => {
      if (error?.code === "ENODEV") return;
      if (error !== null) throw error;
      handle(device, files, request);
      next();
    });
  next();
}

function handle(device: number, files: Files, request: Buffer): void {
  const unique = request.readBigUInt64LE(8);
  const node = request.readUInt32LE(16);
  const file = node - firstFileNode;
  const body = request.subarray(headerBytes, request.readUInt32LE(0));
  const reply = (errno: number, ...parts: Uint8Array[]): void => {
    const header = struct(16, { 0: parts.reduce((sum, part) => sum + part.length, 16) });
    header.writeInt32LE(-errno, 4);
    header.writeBigUInt64LE(unique, 8);
    writevSync(device, [header, ...parts]);
  };
  const range = () => [Number(body.readBigUInt64LE(8)), body.readUInt32LE(16)] as const;

  switch (request.readUInt32LE(4)) {
    case Opcode.init: {
      // Version, flags, two 16-bit limits of requests in the background, and the size of a request.
      const limits = { 16: 1024 * 0x1_0001, 20: writeBytesMax, 28: writeBytesMax / 4096 };
      reply(0, struct(64, { 0: 7, 4: 31, 12: initFlags, ...limits }));
      break;
    }
    case Opcode.lookup: {
      const name = body.toString("latin1", 0, body.length - 1);
      const found = firstFileNode + Number(name);
      if (/^\d$/.test(name) && Number(name) < files.count) {
        const entry = struct(40, { 0: found, 16: validSeconds, 24: validSeconds });
        reply(0, entry, attributes(found, files.sizeBytes));
      } else reply(ENOENT);
      break;
    }
    case Opcode.getattr:
      reply(0, struct(16, { 0: validSeconds }), attributes(node, files.sizeBytes));
      break;
    case Opcode.open:
      files.onOpen();
      reply(0, struct(16, { 8: openDirectIo }));
      break;
    case Opcode.release:
      reply(0);
      files.onClose();
      break;
    case Opcode.read:
      reply(0, files.read(file, ...range()));
      break;
    case Opcode.write: {
      const [at, length] = range();
      const bytes = Buffer.from(body.subarray(writeHeaderBytes));
      if (at + length > files.sizeBytes) reply(ENOSPC);
      else files.write(file, at, bytes, () => reply(0, struct(8, { 0: length })));
      break;
    }
    case Opcode.fsync:
      files.flush(file, () => reply(0));
      break;
    case Opcode.forget:
    case Opcode.batchForget:
    case Opcode.interrupt:
      break; // These take no reply.
    default:
      reply(ENOSYS);
  }
}
