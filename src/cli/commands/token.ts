/** `pacioli token`: a new token for a client, and its digest for the access file. */
import { createHash, randomBytes } from "node:crypto";
import { basename, dirname } from "node:path";
import { writeNewFiles } from "../../io/new-files.ts";
import { defineCommand } from "../command.ts";
import { userPath } from "../paths.ts";

export const tokenCommand = defineCommand({
  name: "token",
  summary: "Create a token for a client",
  description:
    "Writes a random 256-bit token to FILE, which only you can read, and prints its digest. " +
    "Put the digest under 'tokens' in the servers' access file, and give FILE to the client. " +
    "It never overwrites a file.",
  options: {},
  positionals: ["FILE"],
  examples: ["pacioli token payments.token"],
  async run(_values, [given], terminal) {
    const path = userPath(given!);
    // Without a line end, so that programs can use the file as it is, and `sha256sum` gives the same digest.
    const token = randomBytes(32).toString("hex");
    writeNewFiles(dirname(path), [{ name: basename(path), text: token, secret: true }]);
    terminal.out(`sha256:${createHash("sha256").update(token).digest("hex")}\n`);
    return 0;
  },
});
