// Runs the command with a disk that finishes no write after SIGUSR2. Needs the portable backend.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

let stalled = false;
process.on("SIGUSR2", () => {
  stalled = true;
});
const { write } = fs;
fs.write = (...args) => {
  if (!stalled) write(...args);
};
syncBuiltinESMExports();
await import("../../dist/command/main.js");
