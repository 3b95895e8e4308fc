/** What a server says about a file that it cannot open as a data file. */
import { type DataFileError, DataFileErrorCode, lossRemedy } from "../core/data-file-error.ts";
import { superblockCopies, superblockCopySpacing } from "../wal/data-file.ts";

/** A data file is longer than its superblock. Bytes. */
const smallestFile = superblockCopies * superblockCopySpacing;

/** A file without a superblock may be all that is left of a replica, and formatting that can lose acknowledged writes. */
const ifLost = `if the file held a ledger, ${lossRemedy(null)}`;

/** @param error - Why the superblock cannot be opened. */
export function superblockFailure(path: string, sizeBytes: number, error: DataFileError): string {
  if (sizeBytes >= smallestFile) return `'${path}': ${error.message}${remedyFor(error)}`;
  return (
    `'${path}' is not a data file, or is incomplete: it has ${sizeBytes} ` +
    `bytes, but the superblock alone needs ${smallestFile}; check the path, and ${ifLost}.`
  );
}

/** The advice to append when the superblock cannot be opened: one sentence, or "". */
function remedyFor(error: DataFileError): string {
  switch (error.code) {
    case DataFileErrorCode.notDataFile:
      return ` Check the path, and ${ifLost}.`;
    case DataFileErrorCode.formatVersion:
      return " Start a newer release of Pacioli.";
    case DataFileErrorCode.superblock:
      return ` For details, run 'pacioli inspect superblock'. To continue, ${lossRemedy(null)}.`;
    default:
      return "";
  }
}
