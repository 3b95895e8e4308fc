/**
 * The content of a lock file, in two forms:
 *
 * - Lines of text. The last holds a fixed-length counter that the holder increments in place, so that a watching process
 *   sees that the holder runs. A file that early 0.1.0 has left ends after the first five.
 * - For full disks, a text short enough for a symbolic link that needs no block (ext4 keeps 59 bytes in the inode).
 */
import { digest, type LockHolder, unknownHolder } from "./lock-holder.ts";

const heading = "pacioli-lock 1";
const linkHeading = "pl1";
const counterDigits = 10;
/** The counter's offset from the end of the text. Bytes. */
export const counterFromEnd = counterDigits + 1;

export function formatCounter(count: number): string {
  return String(count).padStart(counterDigits, "0");
}

export function formatHolder(holder: LockHolder): string {
  const { pid, started, boot, container, machine, localDisk, kernelLocked } = holder;
  const { descriptor, device, id, startupInode } = holder;
  const startup = startupInode === undefined ? "" : `startup ${startupInode}\n`;
  return (
    `${heading}\npid ${pid}\nstarted ${started}\nboot ${boot}\ncontainer ${container}\n` +
    `machine ${machine}\ndisk ${localDisk ? "local" : "shared"}\n` +
    `kernel ${kernelLocked ? "locked" : "-"}\ndescriptor ${descriptor}\ndevice ${device}\nid ${id}\n` +
    `${startup}renewed ${formatCounter(0)}\n`
  );
}

export function parseHolder(text: string): LockHolder | null {
  const lines = text.split("\n");
  if (lines[0] !== heading) return null;
  const value = (index: number, name: string): string =>
    lines[index]?.startsWith(`${name} `) ? lines[index].slice(name.length + 1) : "";
  const pid = Number(value(1, "pid"));
  if (!Number.isSafeInteger(pid) || pid <= 0) return null;
  const started = value(2, "started");
  const boot = value(3, "boot");
  const container = value(4, "container");
  if (started === "" || boot === "" || container === "") return null;
  const machine = value(5, "machine");
  const descriptor = Number(value(8, "descriptor"));
  const device = Number(value(9, "device"));
  const id = value(10, "id");
  if (machine === "" || id === "" || Number.isNaN(descriptor) || Number.isNaN(device)) {
    return { ...unknownHolder, pid, started, boot, container };
  }
  return {
    pid,
    started,
    boot,
    container,
    machine,
    localDisk: value(6, "disk") === "local",
    kernelLocked: value(7, "kernel") === "locked",
    descriptor,
    device,
    startupInode: value(11, "startup") || undefined,
    id,
    renewed: true,
  };
}

/** At most 59 characters while the process has fewer than 10,000 descriptors. */
export function formatLink(holder: LockHolder): string {
  const { pid, started, boot, container, machine, localDisk, kernelLocked, descriptor } = holder;
  const flags = (localDisk ? 1 : 0) + (kernelLocked ? 2 : 0);
  const start = started === "-" ? "-" : Number(started).toString(36);
  const names = [boot, container, machine].map((name) => digest(name));
  return [linkHeading, pid, start, ...names, flags, descriptor, linkId(holder)].join(",");
}

export function parseLink(target: string): LockHolder | null {
  const parts = target.split(",");
  const [found, pidText, start, boot, container, machine, flagsText, descriptorText, id] = parts;
  const [pid, flags, descriptor] = [pidText, flagsText, descriptorText].map(Number);
  if (found !== linkHeading || parts.length !== 9 || !Number.isSafeInteger(pid) || pid! <= 0) {
    return null;
  }
  return {
    pid: pid!,
    started: start === "-" ? start : String(Number.parseInt(start!, 36)),
    boot: boot!,
    container: container!,
    machine: machine!,
    localDisk: (flags! & 1) !== 0,
    kernelLocked: (flags! & 2) !== 0,
    descriptor: descriptor!,
    device: 0,
    id: id!,
    renewed: false,
  };
}

function linkId(holder: LockHolder): string {
  return holder.id.slice(0, 6);
}

/** Whether both describe the same open by the same process, in either form. */
export function isSameLock(a: LockHolder, b: LockHolder): boolean {
  return a.pid === b.pid && a.started === b.started && linkId(a) === linkId(b);
}
