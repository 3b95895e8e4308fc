/** Looks up the present titles of names. Lookups of the same turn share a request. */
import { lookUpAll, type ReadChannel, readSettings } from "../transport/channel.ts";

/** Undefined: the name has no title. */
export type Titles = Map<string, string | undefined>;

export async function readTitles(channel: ReadChannel, names: readonly string[]): Promise<Titles> {
  const titles: Titles = new Map();
  const lookUp = async (name: string): Promise<void> => {
    titles.set(name, (await readSettings(channel, name)).settings.title || undefined);
  };
  // A name that only groups accounts cannot have one.
  const wanted = [...new Set(names)].filter((name) => channel.chart!.rules.of(name) !== null);
  await lookUpAll(wanted, lookUp);
  return titles;
}

/** @param known - These need no lookup. */
export async function addTitles(
  channel: ReadChannel,
  rows: readonly { account: string; title?: string }[],
  known?: Titles,
): Promise<void> {
  const names = rows.map(({ account }) => account).filter((name) => !known?.has(name));
  const titles = await readTitles(channel, names);
  for (const row of rows) {
    const title = known?.get(row.account) ?? titles.get(row.account);
    if (title !== undefined) row.title = title;
  }
}
