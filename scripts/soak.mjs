// Runs test/soak/. The project must be built.
// Usage: node scripts/soak.mjs [OPTIONS]      --help lists them
import { runHere } from "./bundle.mjs";

await runHere("soak/main");
