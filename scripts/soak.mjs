// Runs test/soak/. The project must be built.
// Usage: node scripts/soak.mjs [OPTIONS]      --help lists them
import { bundle, runHere } from "./bundle.mjs";

if (process.argv.includes("--hosts")) await bundle("soak/hosts/agent-main");
await runHere("soak/main");
