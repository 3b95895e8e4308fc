/** `npm run soak`: starts the soak of small clusters (soak.ts), of a large one (large/), or on test hosts (hosts/). */
import { tmpdir } from "node:os";
import { HealthyTrial } from "./hosts/healthy.ts";
import { HostSoak } from "./hosts/soak.ts";
import { isIsolated, runIsolated } from "./large/network.ts";
import { checkSpace, LargeSoak } from "./large/soak.ts";
import { parseOptions, usage } from "./options.ts";
import { Run } from "./run.ts";
import { SmallSoak } from "./soak.ts";

try {
  const options = parseOptions(process.argv.slice(2));
  // Parsing extra certificates can triple the time that each process takes to start.
  delete process.env["NODE_EXTRA_CA_CERTS"];
  // Clients warn of replicas that do not answer, which is the normal case here.
  process.removeAllListeners("warning");
  if (options === null) {
    console.log(usage);
  } else if (options.mode === "large" && !isIsolated) {
    checkSpace(tmpdir(), options);
    process.exitCode = await runIsolated(import.meta.filename);
  } else {
    const run = new Run();
    run.say(`seed ${options.seed}, files in ${run.folder}`);
    if (options.mode === "small") await run.perform(new SmallSoak(run, options));
    else if (options.mode === "large") await run.perform(new LargeSoak(run, options));
    else if (options.healthy) await run.perform(new HealthyTrial(run, options));
    else await run.perform(new HostSoak(run, options));
  }
} catch (error) {
  console.error(`soak: ${(error as Error).message}; see 'npm run soak -- --help'.`);
  process.exitCode = 1;
}
