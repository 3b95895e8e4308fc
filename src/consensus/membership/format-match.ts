/**
 * Finds the options that a peer was formatted with. Its pings carry the checksum of its root prepare, which depends
 * only on the format options, so trying every combination that a user can give finds them. The search takes a moment,
 * so only a replica that is stopping runs it.
 */
import { assert } from "../../core/assert.ts";
import { clientsMaxLimit } from "../../core/limits.ts";
import { u128Equal } from "../../core/u128.ts";
import { defaultPreset, developmentPreset } from "../../wal/data-file.ts";
import { rootPrepareSize, scratchMemory, writeRootPrepare } from "../../wal/headers.ts";

/**
 * @param formatId - Checksum of the root prepare.
 * @returns The command-line options, or null if no release offers them.
 */
export function formatOptionsOf(
  formatId: Uint32Array,
  cluster: Uint32Array,
  replicaCount: number,
): string | null {
  // A peer's ping supplies the values of `formatId` and `replicaCount`, so nothing is asserted about them.
  assert(formatId.length >= 4, "a format id has 128 bits");
  const root = scratchMemory(rootPrepareSize);
  for (const preset of [defaultPreset, developmentPreset]) {
    for (let clientsMax = 1; clientsMax <= clientsMaxLimit; clientsMax += 1) {
      writeRootPrepare(root, 0, { ...preset, cluster, replicaCount, replica: 0, clientsMax });
      if (!u128Equal(root.words, 0, formatId, 0)) continue;
      return (
        `--replica-count=${replicaCount}` +
        (preset === developmentPreset ? " --development" : "") +
        (clientsMax === preset.clientsMax ? "" : ` --clients-max=${clientsMax}`)
      );
    }
  }
  return null;
}

/** The `--cluster` option for a cluster id, in decimal as `format` takes it. */
export function clusterOption(cluster: Uint32Array): string {
  assert(cluster.length >= 4, "a cluster id has 128 bits");
  const rest = cluster.slice(0, 4);
  let digits = "";
  while (rest.some((word) => word !== 0)) {
    // Long division by a million: each step stays below 2^53.
    let remainder = 0;
    for (let word = 3; word >= 0; word -= 1) {
      const part = remainder * 0x1_0000_0000 + rest[word]!;
      rest[word] = Math.floor(part / 1_000_000);
      remainder = part % 1_000_000;
    }
    digits = String(remainder).padStart(6, "0") + digits;
  }
  return `--cluster=${digits.replace(/^0+/, "") || "0"}`;
}
