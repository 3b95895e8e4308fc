/** Finds the records of a file that need format level 5, so that a cluster below it is refused before any write. */
import { listBooks } from "../../../books/list-books.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import { formatLevel, levelOfExtensions } from "../../../core/format-level.ts";
import { errorAt } from "../../../formats/tables/table.ts";
import type { Day } from "../../../protocol/books/values.ts";
import type { Written } from "../export/export-books.ts";

/** The first line of a file that needs the level, and for what. */
export interface Extension {
  readonly line: number;
  readonly feature: string;
}

/** @param lockedThrough - Of the record's book, or "". */
export function extensionIn(record: Written, lockedThrough: Day): string | undefined {
  if (record.type === "settings" && record.settings.frozenBelow !== undefined) return "frozenBelow";
  if (record.type !== "entry") return undefined;
  const { action, force, settles, lines } = record.entry;
  if (action !== undefined) return "action";
  if (force?.length) return "force";
  if (lines?.some(({ upTo }) => upTo !== undefined)) return "upTo";
  if (lines?.some(({ memo }) => memo)) return "the memo of a line";
  if (lines?.length !== 0 || record.date > lockedThrough) return undefined;
  // An undo leaves an empty entry in the place of such a release.
  return `${settles === undefined ? "an empty entry" : "a release"} in a locked period`;
}

/** @throws {UserError | RequestError} */
export async function checkLevel(
  send: SendRequest,
  { path, extension }: { readonly path: string; readonly extension: Extension | null },
): Promise<void> {
  if (extension === null || send.levelSeen === undefined) return;
  await listBooks(send);
  const level = send.levelSeen();
  // A level that this release does not know is a later one.
  if (formatLevel(level)?.extendsEntries !== false) return;
  const { number } = levelOfExtensions;
  throw errorAt(
    { path, unit: "line" },
    extension.line,
    null,
    `${extension.feature} needs format level ${number}, and the cluster has level ${level}, so nothing was written; upgrade every replica and restart it with --level-max=${number}, after which earlier releases cannot open the ledger.`,
  );
}
