/** The process of one job (`jobs.ts`): runs the seeds that it is sent, and ends with its parent. */
import type { SeedRequest } from "./jobs.ts";
import { runAnySeed } from "./seed-run.ts";

process.on("message", async ({ seed, options }: SeedRequest) => {
  // The parent may have been killed meanwhile. Without a callback, that would print a stack.
  process.send!(await runAnySeed(seed, options), () => {});
});
