/** Starting a development server beside one that runs: the message has the command that works. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { freePorts } from "../support/ports.ts";
import { cleanUp, mainScript, pacioli, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

/** Runs `pacioli development` until it has said that it listens, then ends it and returns what it said. */
function listen(args: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, [mainScript, "development", ...args]);
  let text = "";
  return new Promise((resolve) => {
    const hear = (chunk: Buffer): void => {
      text += chunk.toString();
      if (text.includes("listening on")) child.kill("SIGTERM");
    };
    child.stdout.on("data", hear);
    child.stderr.on("data", hear);
    child.on("close", () => resolve(text));
  });
}

test("a data file that is in use: the message says how to start a second server", async () => {
  const file = join(temporaryFolder(), "books.pacioli");
  const [first, second] = await freePorts(2);
  const child = spawn(process.execPath, [
    mainScript,
    "development",
    `--port=${first}`,
    `--file=${file}`,
  ]);
  try {
    await new Promise<void>((resolve) => {
      let text = "";
      child.stdout.on("data", (chunk: Buffer) => {
        text += chunk.toString();
        if (text.includes("listening on")) resolve();
      });
      child.on("close", () => resolve());
    });
    const { status, stderr } = pacioli(["development", `--port=${second}`, `--file=${file}`]);
    expect(status).toBe(1);
    expect(stderr).toContain("in use by process");
    const options = /(--port=\d+) (--file=\S+)$/m.exec(stderr);
    expect(options?.[1]).toBe(`--port=${second}`);
    expect(await listen(options!.slice(1))).toContain("listening on");
    expect(existsSync(file.replace(".pacioli", `-${second}.pacioli`))).toBe(true);
  } finally {
    child.kill("SIGKILL");
  }
});
