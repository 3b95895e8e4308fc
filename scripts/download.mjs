// Gets other people's programs that tests and benchmarks use, unless they are already there. Debian's and conda-forge's
// builds go into build/NAME/, which needs no root. Only Chromium, iproute2 and nftables are installed.
// Exits with 0 only if it has them all.
// Usage: node scripts/download.mjs NAME…
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build, unpack, works } from "./debian-packages.mjs";

/** Each function takes the entry's folder. `get` runs unless `has`. `finish` runs whenever the program is there. */
const table = {
  // It cannot just be unpacked: it needs many libraries, and fonts.
  chromium: {
    has: runs("--version", "chromium"),
    get: () =>
      apt("update") && apt("install", "--no-install-recommends", "chromium", "fonts-liberation"),
    advice: "run this as root, or put 'chromium' on the PATH",
  },
  "feed-sinks": {
    has: existsSync,
    get: debian(sinkPackages),
    finish: relocateErlang,
    advice: "PostgreSQL and RabbitMQ need apt-get",
  },
  go: {
    has: (folder) => works(join(folder, "bin"), "go", "version"),
    // The names of the compiler and the library have a version. `golang-go` links to them.
    get: debian((ask) => ask(...plan, "golang-go").match(/(?<=^Inst )golang\S*/gm) ?? [], "usr"),
  },
  hledger: { has: runs("--version", "hledger"), get: debian(["hledger"], "usr/bin") },
  jackson: {
    has: existsSync,
    get: debian(
      () => ["core", "databind", "annotations"].map((part) => `libjackson2-${part}-java`),
      "usr/share/java",
    ),
    advice: "put its jars into build/jackson/",
  },
  nginx: { has: runs("-v", "nginx"), get: debian(["nginx"], "usr/sbin") },
  // Early official clients of TigerBeetle do not run on today's Node.js.
  "node-20": { has: contains("bin/node"), get: conda("nodejs=20"), advice: "it needs micromamba" },
  "off-site": {
    has: contains("bin/rclone", "bin/weed"),
    get: conda("rclone=1.73", "seaweedfs=4.18"),
    advice: "rclone and SeaweedFS need micromamba",
  },
  // From Debian 13 on, promtool has its own package.
  prometheus: {
    has: runs("--version", "prometheus", "promtool"),
    get: debian(["prometheus", "promtool"], "usr/bin"),
    advice: "put 'prometheus' and 'promtool' on the PATH",
  },
  // Debian 12's lacks `sslrootcert=system` and `require_auth`.
  psql: { has: contains("bin/psql"), get: conda("postgresql=17"), advice: "it needs micromamba" },
  spin: { has: runs("-V", "spin"), get: debian(["spin"], "usr/bin") },
  // Only root can use them, so they may as well be installed.
  "test-hosts": {
    has: () => ["ip", "tc", "ss", "nft"].every((program) => works("/usr/sbin", program, "-V")),
    get: () => apt("update") && apt("install", "--no-install-recommends", "iproute2", "nftables"),
    advice: "run this as root, or install iproute2 and nftables",
  },
  xfsprogs: { has: runs("-V", "mkfs.xfs"), get: unpackXfs, advice: "put 'mkfs.xfs' on the PATH" },
};

const plan = ["install", "--simulate", "--no-install-recommends"];

function runs(argument, ...programs) {
  return (folder) => programs.every((program) => works(folder, program, argument));
}

function contains(...files) {
  return (folder) => files.every((file) => existsSync(join(folder, file)));
}

function debian(packages, part) {
  return (folder) => unpack(folder, packages, part);
}

function conda(...packages) {
  return (folder) => {
    const clear = () => rmSync(folder, { recursive: true, force: true });
    const channel = ["--override-channels", "--channel=conda-forge"];
    const args = ["create", "--yes", "--quiet", `--prefix=${folder}`, ...channel, ...packages];
    clear();
    if (spawnSync("micromamba", args, { stdio: ["ignore", "inherit", "inherit"] }).status !== 0)
      clear();
  };
}

function apt(...args) {
  const { status } = spawnSync("apt-get", ["-qy", "-o", "DPkg::Lock::Timeout=120", ...args], {
    env: { ...process.env, DEBIAN_FRONTEND: "noninteractive" },
    stdio: ["ignore", "ignore", "inherit"],
  });
  return status === 0;
}

/** The servers even if they are installed, and the libraries that this machine lacks. */
function sinkPackages(ask) {
  const added = (...options) =>
    ask(...options, ...plan, "postgresql", "rabbitmq-server").match(/(?<=^Inst )\S+(?= \()/gm) ??
    [];
  const all = added("-o", "Dir::State::status=/dev/null");
  return [
    ...all.filter((name) => /^(postgresql-\d+$|libpq5$|erlang-|rabbitmq-server$)/.test(name)),
    // LLVM and Z3 are large, and only compile queries.
    ...added().filter((name) => /^lib(?!pq5|llvm|z3)/.test(name)),
  ];
}

/** Debian's start script names the installed folder. */
function relocateErlang(folder) {
  const erl = join(folder, "usr/lib/erlang/bin/erl");
  const installed = /\bROOTDIR="?\/usr\/lib\/erlang"?/g;
  writeFileSync(
    erl,
    readFileSync(erl, "utf8").replace(installed, () => "ROOTDIR=$ERL_ROOTDIR"),
  );
}

/** A script starts the program with the libraries that were unpacked with it. Debian 13 moved both below /usr. */
function unpackXfs(folder) {
  const launcher = `#!/bin/sh
root=$(dirname "$0")
libraries=lib/$(uname -m)-linux-gnu
export LD_LIBRARY_PATH="$root/usr/$libraries:$root/$libraries" PATH="$root/usr/sbin:$root/sbin"
exec mkfs.xfs "$@"
`;
  if (unpack(folder, ["xfsprogs", "libinih1", "liburcu8", "liburcu8t64"]))
    writeFileSync(join(folder, "mkfs.xfs"), launcher, { mode: 0o755 });
}

const names = process.argv.slice(2);
if (names.length === 0 || !names.every((name) => Object.hasOwn(table, name))) {
  console.error(`Usage: node scripts/download.mjs NAME…\nNames: ${Object.keys(table).join(", ")}`);
  process.exit(1);
}
for (const name of names) {
  const { has, get, finish, advice = `put '${name}' on the PATH` } = table[name];
  const folder = join(build, name);
  if (!has(folder)) get(folder);
  if (has(folder)) {
    finish?.(folder);
  } else {
    console.error(`pacioli: ${name} is not available; ${advice}.`);
    process.exitCode = 1;
  }
}
