/**
 * What the documentation shows is true: its programs run against a server and print what stands behind them, and so do the
 * statements of its shell sessions.
 */
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createClient } from "../../src/client/client.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { Shell } from "../../src/tools/shell/shell.ts";
import {
  cleanUp,
  type ServerProcess,
  startFresh,
  temporaryFolder,
} from "../support/processes/server.ts";
import { type Block, type Page, pagesIn } from "./pages.ts";

/** Within the project, where `pacioli/client` is the project itself. */
let folder = "";
const prompt = "pacioli> ";

let server: ServerProcess;
beforeAll(async () => {
  folder = temporaryFolder(join(projectRoot, "build"));
  ({ server } = await startFresh({ development: true }));
});
afterAll(cleanUp);

const pages = pagesIn("docs");
const place = ({ path }: Page, { line }: Block): string => `${path}:${line}`;

/** A sample whose first line is a comment with a file's name is imported by others by that name. */
const moduleName = ({ text }: Block): string | undefined => /^\/\/ (\S+\.mjs)\n/.exec(text)?.[1];

const programs = pages.flatMap((page) =>
  page.blocks.flatMap((block, index) => {
    if (block.language !== "js") return [];
    const next = page.blocks[index + 1];
    const printed = next?.followsBlock && next.language === "" ? next.text : undefined;
    return [{ name: place(page, block), block, printed }];
  }),
);
const sessions = pages.flatMap((page) =>
  page.blocks
    .filter(({ text }) => text.startsWith(prompt))
    .map((block) => ({ name: place(page, block), block })),
);

interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

function run(args: readonly string[], input = ""): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, { cwd: folder });
    let stdout = "";
    let stderr = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
    });
    child.on("error", reject);
    child.on("close", (code) => resolve({ code, stdout, stderr }));
    child.stdin.end(input);
  });
}

test("there are samples", () => {
  expect(programs.length).toBeGreaterThan(10);
  expect(sessions.length).toBeGreaterThan(1);
});

test("programs run and print what the page says", async () => {
  const modules = programs.filter(({ block }) => moduleName(block) !== undefined);
  for (const { block } of modules) writeFileSync(join(folder, moduleName(block)!), block.text);
  for (const { name, block, printed } of programs) {
    if (moduleName(block) !== undefined) continue;
    const file = join(folder, `${name.replace(/\W/g, "-")}.mjs`);
    writeFileSync(file, block.text);
    // The first argument of a program is where its ledger is: an address, or a file of its own.
    const ledger = block.text.includes("pacioli/embedded") ? "books.pacioli" : String(server.port);
    const outcome = await run([file, ledger]);
    expect(outcome, name).toMatchObject({ code: 0, stderr: "" });
    if (printed !== undefined) expect(outcome.stdout, name).toBe(printed);
  }
});

/** Times differ from run to run, and are of one length. */
const withoutTimes = (text: string): string =>
  text.replace(/\b\d{4}-\d\d-\d\dT[\d:]{8}\.\d{9}Z/g, "a time".padEnd(30));

/** A terminal of 80 columns, or wider where the page shows longer lines. */
test("shell sessions print what the page says", async () => {
  const client = createClient({ cluster_id: 0n, replica_addresses: [String(server.port)] });
  for (const { name, block } of sessions) {
    const lines = block.text.split("\n");
    const typed = lines.filter((line) => line.startsWith(prompt));
    const printed = lines.filter((line) => !line.startsWith(prompt));
    let out = "";
    const show = (text: string): void => {
      out += text;
    };
    const terminal = { out: show, error: show, interactive: true };
    const width = Math.max(80, ...printed.map((line) => line.length));
    const screen = { width, show: async (text: string) => show(text) };
    const shell = new Shell(client, terminal, false, { screen });
    for (const line of typed) await shell.line(line.slice(prompt.length));
    expect(withoutTimes(out), name).toBe(withoutTimes(printed.join("\n")));
  }
  client.destroy();
});
