// Unpacks Debian's builds of PostgreSQL and RabbitMQ into build/feed-sinks/, for test/feeds/ and bench/sinks.ts.
// Does nothing if they are already there.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build, unpack } from "./debian-packages.mjs";

const folder = join(build, "feed-sinks");

/** The servers even if they are installed, and the libraries that this machine lacks. */
function packages(apt) {
  const install = [
    "install",
    "--simulate",
    "--no-install-recommends",
    "postgresql",
    "rabbitmq-server",
  ];
  const added = (...options) => apt(...options, ...install).match(/(?<=^Inst )\S+(?= \()/gm) ?? [];
  const all = added("-o", "Dir::State::status=/dev/null");
  return [
    ...all.filter((name) => /^(postgresql-\d+$|libpq5$|erlang-|rabbitmq-server$)/.test(name)),
    // LLVM and Z3 are large, and only compile queries.
    ...added().filter((name) => /^lib(?!pq5|llvm|z3)/.test(name)),
  ];
}

if (!existsSync(folder) && !unpack(folder, packages)) {
  console.error("pacioli: PostgreSQL and RabbitMQ cannot be downloaded; this needs apt-get.");
  process.exit(1);
}
// Debian's start script names the installed folder.
const erl = join(folder, "usr/lib/erlang/bin/erl");
writeFileSync(
  erl,
  readFileSync(erl, "utf8").replace(
    /\bROOTDIR="?\/usr\/lib\/erlang"?/g,
    () => "ROOTDIR=$ERL_ROOTDIR",
  ),
);
