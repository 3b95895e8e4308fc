/** Probes once which io_uring features this machine supports. Call sites choose by the result. */
import { readFileSync } from "node:fs";
import { release } from "node:os";
import { getSystemErrorName } from "node:util";
import { addonAbsence, hasRing, loadAddon, type RingAddon } from "../../native/addon.ts";

interface UringCapabilities {
  readonly addon: RingAddon;
  /** The kernel processes completions only on request: Linux 6.1 and newer. */
  readonly deferredTaskRun: boolean;
  /** The kernel makes single writes durable (RWF_DSYNC). A file system may refuse it. */
  readonly durableWrite: boolean;
}

const setupDeferTaskRun = 1 << 13;

let capabilities: UringCapabilities | null = null;
let refusal: string | null = null;

/** The capabilities, or one clause that says why there are none. */
export function probeUring(): UringCapabilities | string {
  if (capabilities !== null) return capabilities;
  if (refusal !== null) return refusal;
  const found = probe();
  if (typeof found === "string") refusal = found;
  else capabilities = found;
  return found;
}

function probe(): UringCapabilities | string {
  const addon = loadAddon();
  if (addon === null) return `the native addon is missing (${addonAbsence()})`;
  if ("deno" in process.versions) return "Deno lacks the function uv_backend_fd";
  if (!hasRing(addon)) return "io_uring exists on Linux only";
  // Bun aborts the process when an addon calls this function.
  if ("bun" in process.versions) return "Bun lacks the function uv_poll_init";
  const result = addon.ringProbe();
  if (result.error !== 0) return uringRefusal(result.error);
  if (!result.opcodesComplete)
    return "this kernel's io_uring lacks required operations; use Linux 5.11 or newer";
  return {
    addon,
    deferredTaskRun: (result.setupFlags & setupDeferTaskRun) !== 0,
    durableWrite: result.durableWrite,
  };
}

/** Why io_uring_setup failed, as text for users. `error` is a negative errno. */
export function uringRefusal(error: number, kernel: KernelFacts = kernelFacts()): string {
  const name = getSystemErrorName(error);
  switch (name) {
    case "EPERM":
    case "EACCES":
      return `io_uring is not permitted here (${whoForbids(kernel)})`;
    case "ENOSYS":
      if (kernel.filtered && isNewEnough(kernel.release)) {
        return "io_uring is hidden here (a seccomp profile reports it as missing, which some containers do)";
      }
      return `kernel ${kernel.release} has no usable io_uring; use Linux 5.11 or newer with io_uring enabled`;
    case "EINVAL":
      return `the io_uring of kernel ${kernel.release} is too old; use Linux 5.11 or newer`;
    case "ENOMEM":
      return "even a small ring cannot be allocated; raise the locked memory limit (ulimit -l)";
    case "EMFILE":
      return "too many files are open; raise the limit (ulimit -n)";
    case "ENFILE":
      return "too many files are open; raise the system's limit (sysctl fs.file-max)";
    default:
      return `io_uring cannot be set up: ${name}`;
  }
}

/** Facts that distinguish the reasons for a refusal. */
interface KernelFacts {
  /** As `uname -r` prints it. */
  readonly release: string;
  /** A seccomp filter, such as a container's profile, may deny system calls to this process. */
  readonly filtered: boolean;
  /** kernel.io_uring_disabled; "" before Linux 6.6. */
  readonly disabled: string;
}

function kernelFacts(): KernelFacts {
  return {
    release: release(),
    filtered: /^Seccomp:\s*2$/m.test(contentOf("/proc/self/status")),
    disabled: contentOf("/proc/sys/kernel/io_uring_disabled").trim(),
  };
}

function contentOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

function whoForbids({ disabled, filtered }: KernelFacts): string {
  if (disabled !== "" && disabled !== "0") return `kernel.io_uring_disabled is ${disabled}`;
  return filtered
    ? "a seccomp profile forbids it, which is the default in containers"
    : "a kernel security module forbids it";
}

function isNewEnough(kernelRelease: string): boolean {
  const [major = 0, minor = 0] = kernelRelease.split(".").map((part) => Number.parseInt(part, 10));
  return major > 5 || (major === 5 && minor >= 11);
}
