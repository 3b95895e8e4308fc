/** A real TigerBeetle may be the source of an export or a move, and the target of an import. It has no books or copies. */
import { senderOf } from "../../client/raw-requests.ts";
import type { Source } from "./history/snapshot.ts";

export async function isTigerBeetle(client: Source): Promise<boolean> {
  // The client knows its server only after a request.
  await client.lookupTransfers([1n]);
  return senderOf(client)?.levelSeen?.() === 0;
}
