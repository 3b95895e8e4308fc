/**
 * Finds the freezes and limits that bind only their own account, although accounts are below it. All from before format
 * level 9 are of that kind, so an upgrade begins with this list.
 */
import { exactFields } from "../../protocol/books/branch-settings.ts";
import { lineageOf } from "../../protocol/books/rules.ts";
import { namesSource, pagesOf } from "../reads/lists.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { ExactSetting } from "../types.ts";

/** It reads all names of the book, and again if any has such a setting. */
export async function settingsThatMissBelow(channel: ReadChannel): Promise<ExactSetting[]> {
  const exact = namesSource("", [], (account, settings, rules) => {
    const fields = exactFields(settings).filter((one) => one !== "frozen" || !settings.frozenBelow);
    return fields.length > 0 && rules.hasBelow(account) ? { account, fields } : null;
  });
  const left = new Map<string, ExactSetting>();
  for await (const each of pagesOf(channel, async () => exact)) left.set(each.account, each);
  const found: ExactSetting[] = [];
  if (left.size === 0) return found;
  for await (const name of pagesOf(channel, async () => namesSource("", [], (each) => each))) {
    for (const above of lineageOf(name).slice(0, -1)) {
      if (left.has(above)) found.push(left.get(above)!);
      left.delete(above);
    }
  }
  return found;
}
