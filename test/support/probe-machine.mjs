// Tries each thing that tests may need of a machine, and prints as JSON why those that are missing cannot be had.
//
// A probe does what the tests would do, in the folder that they would use. It never goes by the system's name, because
// containers, file systems and users differ more than systems do. It uses no TypeScript of the product, so that a bug
// there cannot switch its own tests off.
// Usage: node test/support/probe-machine.mjs
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { getSystemErrorName } from "node:util";

const require = createRequire(import.meta.url);
const addonPath = join(import.meta.dirname, "..", "..", "build", "pacioli.node");
const { O_CREAT, O_RDWR } = fs.constants;
/** Pacioli does not use the flag of Windows. */
const O_DIRECT = process.platform === "win32" ? undefined : fs.constants.O_DIRECT;

function withFile(path, flags, use) {
  const fd = fs.openSync(path, O_CREAT | O_RDWR | flags);
  try {
    return use(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** The memory of WebAssembly starts on a page, as Direct I/O demands. */
const alignedSector = () => new Uint8Array(new WebAssembly.Memory({ initial: 1 }).buffer, 0, 4096);

function writesDirectly(path) {
  return O_DIRECT && withFile(path, O_DIRECT, (fd) => fs.writeSync(fd, alignedSector().fill(1)));
}

function readsFromDisk(fd) {
  const bytesRead = () =>
    Number(/^read_bytes: (\d+)$/m.exec(fs.readFileSync("/proc/thread-self/io", "utf8"))[1]);
  const sector = alignedSector().fill(1);
  fs.readSync(fd, sector, 0, 4096, 0);
  const before = bytesRead();
  fs.readSync(fd, sector, 0, 4096, 0);
  return bytesRead() > before;
}

function opensRing() {
  if (!fs.existsSync(addonPath)) return false;
  const addon = require(addonPath);
  const ring = addon.ringOpen?.(8, 16, 8, 0, 0);
  if (typeof ring === "number")
    throw Object.assign(new Error(), { code: getSystemErrorName(ring) });
  if (ring !== undefined) addon.ringClose(ring.id);
  return ring !== undefined;
}

function freesPages() {
  if (!fs.existsSync(addonPath)) return false;
  const addon = require(addonPath);
  const sizeBytes = 32 * 1024 * 1024;
  const { id, memory } = addon.allocate(sizeBytes, false);
  new Uint8Array(memory).fill(1);
  const before = process.memoryUsage.rss();
  addon.discard(id, 0, sizeBytes);
  return before - process.memoryUsage.rss() > sizeBytes / 2;
}

function countsCachedPages(path) {
  if (!fs.existsSync(addonPath)) return false;
  return withFile(
    path,
    0,
    (fd) => fs.writeSync(fd, new Uint8Array(64 * 1024)) === require(addonPath).fileCached(fd),
  );
}

function throws(code, action) {
  try {
    action();
    return false;
  } catch (error) {
    return error.code === code;
  }
}

function runs(program, ...args) {
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: "" };
  return spawnSync(program, args, { env, stdio: "ignore" }).status === 0;
}

/** What is missing if the probe throws or returns a falsy value, and the probe. It gets a free path. */
const probes = {
  // An addon that was built must load, so this does not try it.
  addon: ["the addon was not built", () => fs.existsSync(addonPath)],
  ring: ["io_uring cannot be used", opensRing],
  linuxAbi: [
    "the kernel has other error numbers than Linux",
    () => getSystemErrorName(-38) === "ENOSYS",
  ],
  directIo: ["the temporary folder has no Direct I/O", writesDirectly],
  uncachedReads: [
    "no read in the temporary folder is seen to reach a disk",
    (path) => writesDirectly(path) && withFile(path, O_DIRECT, readsFromDisk),
  ],
  cachedPages: ["the cached pages of a file cannot be counted", countsCachedPages],
  alignedReads: [
    "the temporary folder does not demand aligned memory",
    (path) =>
      writesDirectly(path) &&
      withFile(path, O_DIRECT, (fd) =>
        throws("EINVAL", () => fs.readSync(fd, new Uint8Array(4097), 1, 4096, 0)),
      ),
  ],
  storedZeros: [
    "the temporary folder does not store zeros",
    (path) =>
      withFile(path, 0, (fd) => {
        const sizeBytes = fs.writeSync(fd, new Uint8Array(1024 * 1024));
        fs.fsyncSync(fd);
        return fs.fstatSync(fd).blocks * 512 >= sizeBytes;
      }),
  ],
  localDisk: [
    "the temporary folder is not on a common local file system of Linux",
    // ext4, XFS, Btrfs, overlayfs and tmpfs, from <linux/magic.h>.
    () =>
      [0xef53, 0x5846_5342, 0x9123_683e, 0x794c_7630, 0x0102_1994].includes(
        fs.statfsSync(tmpdir()).type,
      ),
  ],
  proc: [
    "/proc does not describe processes",
    () =>
      fs.readFileSync("/proc/sys/kernel/random/boot_id") && fs.readlinkSync("/proc/self/ns/pid"),
  ],
  devices: ["there are no devices in /dev", () => fs.statSync("/dev/null").isCharacterDevice()],
  symbolicLinks: [
    "symbolic links cannot be made",
    (path) => {
      fs.symlinkSync("target", path);
      return fs.readlinkSync(path) === "target";
    },
  ],
  removalOfOpenFiles: [
    "an open file cannot be replaced",
    (path) =>
      withFile(path, 0, (fd) => {
        fs.writeFileSync(`${path}.new`, "");
        fs.renameSync(`${path}.new`, path);
        return fs.fstatSync(fd).nlink === 0;
      }),
  ],
  freedPages: ["discarded pages are not freed at once", freesPages],
  memoryLimit: ["'ulimit -v' is refused", () => runs("sh", "-c", "ulimit -v 1500000")],
  signals: [
    "a process cannot catch SIGTERM",
    () =>
      runs(
        process.execPath,
        "--eval",
        "process.on('SIGTERM', () => process.exit(0)).kill(process.pid); setTimeout(process.exit, 60_000, 1)",
      ),
  ],
  loopDevices: [
    "no loop device can be mounted",
    () => runs("unshare", "--mount", "losetup", "--find"),
  ],
  // It leaves out iproute2 and nftables, which CI installs while its first tests already run.
  testHosts: [
    "no network namespace can be made",
    () => runs("setpriv", "--pdeathsig=KILL", "unshare", "--net", "--mount", "--uts", "true"),
  ],
  root: [
    "this user is not root",
    (path) =>
      withFile(path, 0, (fd) => {
        const other = fs.fstatSync(fd).uid + 1;
        fs.fchownSync(fd, other, other);
        return fs.fstatSync(fd).uid === other;
      }),
  ],
};

const folder = fs.mkdtempSync(join(tmpdir(), "pacioli-probe-"));
const reasons = {};
for (const [feature, [reason, probe]] of Object.entries(probes)) {
  try {
    reasons[feature] = probe(join(folder, feature)) ? null : reason;
  } catch (error) {
    // Only the system may say no. Any other error is a bug of the probe, or an addon that does not load.
    if (!Object.hasOwn(constants.errno, error.code) && error.syscall === undefined) throw error;
    reasons[feature] = `${reason} (${error.code})`;
  }
}
fs.rmSync(folder, { recursive: true });
process.stdout.write(JSON.stringify(reasons));
