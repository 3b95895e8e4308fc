// What forgetful-cache.cjs kept in memory alone is gone: the file has what the disk holds.
const fs = require("node:fs");

module.exports = (path) => {
  if (!fs.existsSync(`${path}.disk`)) return;
  const kept = fs.readFileSync(`${path}.disk`);
  const entries = [];
  for (let at = 0; at < kept.length;) {
    const length = kept.readDoubleLE(at + 8);
    entries.push({ to: kept.readDoubleLE(at), bytes: kept.subarray(at + 16, at + 16 + length) });
    at += 16 + length;
  }
  const fd = fs.openSync(path, "r+");
  // The newest first: a place that was written twice gets what it had before both.
  for (const { to, bytes } of entries.reverse()) fs.writeSync(fd, bytes, 0, bytes.length, to);
  fs.closeSync(fd);
  fs.rmSync(`${path}.disk`);
};
