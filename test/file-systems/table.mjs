// Which file systems a replica runs on: prints a table with a row for each of them, and a column for each way to run.
// Usage, as root: node test/file-systems/table.mjs [FILE-SYSTEM …]   (exit code 77: cannot run here)
// Needs e2fsprogs, xfsprogs, btrfs-progs and bindfs; what is missing is left out and named.
//
// In each cell: format, load, kill -9, restart, growth, a disk that runs full under load, a restart on the full disk,
// and more load and a clean stop when there is room again (a block device has none). 'yes', or the first step that failed.
import { rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { account, fill, mount, pacioli, run, Server, transfers, withMounts } from "./disks.mjs";

const mebibyte = 1024 * 1024;
const diskBytes = 320 * mebibyte;
const deviceBytes = 200 * mebibyte;
const batch = 8189;
/** A server that takes no writes for so long fails its cell. */
const stallMs = 60_000;

const modes = {
  "Direct I/O": { args: [] },
  "page cache": { args: ["--direct-io=off"] },
  "Direct I/O, no addon": { args: [], env: { PACIOLI_NO_ADDON: "1" } },
  "page cache, no addon": { args: ["--direct-io=off"], env: { PACIOLI_NO_ADDON: "1" } },
};

/** Makes a file system and returns the folder where it is mounted. */
function onLoop(...mkfs) {
  return (folder, options = []) => {
    const image = `${folder}.image`;
    writeFileSync(image, "");
    truncateSync(image, diskBytes);
    run(...mkfs, image);
    return mount(folder, "-o", ["loop", ...options].join(","), image);
  };
}

const ext4 = onLoop("mkfs.ext4", "-q", "-F");
const fileSystems = {
  ext4,
  "ext4 (data=journal)": (folder) => ext4(folder, ["data=journal"]),
  ext3: onLoop("mkfs.ext3", "-q", "-F"),
  xfs: onLoop("mkfs.xfs", "-q", "-f"),
  btrfs: onLoop("mkfs.btrfs", "-q", "-f"),
  tmpfs: (folder) => mount(folder, "-t", "tmpfs", "-o", `size=${diskBytes}`, "pacioli"),
  "FUSE (bindfs)": (folder) => {
    const below = ext4(`${folder}-below`);
    const above = mount(folder, "-t", "tmpfs", "pacioli");
    run("bindfs", below, above);
    return above;
  },
  "block device": (folder) => {
    const image = `${folder}.image`;
    writeFileSync(image, "");
    truncateSync(image, deviceBytes);
    return run("losetup", "--find", "--show", image).trim();
  },
};

function check(right, text) {
  if (!right) throw new Error(text);
}

async function shown(server) {
  const [found] = await server.call((client) => client.lookupAccounts([1n]));
  return Number(found.debits_posted);
}

async function start(path, options) {
  const server = await Server.start(path, options);
  check(server.port !== 0, server.lastWords);
  return server;
}

/** Sends batches until `countMax` were acknowledged or the server ended. */
async function load(server, first, countMax) {
  for (let count = 0; count < countMax; count += 1) {
    const events = transfers(first + count * batch, batch);
    const done = await server
      .call((client) => client.createTransfers(events, { timeoutMs: stallMs }))
      .then(
        () => true,
        () => false,
      );
    if (!done) return count;
  }
  return countMax;
}

async function cell(place, disk, options) {
  const isDevice = statSync(disk).isBlockDevice();
  const path = isDevice ? disk : join(disk, "0.pacioli");
  const filler = join(disk, "filler");
  let step = "format";
  try {
    // 'format' overwrites nothing, no device either: what it made is copied there.
    const file = isDevice ? `${place}.pacioli` : path;
    const made = pacioli(options.env, "format", "--cluster=0", "--development", file);
    check(made.status === 0, made.stderr);
    if (isDevice) run("dd", `if=${file}`, `of=${path}`, "bs=1M", "conv=fsync");
    const formatted = statSync(path).size;

    step = "load";
    let server = await Server.start(path, options);
    if (isDevice && /needs the native addon/.test(server.lastWords)) return "needs the addon";
    check(server.port !== 0, server.lastWords);
    await server.call((client) => client.createAccounts([account(1n), account(2n)]));
    let batches = await load(server, 1, 3);
    check(batches === 3, server.lastWords);

    step = "restart";
    await server.kill();
    server = await start(path, options);
    check((await shown(server)) === batches * batch, "transfers are missing");

    step = "growth";
    batches += await load(server, 1 + batches * batch, 7);
    check(batches === 10, server.lastWords);
    check(isDevice || statSync(path).size > formatted, "the file has not grown");

    step = "full disk";
    if (!isDevice) fill(filler, 24 * mebibyte);
    batches += await load(server, 1 + batches * batch, 200);
    check(server.child.exitCode !== null, "the server goes on");
    check(/no space left/.test(server.lastWords), server.lastWords);

    step = "restart on the full disk";
    server = await start(path, options);
    const left = await shown(server);
    check(left === batches * batch || left === (batches + 1) * batch, `${left} transfers`);
    check((await server.stop()) === 0, server.lastWords);
    if (isDevice) return "yes";

    step = "room again";
    rmSync(filler);
    server = await start(path, options);
    check((await load(server, 1 + batches * batch, 2)) === 2, server.lastWords);
    check((await shown(server)) === (batches + 2) * batch, "transfers are missing");
    check((await server.stop()) === 0, server.lastWords);
    const looked = pacioli(options.env, "inspect", "integrity", path);
    check(looked.status === 0, looked.stderr);
    return "yes";
  } catch (error) {
    return `${step}: ${error.message}`;
  }
}

await withMounts(async (folder) => {
  const chosen = process.argv.slice(2);
  const lines = [];
  const notes = [];
  for (const [name, make] of Object.entries(fileSystems)) {
    if (chosen.length > 0 && !chosen.includes(name)) continue;
    const cells = [];
    for (const [mode, options] of Object.entries(modes)) {
      const place = join(folder, `${lines.length}-${cells.length}`);
      let disk;
      try {
        disk = make(place);
      } catch (error) {
        notes.push(`${name} is left out: ${error.message}`);
        break;
      }
      const result = await cell(place, disk, options);
      console.log(`${name}, ${mode}: ${result}`);
      if (result.includes(":")) process.exitCode = 1;
      cells.push(result.split(":")[0]);
      if (statSync(disk).isBlockDevice()) run("losetup", "--detach", disk);
      else run("umount", "--lazy", disk);
      rmSync(`${place}.image`, { force: true });
    }
    if (cells.length > 0) lines.push([name, ...cells]);
  }
  const head = ["File system", ...Object.keys(modes)];
  for (const line of ["", head, head.map(() => "---"), ...lines]) {
    console.log(line === "" ? "" : `| ${line.join(" | ")} |`);
  }
  for (const note of notes) console.log(note);
});
