/** Preloaded into a server: its disk has 100 GiB, of which half is free, and only 5 GiB once a file is there. */
const { existsSync, promises } = require("node:fs");

promises.statfs = async () => ({
  bsize: 2 ** 30,
  blocks: 100,
  bavail: existsSync(process.env.FULL_FILE) ? 5 : 50,
});
require("node:module").syncBuiltinESMExports();
