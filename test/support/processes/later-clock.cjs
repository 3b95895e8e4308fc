/** Preloaded into a server: its clock jumps ahead, as that of a machine that was suspended, once a file is there. */
const { existsSync } = require("node:fs");

const now = Date.now;
const jumpMs = Number(process.env.JUMP_MS ?? 60_000);
Date.now = () => now() + (existsSync(process.env.JUMP_FILE) ? jumpMs : 0);
