/** No reader sees a part of a list, whatever tools it has been through: not at a past moment, and not in a feed's page. */
import { momentOf } from "../../../src/books/calendar.ts";
import { momentText } from "../../../src/protocol/books/texts.ts";
import type { Life } from "../life.ts";
import type { Book } from "../model/book.ts";
import { byList } from "../model/calls.ts";

function listsOf({ entries }: Book): string[][] {
  const posts = [...entries.values()].flatMap(({ post }) => (post?.list ? post : []));
  return byList(posts, (post) => post).map((list) => list.map(({ key }) => key));
}

export async function checkLists(life: Life): Promise<void> {
  for (const [name, book] of life.model.books) {
    const lists = listsOf(book);
    if (lists.length === 0) continue;
    await Promise.all(lists.map((keys) => checkMoments(life, name, keys)));
    await checkPages(life, name, lists);
  }
}

async function checkMoments(life: Life, name: string, keys: readonly string[]): Promise<void> {
  const books = await life.auditor.books(name);
  const first = momentOf("recorded", (await books.entry(keys[0]!))!.recorded);
  const seenAt = async (ns: bigint): Promise<string[]> => {
    const found = await Promise.all(
      keys.map((key) => books.entry(key, { knownAt: momentText(ns) })),
    );
    return found.flatMap((entry) => entry?.key ?? []);
  };
  life.checkEqual(await seenAt(first - 1n), [], "a moment before a list has nothing of it");
  life.checkEqual(await seenAt(first), keys, "a moment within a list has all of it");
}

async function checkPages(life: Life, book: string, lists: readonly string[][]): Promise<void> {
  const { client } = life.auditor;
  const starts = new Map(lists.map((keys) => [keys[0]!, keys]));
  let after: string | undefined;
  for (const { data, cursor } of (await client.readEvents({ book })).events) {
    const keys = "key" in data && data.type === "entry" ? starts.get(data.key) : undefined;
    if (keys !== undefined) {
      const { events } = await client.readEvents({ book, after, limit: 1 });
      const read = events.flatMap((event) => ("key" in event.data ? event.data.key : []));
      life.checkEqual(read, keys, "a feed's page ends only between lists");
      life.reach("a list is read in small pages");
    }
    if (!("list" in data) || data.type === "entry") after = cursor;
  }
}
