/**
 * Checks what the tool needs, and runs it again in namespaces of its own.
 *
 * Invariants:
 * - Mounts are invisible outside. They and all processes end with the inner process, however that ends.
 * - The inner process is asked to stop by the end of its stdin, so it also stops if the outer one is killed.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { projectRoot } from "../../src/service/project-root.ts";
import { endSignals } from "../soak/run.ts";
import type { FileSystem } from "./machine.ts";

const marker = "PACIOLI_POWER_FOLDER";
const namespaces = ["--mount", "--propagation=private", "--pid", "--fork", "--mount-proc"];

/** For logs and mounts. Undefined in the outer process. */
export const isolatedFolder = process.pid === 1 ? process.env[marker] : undefined;

function opens(device: string): boolean {
  try {
    closeSync(openSync(device, "r+"));
    return true;
  } catch {
    return false;
  }
}

const runs = (program: string, ...args: string[]): boolean => spawnSync(program, args).status === 0;

/** The first thing that this machine lacks, and how to get it. */
function lacking(fileSystems: readonly FileSystem[]): string | null {
  if (process.platform !== "linux") return "Linux";
  if (process.getuid?.() !== 0) return "root, to mount file systems";
  if (!opens("/dev/fuse"))
    return "/dev/fuse; run 'modprobe fuse', or give the container that device";
  if (!opens("/dev/loop-control"))
    return "loop devices; run 'modprobe loop', or use a privileged container";
  for (const program of ["unshare", "mount", "umount", "findmnt", "losetup"]) {
    if (!runs(program, "--version")) return `'${program}' on the PATH; install util-linux`;
  }
  if (!runs("unshare", ...namespaces, "true"))
    return "the right to make namespaces (CAP_SYS_ADMIN); use a privileged container";
  if (fileSystems.includes("ext4") && !runs("mkfs.ext4", "-V"))
    return "'mkfs.ext4' on the PATH; install e2fsprogs";
  if (fileSystems.includes("xfs") && !runs("mkfs.xfs", "-V"))
    return "'mkfs.xfs'; run 'node scripts/download.mjs xfsprogs', or give --fs=ext4";
  return null;
}

/** Resolves with the exit code of the inner process. */
export async function runIsolated(fileSystems: readonly FileSystem[]): Promise<number> {
  process.env["PATH"] += `${delimiter}${join(projectRoot, "build", "xfsprogs")}`;
  const need = lacking(fileSystems);
  if (need !== null) throw new Error(`it needs ${need}`);
  const folder = mkdtempSync(join(tmpdir(), "pacioli-power-"));
  const command = [process.execPath, import.meta.filename, ...process.argv.slice(2)];
  const child = spawn("unshare", [...namespaces, "--kill-child", ...command], {
    env: { ...process.env, [marker]: folder },
    stdio: ["pipe", "inherit", "inherit"],
    // Otherwise Ctrl-C would also end the disks under their file systems.
    detached: true,
  });
  let isStopped = false;
  for (const signal of endSignals) {
    process.on(signal, () => {
      isStopped = true;
      child.stdin.end();
    });
  }
  const [code] = await once(child, "exit");
  const hasImages = readdirSync(folder).some((name) => name.endsWith(".img"));
  if (code === 0 || (isStopped && !hasImages)) rmSync(folder, { recursive: true });
  else console.error(`The logs${hasImages ? " and disk images" : ""} are in ${folder}.`);
  return code ?? 1;
}
