/** The damage that the inspections of src/wal/ find in one file. */
import { DataFileLayout } from "../../src/wal/data-file.ts";
import {
  type Damage,
  type FileReader,
  inspectJournal,
  inspectReplies,
  inspectSuperblock,
} from "../../src/wal/inspect.ts";

/** Everything but the grid, which the storage layer verifies. */
export function verifyDataFile(reader: FileReader): readonly Damage[] {
  const superblock = inspectSuperblock(reader);
  if (superblock.error !== null || superblock.current === null) return superblock.damaged;
  const layout = new DataFileLayout(superblock.current.format);
  const journal = inspectJournal(reader, layout, superblock.current);
  const replies = inspectReplies(reader, layout);
  return [...superblock.damaged, ...journal.damaged, ...replies.damaged];
}
