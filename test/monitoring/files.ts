/** The monitoring files of deploy/, and the programs that check them. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { delimiter, join } from "node:path";

const root = join(import.meta.dirname, "..", "..");

export const deployPath = (name: string): string => join(root, "deploy", name);
export const deployText = (name: string): string => readFileSync(deployPath(name), "utf8");

export const rulesText = deployText("alerts.yml");

/** Each rule's text, by the name of its alert. */
export const rules = new Map(
  rulesText
    .split("- alert: ")
    .slice(1)
    .map((rule) => [rule.split("\n", 1)[0]!, rule]),
);

interface Dashboard {
  readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
}

export const dashboardQueries = (
  JSON.parse(deployText("dashboard.json")) as Dashboard
).panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));

/** Finds the programs that scripts/download.mjs has unpacked, or those of the machine. */
export const prometheusEnv = {
  ...process.env,
  PATH: `${join(root, "build", "prometheus")}${delimiter}${process.env["PATH"]}`,
};

/** Returns what it printed. Throws if it fails. */
export function promtool(args: readonly string[], input = ""): string {
  const result = spawnSync("promtool", args, { env: prometheusEnv, input, encoding: "utf8" });
  if (result.status === 0) return result.stdout + result.stderr;
  const missing = (result.error as NodeJS.ErrnoException | undefined)?.code === "ENOENT";
  throw new Error(
    missing
      ? "promtool is missing: run 'node scripts/download.mjs prometheus' before this test"
      : `promtool ${args.join(" ")}: ${result.stdout}${result.stderr}`,
  );
}
