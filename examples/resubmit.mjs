// Runs `pacioli resubmit`, which submits the transfers of a file again. See docs/operating/export.md.
// Usage: node examples/resubmit.mjs --cluster=N --addresses=ADDRESSES [--tls-ca=F --tls-cert=F --tls-key=F] FILE
process.argv.splice(2, 0, "resubmit");
// Found through the package, so that a copy of this file works in any project that has installed it.
await import(new URL("scripts/pacioli.mjs", import.meta.resolve("pacioli/package.json")).href);
