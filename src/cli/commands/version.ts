/** `pacioli version`. */

import { levelFirst, levelLatest, levelServed } from "../../core/format-level.ts";
import { version } from "../../core/version.ts";
import { formatFacts, formatJson } from "../../formats/terminal/output.ts";
import { addonAdvice } from "../../native/addon-advice.ts";
import { checksumImplementation } from "../../native/kernels/checksum.ts";
import { clientReleaseMax, clientReleaseMin, releaseText } from "../../protocol/release.ts";
import { defineCommand } from "../command.ts";
import { flag } from "../options.ts";

export const versionCommand = defineCommand({
  name: "version",
  summary: "Print versions",
  description:
    "Prints the version of the program, the format levels that it opens and serves, and the clients that it serves.",
  options: { json: flag("One JSON object instead of text") },
  positionals: [],
  examples: ["pacioli version"],
  async run(values, _positionals, terminal) {
    const clients = {
      min: releaseText(clientReleaseMin),
      max: releaseText(clientReleaseMax),
    };
    const levels = { min: levelFirst.number, max: levelLatest.number };
    const levelsServed = { min: levelServed.number, max: levelLatest.number };
    const checksum = checksumImplementation();
    const advice = addonAdvice();
    // Each client's own zone data decides which day it is in a book's zone.
    const zoneData = process.versions["tz"] ?? null;
    if (values.json) {
      const node = process.version;
      const { platform, arch } = process;
      terminal.out(
        formatJson({
          version,
          dataFileFormat: levelLatest.fileVersion,
          levels,
          levelsServed,
          clients,
          checksum,
          addon: advice === null,
          node,
          platform,
          arch,
          zoneData,
        }),
      );
    } else {
      terminal.out(
        formatFacts([
          ["pacioli", version],
          ["data file format", String(levelLatest.fileVersion)],
          ["format levels", `${levels.min} to ${levels.max}`],
          [
            "served levels",
            `${levelsServed.min} to ${levelsServed.max}; a start raises an older file`,
          ],
          ["clients", `${clients.min} to ${clients.max}`],
          ["checksum", checksum],
          ["addon", advice ?? "loaded"],
          ["node", `${process.version} (${process.platform}, ${process.arch})`],
          ["time zone data", zoneData ?? "unknown"],
        ]),
      );
    }
    return 0;
  },
});
