// Runs test/life/. The project must be built.
// Usage: node scripts/life.mjs [OPTIONS]      --help lists them
import { runLikeTests } from "./bundle.mjs";

await runLikeTests("life/main");
