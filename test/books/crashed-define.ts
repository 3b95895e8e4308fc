/** A `define` whose program dies during the count. */

import { define } from "../../src/books/charts/define.ts";
import type { ChartPart } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { contentOf } from "../../src/books/transport/item.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { ItemKind } from "../../src/protocol/books/format.ts";
import { writeCount } from "../../src/protocol/books/items.ts";

/** Leaves the patterns `counting`. @param accounts - How many of the older ones have joined by then. */
export async function defineUntilCrash(
  client: object,
  book: string,
  shared: ChartPart["shared"],
  accounts: number,
): Promise<void> {
  const channel = new Channel(senderOf(client)!, book, "");
  const write = channel.write.bind(channel);
  const crash = new Error("the program has died");
  channel.write = async (item) => {
    if (item.kind !== ItemKind.count) return write(item);
    await write({ ...item, content: contentOf(4, (writer) => writeCount(writer, accounts))! });
    throw crash;
  };
  const end = await define(channel, { shared }).catch((error: unknown) => error);
  // Its caller may have to tell an eviction from other errors.
  if (end !== crash) throw end instanceof Error ? end : new Error("define did not count");
}
