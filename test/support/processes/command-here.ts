/** `pacioli` commands within the test's own process, for those that neither serve nor care for the process they are in. */
import { run } from "../../../src/cli/run.ts";
import type { CommandResult } from "./server.ts";

/** @throws when the command serves instead of refusing: it would never end. */
export async function pacioliHere(args: readonly string[]): Promise<CommandResult> {
  let [stdout, stderr] = ["", ""];
  const { promise: serves, reject } = withRejection();
  const running = run(args, {
    out: (text) => {
      stdout += text;
      if (text.startsWith("listening on ")) reject(new Error(`${args.join(" ")}: ${text}`));
    },
    error: (text) => {
      stderr += text;
    },
    interactive: false,
  });
  const status = await Promise.race([running, serves]);
  return { status, stdout, stderr };
}

function withRejection(): { promise: Promise<never>; reject: (error: Error) => void } {
  let reject: (error: Error) => void = () => {};
  const promise = new Promise<never>((_, given) => {
    reject = given;
  });
  return { promise, reject };
}
