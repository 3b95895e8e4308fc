// Runs the searches of test/exhaustive/ with their full bounds. The project must be built.
// Usage: node scripts/exhaustive.mjs [OPTIONS]      --help lists them
import { runLikeTests } from "./bundle.mjs";

await runLikeTests("exhaustive/main");
