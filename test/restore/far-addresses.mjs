/**
 * Runs the built command as if the first 8 TiB of every grid were taken. Blocks then get addresses above 2^27, at their
 * true offsets in a sparse file. So a file grows without taking space, and the disk claims to have room for it.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const skippedWords = 2 ** 27 / 32;

const { statfsSync } = fs;
const roomy = (path) => ({ ...statfsSync(path), blocks: 2 ** 36, bfree: 2 ** 35, bavail: 2 ** 35 });
fs.statfsSync = roomy;
fs.promises.statfs = async (path) => roomy(path);
syncBuiltinESMExports();

const { dlopen } = process;
process.dlopen = (module, ...rest) => {
  dlopen(module, ...rest);
  const filePreallocate = (fd, sizeBytes) => {
    if (sizeBytes > fs.fstatSync(fd).size) fs.ftruncateSync(fd, sizeBytes);
    return 0;
  };
  module.exports = Object.create(module.exports, { filePreallocate: { value: filePreallocate } });
};

const { FreeSet } = await import("../../dist/storage/grid/free-set.js");
const { acquire } = FreeSet.prototype;
FreeSet.prototype.acquire = function () {
  // The small ledger of a server's warm-up keeps its addresses.
  if (this.blocksMax > 32 * skippedWords) {
    if (this.acquired.length <= skippedWords) this.grow(skippedWords + 1);
    this.hint = Math.max(this.hint, skippedWords);
  }
  return acquire.call(this);
};

await import("../../dist/cli/main.js");
