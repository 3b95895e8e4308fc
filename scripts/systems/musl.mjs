// Provides a Node.js that runs on musl, in build/musl/. Needs Debian's package musl, and a C compiler.
//
// Neither Debian nor conda-forge builds Node.js for musl. So this gives conda-forge's program the loader of musl, which
// is also its C library, and adds the few functions that it then misses. The process has no part of glibc.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "../debian-packages.mjs";
import { fromCondaForge, run } from "./programs.mjs";

const glibcLoader = "ld-linux-x86-64.so.2";

export function prepareMusl() {
  const folder = join(build, "musl");
  const [original, node] = ["node", "node-musl"].map((name) => join(folder, "bin", name));
  fromCondaForge(folder, "nodejs=26");
  const program = readFileSync(original);
  program.write("/lib/ld-musl-x86_64.so.1\0", program.indexOf(`/lib64/${glibcLoader}`));
  writeFileSync(node, program, { mode: 0o755 });

  // The libraries ask for glibc's loader by name, so the missing functions take its place.
  const gaps = join(folder, "gaps");
  mkdirSync(gaps, { recursive: true });
  const source = join(import.meta.dirname, "musl-gaps.c");
  run("cc", [
    "-shared",
    "-fPIC",
    "-nostdlib",
    "-fno-builtin",
    "-o",
    join(gaps, glibcLoader),
    source,
  ]);
  const env = { ...process.env, LD_LIBRARY_PATH: gaps };

  const maps = 'require("fs").readFileSync("/proc/self/maps", "latin1")';
  run(node, ["-e", `require("assert").doesNotMatch(${maps}, /libc\\.so\\.6/)`], env);
  return { command: [node], env, backend: "io_uring" };
}
