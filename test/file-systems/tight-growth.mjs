// Grows a file on XFS that is larger than the free space. XFS refuses to allocate a range that exceeds the free space,
// even if the file has most of it already.
// Usage, as root: node test/file-systems/tight-growth.mjs   (exit code 77: cannot run here)
import { equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { openSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadAddon } from "../../dist/native/addon.js";
import { cannotRun, mount, run, withMounts } from "./disks.mjs";

const mebibyte = 1024 * 1024;

await withMounts((folder) => {
  const image = join(folder, "image");
  writeFileSync(image, "");
  truncateSync(image, 320 * mebibyte);
  const hasDriver = spawnSync("grep", ["-qw", "xfs", "/proc/filesystems"]).status === 0;
  if (!hasDriver || spawnSync("mkfs.xfs", ["-V"]).status !== 0) {
    console.log(
      "cannot run here: it takes XFS in the kernel, and xfsprogs (scripts/download.mjs xfsprogs)",
    );
    process.exit(cannotRun);
  }
  run("mkfs.xfs", "-q", image);
  const disk = mount(join(folder, "disk"), "-o", "loop", image);
  const fd = openSync(join(disk, "file"), "w");
  const { bavail, bsize } = statfsSync(disk);
  const free = bavail * bsize;
  equal(loadAddon().filePreallocate(fd, Math.floor(bavail * 0.7) * bsize), 0);
  equal(loadAddon().filePreallocate(fd, Math.floor(bavail * 0.9) * bsize), 0);
  equal(loadAddon().filePreallocate(fd, free + 8 * mebibyte), -28);
});
