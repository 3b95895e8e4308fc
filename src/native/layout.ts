/**
 * The layout of the memory that TypeScript and the addon share. It mirrors `native/layout.h`, which explains each
 * field. The addon exports its numbers under these names and the loader refuses an addon that differs in any of them.
 */

/**
 * Sizes are in bytes, and so are offsets within the struct that a name starts with. Names ending in `Words` count
 * 32-bit words, and names ending in `Max` are limits (`native/sorted_runs/`).
 */
export const nativeLayout = {
  version: 21,
  pageSize: 4096,
  checksumPiecesMax: 16,

  descriptorSize: 64,
  descriptorOpcode: 0,
  descriptorHandle: 4,
  descriptorBufferId: 8,
  descriptorBufferAt: 12,
  descriptorLength: 16,
  descriptorOffsetLow: 20,
  descriptorOffsetHigh: 24,
  descriptorFlags: 28,
  descriptorExtra: 32,

  completionSize: 16,
  completionSlot: 0,
  completionResult: 4,
  completionDurationUs: 8,

  controlSize: 32,
  controlQueueHead: 0,
  controlQueueTail: 4,
  controlWake: 8,
  controlSystemCalls: 12,
  controlInKernel: 16,
  controlPressure: 20,

  opcodeNop: 1,
  opcodeRead: 2,
  opcodeWrite: 3,
  opcodeSync: 4,
  opcodeAccept: 5,
  opcodeConnect: 6,
  opcodeReceive: 7,
  opcodeSend: 8,
  opcodeShutdown: 9,
  opcodeClose: 10,
  opcodeTimeout: 11,
  opcodeCancel: 12,
  opcodePoll: 13,

  flagDurable: 1,
  flagFixedFile: 2,
  flagWhole: 4,

  entryWordsShort: 4,
  entryWordsLong: 6,
  mergeInputsMax: 8,
  buildPlanWords: 856,
  buildPartsMax: 16,
  buildOutputsMax: 32,
  filterWords: 2304,
  filterIdsMax: 2720,
  filterSlices: 4,
  slicePiecesMax: 128,
  sliceIndexBits: 20,
  probeRunsMax: 128,
  probeScratchWords: 18,
  candidateWords: 3,
} as const;

/** The first name whose value differs in `other`, or null when all agree. */
export function layoutDifference(other: Readonly<Record<string, number>>): string | null {
  for (const [name, value] of Object.entries(nativeLayout)) {
    if (other[name] !== value) return name;
  }
  return null;
}
