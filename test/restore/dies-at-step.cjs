// Preloaded into a command: kills it right before or after it names a data file. DIE_AT counts those moments from 0.
const fs = require("node:fs");

let left = Number(process.env.DIE_AT);
function step() {
  if (left === 0) process.kill(process.pid, "SIGKILL");
  left -= 1;
}
const { linkSync } = fs;
fs.linkSync = (from, to) => {
  const isDraft = from.endsWith(".draft");
  if (isDraft) step();
  linkSync(from, to);
  if (isDraft) step();
};
require("node:module").syncBuiltinESMExports();
