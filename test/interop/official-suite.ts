/**
 * The official client's own test program, unmodified, in a process of its own.
 *
 * One of its tests needs a machine that is fast enough: it creates a transfer that expires after a second, must see
 * it before that, and must not see it half a second after that. When this test fails the program begins anew, with
 * fresh books and the same wait: a stall of the machine passes, but a server that expires late fails every attempt.
 */
import { execFileSync, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { killAtCleanUp, temporaryFolder } from "../support/processes/server.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";

export const suitePath = join(
  dirname(createRequire(import.meta.url).resolve("tigerbeetle-node")),
  "test.js",
);
const source = readFileSync(suitePath, "utf8");

/** Tests in it, in the order in which they run. */
export const suiteTests: readonly string[] = [...source.matchAll(/^test\((['"])(.*)\1/gm)].map(
  (match) => match[2]!,
);

/** Fetches other releases from the registry. @returns The folder that has each as node_modules/client-VERSION. */
export function installOfficial(versions: readonly string[]): string {
  const folder = temporaryFolder();
  const packages = versions.map((version) => `client-${version}@npm:tigerbeetle-node@${version}`);
  const options = [`--prefix=${folder}`, "--ignore-scripts", "--no-audit"];
  execFileSync("npm", ["install", ...options, ...packages]);
  return folder;
}

/** Only for a program that hangs. */
const hangLimitMs = 800_000;

export interface SuiteResult {
  readonly code: number | null;
  readonly output: string;
  /** Tests that passed. */
  readonly passed: number;
}

/** The one that depends on time. */
const timedName = "cannot void an expired transfer";
export const timedTest = suiteTests.indexOf(timedName);
if (timedTest < 0) throw new Error("the official client's program has another test about time");

export interface SuiteOptions {
  /** Told how many tests have passed so far. */
  readonly onPassed?: (count: number) => void;
  /** A copy of the program that finds another client. */
  readonly program?: string;
  /** The path of the Node.js that runs it. */
  readonly node?: string;
}

/** Runs the program to its end. @param addresses - As the client takes them. */
export type RunSuite = (addresses: string, options?: SuiteOptions) => Promise<SuiteResult>;

/** @param attempt - Runs the program once, with a server that is as good as new. */
export function withSuite<Result extends SuiteResult>(
  attempt: (runSuite: RunSuite) => Promise<Result>,
): Promise<Result> {
  return repeatIfDisturbed(async () => {
    const result = await attempt(run);
    // A program that was killed or aborted has no exit code. Another attempt would hide that.
    if (result.code !== null && result.output.includes(`${timedName}: FAILED`))
      throw new Disturbed(`the official client's test about time failed:\n${result.output}`);
    return result;
  });
}

function run(
  addresses: string,
  { onPassed = () => {}, program = suitePath, node = process.execPath }: SuiteOptions = {},
): Promise<SuiteResult> {
  return new Promise((resolve) => {
    const child = spawn(node, [program], {
      env: { ...process.env, TB_ADDRESS: addresses },
      stdio: ["ignore", "pipe", "pipe"],
    });
    killAtCleanUp(child);
    const timer = setTimeout(() => child.kill("SIGKILL"), hangLimitMs);
    let output = "";
    const passed = (): number => output.match(/: PASSED$/gm)?.length ?? 0;
    const hear = (chunk: Buffer): void => {
      output += chunk.toString("utf8");
      onPassed(passed());
    };
    child.stdout.on("data", hear);
    child.stderr.on("data", hear);
    child.on("close", (code) => {
      clearTimeout(timer);
      resolve({ code, output, passed: passed() });
    });
  });
}
