/** Programs written for the official client run on ours with nothing but the import changed. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { afterAll, expect, test } from "vitest";
import { allOverTls, testCredentials } from "../client/over-tls.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { suiteTests, withSuite } from "./official-suite.ts";
import { exampleOverTls, serverArguments, substituteClient } from "./substituted-suite.ts";

afterAll(cleanUp);

const tls = allOverTls ? (await testCredentials()).client : undefined;
const args = allOverTls ? await serverArguments() : [];
const start = () => ServerProcess.start(freshDataFile(), { args });

test("the official client's tests pass with our client", async () => {
  const program = substituteClient(tls);
  const { code, output, passed } = await withSuite(async (runSuite) => {
    const server = await start();
    const result = await runSuite(String(server.port), { program });
    await server.stop();
    return { ...result, output: `${result.output}\nserver:\n${server.log}` };
  });
  expect(code, output).toBe(0);
  expect(passed, output).toBe(suiteTests.length);
});

test("the handbook's example runs, and prints what it says", async () => {
  const path = "examples/payment.mjs";
  expect(readFileSync("docs/client.md", "utf8")).toContain(
    `\`\`\`js\n${readFileSync(path, "utf8")}\`\`\``,
  );
  const server = await start();
  const program = tls === undefined ? path : exampleOverTls(path, tls);
  const { stdout } = await promisify(execFile)(process.execPath, [program, String(server.port)]);
  expect(stdout).toBe("created\ncreated\nthe shop has 20, and 0 to come\n");
  await server.stop();
});
