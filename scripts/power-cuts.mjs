// Runs test/power/. The project must be built.
// Usage, as root: node scripts/power-cuts.mjs [OPTIONS]      --help lists them
import { bundle, runHere } from "./bundle.mjs";

// The main program starts these.
await bundle("power/disk-server");
await bundle("power/embedded-program");
await runHere("power/main");
