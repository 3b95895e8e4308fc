#!/usr/bin/env node
// Runs the built `pacioli` command in this same process, so that signals reach it, or says that
// there is no build.
// Usage: node scripts/pacioli.mjs COMMAND [OPTIONS]
try {
  // Load this first: the parent process may exit while the rest is loading.
  await import("../dist/service/parent.js");
  await import("../dist/command/main.js");
} catch (error) {
  const installed = import.meta.url.includes("/node_modules/pacioli/");
  // Commands report their own errors. Here, modules may be missing or impossible to open.
  const why = {
    ERR_MODULE_NOT_FOUND: installed
      ? "this copy came from git without being compiled: allow its 'prepare' script and install it again, or install a packed tarball"
      : "this clone is not built; run 'npm run build' first",
    EMFILE:
      "too many files are open to load the program; raise the limit ('ulimit -n', or LimitNOFILE= of a service)",
    ENFILE:
      "too many files are open to load the program; raise the system's limit ('sysctl fs.file-max')",
  }[error.code];
  if (why === undefined) throw error;
  process.stderr.write(`pacioli: ${why}.\n`);
  process.exitCode = 1;
}
