/** Options of `simulate` that make no sense together are refused before anything runs. */
import { expect, test } from "vitest";
import { run } from "../../src/cli/run.ts";
import { recordingTerminal } from "../support/terminal.ts";

test.each([
  ["--log", "--log applies to one seed; give --seed=N as well."],
  ["--trace=events", "--trace applies to one seed; give --seed=N as well."],
  ["--save-disks=disks", "--save-disks applies to one seed; give --seed=N as well."],
  ["--seed=1 --shrink --html=page", "--html records a single run; use it without --shrink."],
  [
    "--seed=1 --canaries --save-disks=disks",
    "--save-disks records a single run; use it without --canaries.",
  ],
  ["--machines --books", "--books does not apply to --machines"],
  ["--machines --replicas=1", "--machines needs a cluster; give --replicas=2 or more."],
  ["--record", "--record applies to canaries; give --canaries as well."],
  ["--ci", "--ci applies to canaries; give --canaries as well."],
  ["--canaries --ci --replicas=5", "--replicas does not apply to --ci"],
  ["--canaries --record --replicas=5", "--replicas does not apply to --record"],
  ["--canaries --record --ci --canary=forget-view", "--canary does not apply to --ci"],
])("%s is refused", async (options, reason) => {
  const { terminal, printed } = recordingTerminal();
  expect(await run(["simulate", ...options.split(" ")], terminal)).not.toBe(0);
  expect(printed.error).toContain(reason);
});
