/** Looks up the present titles of names. Lookups of the same turn share a request. */
import { recordAt } from "../../protocol/books/decode.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import { momentText } from "../../protocol/books/texts.ts";
import { backwards, skipListed } from "../reads/lists.ts";
import { itemsOf, lookUpAll, type ReadChannel, readSettings } from "../transport/channel.ts";

/** Undefined: the name has no title. */
export type Titles = Map<string, string | undefined>;
type Rows = readonly { account: string; title?: string }[];

/** @param known - These need no lookup. It gets the others, and is returned. */
export async function addTitles(channel: ReadChannel, rows: Rows, known: Titles): Promise<Titles> {
  const names = new Set(rows.map(({ account }) => account).filter((name) => !known.has(name)));
  await lookUpAll([...names], async (name) => {
    known.set(name, (await readSettings(channel, name)).settings.title || undefined);
  });
  for (const row of rows) {
    const title = known.get(row.account);
    if (title !== undefined) row.title = title;
  }
  return known;
}

/** A list forgets its titles once it has so many, so that its memory does not grow with the book. */
const keptMax = 65_536;
/** So many names may be opened or updated between two pages. After more, all titles are looked up again. */
const changesMax = 64;

/**
 * Keeps titles from one page of a list to the next. Invariant: a page has the titles that lookups would give it. Each kept
 * title was the present one at `moment` or later, so a page first drops the names whose settings are newer than that.
 */
export class KeptTitles {
  private kept: { titles: Titles; moment: bigint; epoch: number } | null = null;

  /** @param knownAt - The moment of the list. */
  async addTo(channel: ReadChannel, rows: Rows, knownAt: bigint): Promise<void> {
    const { epoch } = channel.chart!;
    const empty = { titles: new Map(), moment: knownAt, epoch };
    const own = this.kept?.epoch === epoch ? this.kept : empty;
    // A page that is read at the same time, or after this one has failed, begins without titles.
    this.kept = null;
    if (own.titles.size > 0) {
      const newest = backwards({ kind: ItemKind.listNames, through: 0, limit: changesMax });
      const page = await channel.read(newest);
      const all = itemsOf(page, (list) => recordAt(list.memory, skipListed(list), channel.chart!));
      const newer = all.filter(({ recorded }) => recorded > momentText(own.moment));
      for (const record of newer) if (record.type === "settings") own.titles.delete(record.account);
      if (page.more && newer.length === all.length) own.titles.clear();
      own.moment = page.next.knownAt;
    }
    if ((await addTitles(channel, rows, own.titles)).size < keptMax) this.kept = own;
  }
}
