/** Entries of a file that change a hold and leave it open. */
import type { NewEntry } from "../../../protocol/books/values.ts";

export const isHoldPart = ({ action }: NewEntry): boolean =>
  action === "capture-part" || onlyAdjusts({ action });

/** Its record books no lines. The differences are the lines of the entry as it was posted. */
export const onlyAdjusts = ({ action }: NewEntry): boolean =>
  action === "release-part" || action === "increase";
