/**
 * Preloaded into every process that a soak starts. A line on stdin sets the error of this process's wall clock, in
 * milliseconds. The end of stdin means that the soak was killed, and ends the process too.
 */
const { getEnvironmentData, isMainThread, setEnvironmentData } = require("node:worker_threads");

const errorMs = getEnvironmentData("clock error") ?? new Int32Array(new SharedArrayBuffer(4));
setEnvironmentData("clock error", errorMs);

const now = Date.now;
Date.now = () => now() + errorMs[0];

const dlopen = process.dlopen;
process.dlopen = (module, ...rest) => {
  dlopen(module, ...rest);
  const { clockWall, clockMemory } = module.exports;
  const reading = new BigInt64Array(clockMemory, 0, 1);
  module.exports.clockWall = () => {
    clockWall();
    if (errorMs[0] !== 0) reading[0] += BigInt(errorMs[0]) * 1_000_000n;
  };
};

if (isMainThread) {
  process.stdin.on("data", (lines) => {
    errorMs[0] = Number(`${lines}`.trim().split("\n").at(-1));
  });
  process.stdin.on("end", () => process.kill(process.pid, "SIGKILL"));
  process.stdin.unref();
}
