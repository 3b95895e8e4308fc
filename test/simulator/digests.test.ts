// @module-tag nightly
/**
 * A seed decides everything: its digest is the same in every process, and whichever checksum
 * implementation the replicas use.
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import {
  type ChecksumImplementation,
  useChecksumImplementation,
} from "../../src/native/kernels/checksum.ts";
import { releaseTest } from "../support/sweeps.ts";
import { createLoad } from "./clients/load.ts";
import { Simulation } from "./simulation.ts";
import type { Summary } from "./totals.ts";

afterAll(() => {
  useChecksumImplementation("native");
});

function digestHere(seed: bigint, checksum: ChecksumImplementation, replicas: number): string {
  const overrides = { replicas, checksum };
  return new Simulation({ seed, overrides, createLoad, canary: null, onLog: null }).run().digest;
}

/** The built command, in a process of its own. */
function digestThere(seed: bigint, checksum: string, replicas: number): string {
  const args = [`--seed=${seed}`, `--replicas=${replicas}`, `--checksum=${checksum}`];
  const command = [join("scripts", "pacioli.mjs"), "simulate", ...args];
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { encoding: "utf8" });
  expect([status, stderr]).toEqual([0, ""]);
  return /^digest ([0-9a-f]{32})$/m.exec(stdout)![1]!;
}

test("seeds that nobody chose are told, and can be run again", () => {
  const simulate = (...args: string[]) => {
    const command = [join("scripts", "pacioli.mjs"), "simulate", "--replicas=1", "--seeds=2"];
    return spawnSync(process.execPath, [...command, ...args], { encoding: "utf8" });
  };
  const drawn = JSON.parse(simulate("--json").stdout) as Summary;
  const { firstSeed } = drawn.runs[0]!;
  const again = [`--first-seed=${firstSeed}`];
  expect((JSON.parse(simulate("--json", ...again).stdout) as Summary).digest).toBe(drawn.digest);
  const last = BigInt.asUintN(64, BigInt(firstSeed) + 1n);
  expect(simulate(...again).stdout).toMatch(new RegExp(`^seeds +2: ${firstSeed} to ${last}$`, "m"));
});

test("a seed has the same digest here with the addon and in another process without", () => {
  expect(digestThere(2n, "typescript", 1)).toBe(digestHere(2n, "native", 1));
});

for (const seed of [8n, 14n]) {
  releaseTest(`seed ${seed}: with the addon and without, in one process and in others`, () => {
    const digest = digestHere(seed, "native", 3);
    expect(digestHere(seed, "portable", 3)).toBe(digest);
    expect(digestThere(seed, "addon", 3)).toBe(digest);
    expect(digestThere(seed, "typescript", 3)).toBe(digest);
  });
}

test("the bundled jobs report what this process does, and stacks name the source files", () => {
  const simulate = (jobs: number) => {
    const seeds = [
      "--seeds=2",
      "--first-seed=6",
      "--replicas=1",
      "--without=night,books",
      "--json",
    ];
    const command = [join("scripts", "pacioli.mjs"), "simulate", `--jobs=${jobs}`, ...seeds];
    const { stdout } = spawnSync(process.execPath, [...command, "--canary=account-at-last-time"], {
      encoding: "utf8",
    });
    const { digest, coverage, failures } = JSON.parse(stdout) as Summary;
    return { digest, coverage, failures };
  };
  const bundled = simulate(2);
  expect(bundled).toEqual(simulate(1));
  expect(bundled.failures[0]!.reason).toMatch(/^ +at .*\/src\/ledger\/[a-z-]+\.js:\d+/m);
});
