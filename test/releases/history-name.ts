/** Asks a running replica for the name of its history, as our client does (docs/protocol/wire.md §7.7). */
import { connect } from "node:net";
import { headerSize } from "../../src/core/limits.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import { rejectionsMark as mark } from "../../src/wire/access-messages.ts";
import { writePingClient } from "../../src/wire/build.ts";
import { historyNameIn } from "../../src/wire/history-notice.ts";

/** The replica must be of cluster 0, and have answered a request already. Undefined if it names no history. */
export async function historyNameAt(port: number): Promise<string | undefined> {
  const bytes = new Uint8Array(headerSize);
  const words = new Uint32Array(bytes.buffer);
  const [client, cluster] = [Uint32Array.of(9, 0, 0, 0), new Uint32Array(4)];
  writePingClient(bytes, words, 0, client, cluster, ownRelease, 0, mark, mark);
  const socket = connect(port, "127.0.0.1");
  socket.write(bytes);
  let received = Buffer.alloc(0);
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk]);
    if (received.length < headerSize) continue;
    return historyNameIn(new Uint32Array(Uint8Array.from(received.subarray(0, headerSize)).buffer));
  }
  throw new Error(`the replica at port ${port} has closed the connection without a pong`);
}
