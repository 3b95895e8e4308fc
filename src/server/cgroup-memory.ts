/** The memory limit of this process's control group. Node.js ignores the groups above it, such as a pod or a slice. */
import { readFileSync } from "node:fs";

const root = "/sys/fs/cgroup";

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/**
 * The lowest limit of the group and its ancestors, in cgroup v1 or v2. Bytes; infinity if there is none.
 * A container may see its own group as the root, so missing folders are skipped.
 */
export function cgroupMemoryBytes(read = readOrEmpty): number {
  let lowest = Number.POSITIVE_INFINITY;
  for (const [, controllers, group] of read("/proc/self/cgroup").matchAll(
    /^\d+:([^:\n]*):(.*)$/gm,
  )) {
    const unified = controllers === "";
    if (!unified && !controllers!.split(",").includes("memory")) continue;
    const files = unified ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"];
    const names = group!.split("/").filter((name) => name !== "");
    for (let depth = 0; depth <= names.length; depth += 1) {
      const folder = [unified ? root : `${root}/memory`, ...names.slice(0, depth)].join("/");
      for (const file of files) {
        const limit = Number(read(`${folder}/${file}`));
        if (limit > 0) lowest = Math.min(lowest, limit);
      }
    }
  }
  return lowest;
}
