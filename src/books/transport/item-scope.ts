/**
 * What the items of a request concern, so that the client can let unrelated requests overlap (client/order.ts).
 *
 * Invariant: in doubt, a request concerns its whole book.
 */
import { EntryView } from "../../protocol/books/entry.ts";
import { linkFlags } from "../../protocol/books/format.ts";
import { textAt } from "../../protocol/books/words.ts";
import type { Item } from "./item.ts";

/** Names are compared in pairs. A larger request is likely to be related anyway. */
const namesMax = 64;

const entry = new EntryView();

function namesIn(items: readonly Item[]): string[] | null {
  if (items.length > namesMax) return null;
  const names: string[] = [];
  for (const { balanceOf, chart, content } of items) {
    if (balanceOf) {
      names.push(balanceOf);
      continue;
    }
    // Only entries have a chart. One with a link also moves the accounts of another.
    const { memory, at, end } = content;
    if (chart === undefined || (memory.words[at]! & linkFlags) !== 0) return null;
    if (!entry.open(memory, at, end) || names.length + entry.moves.accounts > namesMax) return null;
    for (let account = 0; account < entry.moves.accounts; account += 1)
      names.push(textAt(memory, entry.moves.nameAt(account)));
  }
  return names;
}

/** `accounts` of a request's scope. It finds the names only when a read meets a write. */
export function accountsOf(items: readonly Item[]): () => readonly string[] | null {
  let names: readonly string[] | null | undefined;
  return () => {
    if (names === undefined) names = namesIn(items);
    return names;
  };
}
