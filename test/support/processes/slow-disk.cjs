/**
 * Preloaded into a server with the portable backend: each read and write waits for as many milliseconds as a file beside
 * the data file says. sickness.ts writes that file. A call that waits follows a change too, so a hung disk can recover.
 */
const fs = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");

const delayFile = `${process.argv.at(-1)}.delay`;
const pollMs = 10;
let delayMs = 0;
let polledAtMs = Number.NEGATIVE_INFINITY;

function delayAt(nowMs) {
  if (nowMs - polledAtMs >= pollMs) {
    polledAtMs = nowMs;
    delayMs = fs.existsSync(delayFile) ? Number(fs.readFileSync(delayFile, "utf8")) : 0;
  }
  return delayMs;
}

for (const name of ["read", "write"]) {
  const real = fs[name];
  const slow = (...args) => {
    const beganMs = performance.now();
    const attempt = () => {
      const nowMs = performance.now();
      const leftMs = beganMs + delayAt(nowMs) - nowMs;
      // The standard streams are not on this disk.
      if (leftMs > 0 && args[0] > 2) setTimeout(attempt, Math.min(leftMs, pollMs));
      else real(...args);
    };
    attempt();
  };
  // `promisify` finds the names of the results among these.
  fs[name] = Object.defineProperties(slow, Object.getOwnPropertyDescriptors(real));
}
syncBuiltinESMExports();
