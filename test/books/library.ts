/** The library of books on a rig, for reads only. */
import { type Books, openBooks } from "../../src/books/index.ts";
import { type SendRequest, withSender } from "../../src/client/raw-requests.ts";
import type { Rig } from "./rig.ts";

function memoryOf(bytes: Uint8Array) {
  return { bytes, words: new Uint32Array(bytes.buffer), wide: new BigUint64Array(bytes.buffer) };
}

export function libraryOn(rig: Rig): Promise<Books> {
  const send: SendRequest = async ({ operation, events, write, read }) => {
    const body = new Uint8Array(128 * events);
    write(memoryOf(body), 0);
    const reply = rig.read(operation, body);
    return read(memoryOf(reply), 0, reply.length / 128);
  };
  return openBooks(withSender(send, {}));
}
