// ext4 turns read-only, or its device vanishes, under a server, an embedded ledger or a command. Each must name the
// cause, and nothing that was acknowledged may be lost.
// Usage, as root: node test/file-systems/lost-volume.mjs [FAULT/USER …]   (exit code 77: cannot run here)
import { doesNotMatch, equal, match, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import {
  account,
  ext4,
  mount,
  pacioli,
  run,
  Server,
  transfers,
  unmount,
  withMounts,
} from "./disks.mjs";

const batch = 4000;

const faults = {
  // What the kernel does after a disk error.
  "read-only": {
    cause: /read-only/,
    // The kernel answers a sync that is under way with EIO, and only later calls with EROFS.
    firstCause: /read-only|error 5 \(I\/O error\)/,
    command: (disk) => ["mount", "-o", "remount,abort", disk],
  },
  // The device has no sectors any more. The file system may turn read-only before a write reaches it.
  gone: {
    cause: /I\/O error|read error|EIO|read-only/,
    command(disk, image) {
      const device = run("findmnt", "-no", "SOURCE", disk).trim();
      // The device takes the size of the image, which a write in the background can extend just before.
      const script = `
        cp --sparse=always "$1" "$1.last"
        size=unknown
        until [ $size = 0 ]; do : > "$1"; losetup -c "$2"; size=$(blockdev --getsize64 "$2"); done`;
      return ["sh", "-ec", script, "sh", image, device];
    },
  },
};

function expectCause(text, cause) {
  match(text, cause);
  doesNotMatch(text, /is a bug|\n|\. [A-Z]/);
}

async function server({ path, fail, firstCause }, backend) {
  equal(pacioli({}, "format", "--cluster=0", "--development", path).status, 0);
  const started = await Server.start(path, { args: [`--backend=${backend}`] });
  await started.call((client) => client.createAccounts([account(1n), account(2n)]));
  await started.call((client) => client.createTransfers(transfers(1, batch)));
  run(...fail);
  const write = (client) => client.createTransfers(transfers(batch + 1, 1));
  ok(await started.call(write).then(() => false, Boolean), "a write was acknowledged");
  equal(await started.ended, 1);
  expectCause(started.lastWords, firstCause);
  return started.lastWords;
}

/** @param then - What the application does first after the fault. */
function embedded({ path, fail, cause, firstCause }, then, { env = {}, before = "" } = {}) {
  const program = `
    import { execFileSync } from "node:child_process";
    import { openLedger } from ${JSON.stringify(import.meta.resolve("../../dist/embedded/index.js"))};
    import { account, transfers } from ${JSON.stringify(import.meta.resolve("./disks.mjs"))};
    const [path, command, ...args] = process.argv.slice(1);
    const failures = [];
    const open = () => openLedger(path, { onFailure: ({ message }) => failures.push(message) });
    let ledger = await open();
    await ledger.createAccounts([account(1n), account(2n)]);
    await ledger.createTransfers(transfers(1, ${batch}));
    ${before};
    execFileSync(command, args);
    const refusal = await (${then}).then(() => null, ({ code, message }) => code ?? message);
    await ledger.close();
    const reopening = await open().then(() => null, ({ message }) => message);
    console.log(JSON.stringify({ failures, refusal, reopening }));`;
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ["--input-type=module", "--eval", program, path, ...fail],
    { encoding: "utf8", env: { ...process.env, ...env }, timeout: 120_000 },
  );
  equal(status, 0, stderr);
  const { failures, refusal, reopening } = JSON.parse(stdout);
  if (then === write) equal(refusal, "ERR_CLIENT_CLOSED");
  if (then === write) equal(failures.length, 1);
  if (then === read && cause === faults.gone.cause) match(failures[0], /is unreadable/);
  ok(failures.length <= 1);
  for (const text of failures) expectCause(text, firstCause);
  expectCause(reopening, cause);
  return stdout.trim();
}

const write = `ledger.createTransfers(transfers(${batch + 1}, 1))`;

const read = "ledger.lookupTransfers(transfers(100, 1600).map(({ id }) => 100n * id))";

/**
 * So many transfers between other accounts that the next start loads only the later ones. Reads then need the disk. The
 * pause lets the writes of the new session end.
 */
const emptyCaches = `
  await ledger.createAccounts([account(3n), account(4n)]);
  const others = { debit_account_id: 3n, credit_account_id: 4n };
  for (let id = 10_000; id < 400_000; id += 8000)
    await ledger.createTransfers(transfers(id, 8000).map((each) => ({ ...each, ...others })));
  await ledger.close();
  ledger = await open();
  await ledger.lookupAccounts([1n]);
  await new Promise((resolve) => setTimeout(resolve, 1000))`;

const users = {
  "server-uring": (scene) => server(scene, "uring"),
  "server-portable": (scene) => server(scene, "portable"),
  "embedded-uring": (scene) => embedded(scene, write),
  "embedded-portable": (scene) => embedded(scene, write, { env: { PACIOLI_NO_ADDON: "1" } }),
  "embedded-read": (scene) => embedded(scene, read, { before: emptyCaches }),
  "embedded-close": (scene) => embedded(scene, "ledger.close()"),
  "embedded-backup": (scene) => embedded(scene, 'ledger.backup(path + ".backup")'),
};

/** Commands that take a lock, on the failed volume. */
function expectCommandsName(cause, path) {
  const commands = [
    ["start", "--addresses=0", path],
    ["format", "--cluster=0", "--development", `${path}.new`],
    ["backup", `--file=${path}`, `${path}.copy`],
  ];
  for (const args of commands) {
    const { status, stderr } = pacioli({}, ...args);
    equal(status, 1, stderr);
    expectCause(stderr.split("\n").at(-1), cause);
  }
}

async function scenario(folder, { cause, firstCause = cause, command }, use) {
  const image = `${folder}.image`;
  const disk = ext4(folder, image, 400);
  const path = join(disk, "0.pacioli");
  const fail = command(disk, image);
  const said = await use({ path, fail, cause, firstCause });
  if (use === users["server-uring"]) expectCommandsName(cause, path);

  unmount(disk);
  if (command === faults.gone.command) renameSync(`${image}.last`, image);
  mount(disk, "-o", "loop", image);
  const restarted = await Server.start(path);
  const [found] = await restarted.call((client) => client.lookupAccounts([1n]));
  equal(found.debits_posted, BigInt(batch));
  equal(await restarted.stop(), 0);
  unmount(disk);
  rmSync(image);
  return said;
}

await withMounts(async (folder) => {
  const chosen = process.argv.slice(2);
  for (const [faultName, fault] of Object.entries(faults)) {
    for (const [userName, use] of Object.entries(users)) {
      const name = `${faultName}/${userName}`;
      if (chosen.length > 0 && !chosen.includes(name)) continue;
      try {
        console.log(`${name}: ${await scenario(join(folder, faultName + userName), fault, use)}`);
      } catch (error) {
        console.log(`${name}: WRONG: ${error.message}`);
        process.exitCode = 1;
      }
    }
  }
});
