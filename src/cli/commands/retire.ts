/** `pacioli retire`: keeps a data file from serving again, or takes that back. */
import { defineCommand } from "../command.ts";
import { flag } from "../options.ts";
import { userPath } from "../paths.ts";

export const retireCommand = defineCommand({
  name: "retire",
  summary: "Keep an old data file from serving again",
  description:
    "Marks each stopped FILE so that no release starts it. Its data stays, and `inspect` and " +
    "`restore` still read it. A resize retires the files that it is given; run this on a file " +
    "before you copy it to another machine for a resize.",
  options: {
    undo: flag("Let the files serve again; first remove those that a resize made of them"),
  },
  positionals: ["FILE..."],
  examples: ["pacioli retire /var/lib/pacioli/0.pacioli"],
  async run({ undo }, files, terminal) {
    const { setRetired } = await import("../../tools/restore/resize.ts");
    for (const path of files.map((file) => userPath(file))) {
      const count = (await setRetired(path, !undo))?.replicaCount ?? 0;
      const lacks = count === 0 ? "" : `; it lacks whatever the new cluster of ${count} has booked`;
      terminal.out(undo ? `'${path}' can serve again${lacks}\n` : `retired '${path}'\n`);
    }
    return 0;
  },
});
