/** `npm run power-cuts`: moves into namespaces of its own (isolation.ts), and performs a run there (run.ts). */
import { isolatedFolder, runIsolated } from "./isolation.ts";
import { parseOptions, usage } from "./options.ts";
import { run } from "./run.ts";

try {
  const options = parseOptions(process.argv.slice(2));
  // Parsing extra certificates can triple the time that each process takes to start.
  delete process.env["NODE_EXTRA_CA_CERTS"];
  // Clients warn of replicas that do not answer, which is the normal case here.
  process.removeAllListeners("warning");
  if (options === null) {
    console.log(usage);
  } else if (isolatedFolder === undefined) {
    process.exitCode = await runIsolated(options.fileSystems);
  } else {
    process.exit(await run(options, isolatedFolder));
  }
} catch (error) {
  console.error(`power-cuts: ${(error as Error).message}; see 'npm run power-cuts -- --help'.`);
  process.exit(1);
}
