/**
 * Identifies the holder of a data file's lock and decides whether it still runs. Only a certain answer frees a file:
 *
 *   the holder is                                  and it runs when
 *   ────────────────────────────────────────────   ──────────────────────────────────────────────────────────────
 *   a process of this container                    its pid, start time and state say so
 *   this process, in any of its threads            the descriptor that it locked is open on the same file
 *   of another container, both had kernel's lock   never: on the same volume, the kernel would have refused us
 *   of another boot, both see a local disk         never: a local disk has one machine, which has rebooted
 *   elsewhere, relying on the kernel's lock        unknown: it has no lease, so its silence proves nothing
 *   anywhere else                                  it renews its lock file; see `Verdict`
 *
 * A machine is identified by its current boot and, after a restart, by its machine id and host name. Cloned machines
 * share the id, and an image may carry one into containers. So this alone never frees a file on a shared volume: the
 * lock file is also watched for several renewal periods. A container's machine id does not count.
 *
 * Other systems are identified by their host name. That of a Mac follows the network, so a Mac also recognizes its own
 * lock by `startupInode`.
 *
 * A lock file of early 0.1.0 names only a process. It frees the file if that process has ended (`judgeBareLock`).
 */
import { createHash, randomBytes } from "node:crypto";
import { fstatSync, readFileSync, readlinkSync, type Stats, statfsSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";

/** Unknown parts are "-"; a part that begins with "#" is a digest. */
export interface LockHolder {
  readonly pid: number;
  /** Clock ticks from boot. */
  readonly started: string;
  readonly boot: string;
  /** The PID namespace. */
  readonly container: string;
  readonly machine: string;
  /** The file system is of a kind that only one machine mounts at a time. */
  readonly localDisk: boolean;
  readonly kernelLocked: boolean;
  /** The descriptor of the open data file in the holder's process. */
  readonly descriptor: number;
  /** The file system's device number in this boot of the machine; 0: unknown. A volume mounted twice has two. */
  readonly device: number;
  /**
   * The data file's inode, if it is on the startup volume of a Mac. No other machine sees the file on its own startup
   * volume, and a copy that a cloud drive makes there has another inode.
   */
  readonly startupInode?: string | undefined;
  /** Random: no two locks are the same. */
  readonly id: string;
  /** False if the lock is a symbolic link, created on a full disk, which cannot be renewed. */
  readonly renewed: boolean;
}

/** Stands for a holder about which nothing is known. */
export const unknownHolder: LockHolder = {
  pid: 0,
  started: "-",
  boot: "-",
  container: "-",
  machine: "-",
  localDisk: false,
  kernelLocked: false,
  descriptor: -1,
  device: 0,
  id: "-",
  renewed: false,
};

/**
 * - `runs`, `ended`: certain.
 * - `watch`, `watch-briefly`: the holder runs if it renews its lock file. A brief watch is enough if this machine has
 *   most likely rebooted.
 * - `unknown`: only the operator can tell.
 */
type Verdict = "runs" | "ended" | "watch" | "watch-briefly" | "unknown";

/**
 * File systems that one machine mounts at a time, by their Linux magic numbers. Other systems have no fixed numbers.
 */
const localFileSystems = new Set([
  0xef53, // ext2, ext3, ext4
  0x5846_5342, // XFS
  0x9123_683e, // Btrfs
  0x2fc1_2fc1, // ZFS
  0xca45_1a4e, // bcachefs
  0xf2f5_2010, // F2FS
  0x3153_464a, // JFS
  0x794c_7630, // overlayfs
  0x0102_1994, // tmpfs, devtmpfs
  0x4d44, // FAT
  0x2011_bab0, // exFAT
  0x7366_746e, // NTFS
]);

/** The initial PID namespace has this name on every Linux. A process in it is not in a container. */
const noContainer = "pid:[4026531836]";

/** Describes this process as the holder of the file that `fd` has open. */
export function ownHolder(lockPath: string, fd: number, kernelLocked: boolean): LockHolder {
  const system = ownSystem();
  return {
    pid: process.pid,
    started: statOf(process.pid)?.started ?? "-",
    boot: system.boot,
    container: system.container,
    machine: system.machine,
    localDisk: !system.pretended && isLocalDisk(dirname(lockPath)),
    kernelLocked,
    descriptor: fd,
    device: fstatSync(fd).dev,
    startupInode: system.pretended ? undefined : startupInodeOf(fd),
    id: randomBytes(6).toString("hex"),
    renewed: true,
  };
}

interface System {
  readonly boot: string;
  readonly machine: string;
  readonly container: string;
  readonly pretended: boolean;
}

/**
 * `PACIOLI_TEST_PLACE=MACHINE/BOOT/CONTAINER` is for tests. MACHINE and BOOT simulate a process on another machine,
 * with the data file on a shared volume. CONTAINER simulates a process in another container.
 */
function ownSystem(): System {
  const [machine, start, named] = (process.env["PACIOLI_TEST_PLACE"] ?? "").split("/");
  const container = named || namespaceOrDash();
  if (machine) return { boot: `${machine}/${start}`, machine, container, pretended: true };
  const boot = readOrNull("/proc/sys/kernel/random/boot_id")?.trim() ?? "-";
  return { boot, machine: machineOrDash(container), container, pretended: false };
}

/** Hashed, because the machine id should not leave its machine. */
function machineOrDash(container: string): string {
  if (process.platform !== "linux") return digest(`pacioli ${hostname()}`);
  const id = readOrNull("/etc/machine-id")?.trim() ?? "";
  if (container !== noContainer || !/^[0-9a-f]{32}$/.test(id)) return "-";
  return digest(`pacioli ${id} ${hostname()}`);
}

export function judge(holder: LockHolder, own: LockHolder): Verdict {
  if (holder.id === unknownHolder.id) return judgeBareLock(holder, own);
  if (isSameSystem(holder, own)) {
    const verdict = same(holder.container, own.container) ? lookUp(holder, own) : "unknown";
    if (verdict !== "unknown") return verdict;
    if (holder.kernelLocked && own.kernelLocked && isSameVolume(holder, own)) return "ended";
  } else if (holder.localDisk && own.localDisk) {
    return "ended";
  }
  if (!holder.renewed || reliesOnKernel(holder)) return "unknown";
  const restarted = holder.machine !== "-" && same(holder.machine, own.machine);
  return restarted && !same(holder.boot, own.boot) ? "watch-briefly" : "watch";
}

/**
 * The file does not say whether its writer had the kernel's lock, and is never renewed. So only a restart of the machine
 * that has the disk, or a look at the process itself, shows that the writer has ended.
 */
function judgeBareLock(holder: LockHolder, own: LockHolder): Verdict {
  const hasEnded = same(holder.boot, own.boot)
    ? same(holder.container, own.container) && processState(holder) === "ended"
    : own.localDisk;
  return hasEnded ? "ended" : "unknown";
}

/**
 * On a local disk the kernel's lock is enough. Such a holder neither renews its lock file nor looks at it again, so it
 * would go on writing after a takeover, for example by a machine to which the disk is exported.
 */
export function reliesOnKernel(holder: LockHolder): boolean {
  return holder.kernelLocked && holder.localDisk;
}

/** Only a holder in this container can be looked at. One that is exiting counts as ended, and one in doubt as running. */
export function stateHere(
  holder: LockHolder | null,
  own: LockHolder,
): "runs" | "ended" | "elsewhere" {
  if (holder === null || !isSameSystem(holder, own) || !same(holder.container, own.container))
    return "elsewhere";
  return lookUp(holder, own) === "ended" || processState(holder) === "exiting" ? "ended" : "runs";
}

export function isThisProcess(holder: LockHolder, own: LockHolder): boolean {
  return (
    isSameSystem(holder, own) &&
    same(holder.container, own.container) &&
    holder.pid === own.pid &&
    holder.started === own.started
  );
}

/** Where the holder's process runs, for messages; "" for this container. */
export function whereabouts(holder: LockHolder, own: LockHolder): string {
  if (!isSameSystem(holder, own)) {
    return holder.machine === "-" || same(holder.machine, own.machine)
      ? " of another machine, or of this one before it was restarted"
      : " of another machine";
  }
  return same(holder.container, own.container) ? "" : " of another container";
}

/** Whether both run on the same kernel instance. Without boot ids, the startup volume or the machine's name decides. */
function isSameSystem(holder: LockHolder, own: LockHolder): boolean {
  if (!same(holder.boot, own.boot)) return false;
  const { startupInode } = own;
  if (startupInode !== undefined && startupInode === holder.startupInode) return true;
  return own.boot !== "-" || same(holder.machine, own.machine);
}

/** For processes on one kernel: whether both see the same file system, so that locks and inodes are comparable. */
function isSameVolume(a: LockHolder, b: LockHolder): boolean {
  return (a.localDisk && b.localDisk) || (a.device !== 0 && a.device === b.device);
}

/** Locks that this thread holds. It cannot renew them while it waits for one of its own. */
export const locksOfThread = new Set<string>();

/** Checks a process of this container. "unknown": it runs, but may no longer have the file open. */
function lookUp(holder: LockHolder, own: LockHolder): "runs" | "ended" | "unknown" {
  if (isThisProcess(holder, own)) {
    // Threads share descriptors, and a thread that ends closes those it opened.
    if (holder.descriptor === own.descriptor) return "ended"; // Reused for our open.
    const verdict = hasOurFile(() => fstatSync(holder.descriptor), holder, own);
    return verdict === "unknown" && locksOfThread.has(holder.id) ? "runs" : verdict;
  }
  const state = processState(holder);
  if (state !== "alive") return state === "exiting" ? "runs" : state;
  return hasOurFile(() => statSync(`/proc/${holder.pid}/fd/${holder.descriptor}`), holder, own);
}

/** The holder must be in this container. */
function processState({ pid, started }: LockHolder): "alive" | "exiting" | "ended" | "unknown" {
  const stat = statOf(pid);
  try {
    process.kill(pid, 0);
  } catch (error) {
    // EPERM: it runs, as another user.
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return "ended";
  }
  if (stat === null) return "unknown"; // A system without /proc, or one that hides other users' processes.
  // The pid may belong to another process by now; the start times then differ.
  if (started !== "-" && started !== stat.started) return "ended";
  // While other threads of a killed process exit, their writes may still be in flight.
  if (stat.zombie) return stat.threads > 1 ? "exiting" : "ended";
  return "alive";
}

function hasOurFile(
  status: () => Stats,
  holder: LockHolder,
  own: LockHolder,
): "runs" | "ended" | "unknown" {
  try {
    if (isSameFile(status(), fstatSync(own.descriptor))) return "runs";
    // The descriptor now refers to another file, or our file has other inode numbers in another mount.
    return isSameVolume(holder, own) ? "ended" : "unknown";
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === "EBADF" || code === "ENOENT" ? "ended" : "unknown";
  }
}

export function isSameFile(a: Stats, b: Stats): boolean {
  return a.ino === b.ino && a.dev === b.dev;
}

interface ProcessStat {
  readonly started: string;
  /** It has ended, but its parent has not asked for its exit code yet. */
  readonly zombie: boolean;
  readonly threads: number;
}

/** Fields 3, 20 and 22 of /proc/PID/stat: state, threads, start. The second field may contain spaces. */
function statOf(pid: number): ProcessStat | null {
  const text = readOrNull(`/proc/${pid}/stat`);
  if (text === null) return null;
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return {
    started: fields[19] ?? "-",
    zombie: fields[0] === "Z" || fields[0] === "X",
    threads: Number(fields[17]),
  };
}

function isLocalDisk(folder: string): boolean {
  if (process.platform !== "linux") return false;
  try {
    return localFileSystems.has(statfsSync(folder).type);
  } catch {
    return false;
  }
}

function startupInodeOf(fd: number): string | undefined {
  if (process.platform !== "darwin") return undefined;
  try {
    const { dev, ino } = fstatSync(fd);
    // Since macOS 10.15, this volume holds the home folders and the temporary ones.
    return dev === statSync("/System/Volumes/Data").dev ? String(ino) : undefined;
  } catch {
    return undefined;
  }
}

function namespaceOrDash(): string {
  try {
    return readlinkSync("/proc/self/ns/pid");
  } catch {
    return "-";
  }
}

function readOrNull(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return null;
  }
}

/** A short digest that replaces a name where space is limited. */
export function digest(name: string): string {
  if (name === "-" || name.startsWith("#")) return name;
  return `#${createHash("sha256").update(name).digest("base64url").slice(0, 6)}`;
}

function same(a: string, b: string): boolean {
  return a === b || digest(a) === digest(b);
}
