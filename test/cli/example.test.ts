/** The examples run, and print what the README and the quick start say. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";
import { cleanUp, pacioli, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

afterAll(cleanUp);

const path = join(projectRoot, "examples", "first-transfer.mjs");

async function runExample(port: number): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [path, String(port)]);
  return stdout;
}

test("the first transfer prints the balances, and more of them when it runs again", async () => {
  const { server } = await startFresh({ development: true });
  expect(await runExample(server.port)).toBe(
    "payment: created\naccount 1: debits 10, credits 0\naccount 2: debits 0, credits 10\n",
  );
  expect(await runExample(server.port)).toBe(
    "payment: created\naccount 1: debits 20, credits 0\naccount 2: debits 0, credits 20\n",
  );
  await server.stop();
});

const read = (name: string): string => readFileSync(join(projectRoot, name), "utf8");

async function runIn(cwd: string, name: string, ...args: string[]): Promise<string> {
  const program = join(projectRoot, "examples", name);
  return (await promisify(execFile)(process.execPath, [program, ...args], { cwd })).stdout;
}

test("the first entry stands in the README as it is, and the quick start continues it", async () => {
  expect(read("README.md")).toContain(`\`\`\`js\n${read("examples/first-entry.mjs")}\`\`\``);
  const folder = temporaryFolder();
  for (const run of ["first", "second"])
    expect(await runIn(folder, "first-entry.mjs"), run).toBe("87.50 USD\n");
  const file = `--file=${join(folder, "first.pacioli")}`;
  expect(
    pacioli(["books", "import", join(projectRoot, "examples", "journal.csv"), file]).stdout,
  ).toBe("booked 2 of 2 rows\n");
  expect(read("docs/guide/start.md")).toContain(
    `\`\`\`\n${pacioli(["books", "balances", file]).stdout}\`\`\``,
  );
});

nightlyTest("the insurer closes its quarter, and a second run books nothing", async () => {
  const folder = temporaryFolder();
  // 70% of premiums of 1,002 less claims of 400 are 421.40.
  const printed = `earned through February: 630.00 CHF - as first reported: 600.00 CHF
refused: below_minimum
the reinsurer owes: 120.00 CHF
the member has: 47.6220 FUND
net income: 421.40 CHF - retained: 421.40 CHF
refused: period_locked
`;
  expect(await runIn(folder, "insurance.mjs", "insurer.pacioli")).toBe(printed);
  expect(await runIn(folder, "insurance.mjs", "insurer.pacioli")).toBe(
    printed.replace("below_minimum", "period_locked"),
  );
});
