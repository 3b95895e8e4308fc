/** No running command shows a secret in the process list. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { refuseSecretsThroughNpm } from "../../src/cli/secret-arguments.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { cleanUp, killAtCleanUp, temporaryFolder } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";

afterAll(cleanUp);

const tls = "--tls-server-name=localhost";
const cursor = `--cursor-file=${join(temporaryFolder(), "cursor")}`;

test.for([
  ["repl", tls, "--token=hush", "--command=lookup_accounts id=1;"],
  ["tigerbeetle", "status", tls, "--token", "hush"],
  ["feed", "--to", "http://127.0.0.1:1/hooks/hush", cursor],
])("The process list hides the secret of %j.", needs("proc"), async (args) => {
  // The command runs for as long as this server keeps it waiting.
  const silent = createServer((socket) => socket.on("error", () => {}).resume());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void silent.close());
  const addresses = `--addresses=${(silent.address() as AddressInfo).port}`;
  const env = { ...process.env, PACIOLI_WEBHOOK_SECRET: `whsec_${"A".repeat(32)}` };
  const script = join(projectRoot, "scripts", "pacioli.mjs");
  const child = spawn(process.execPath, [script, ...args, addresses], { env, stdio: "ignore" });
  killAtCleanUp(child);
  await Promise.race([once(silent, "connection"), once(child, "exit")]);
  const shown = readFileSync(`/proc/${child.pid}/cmdline`, "utf8");
  child.kill("SIGKILL");
  expect(shown.replaceAll("\0", "")).toBe(`pacioli ${args[0]}`);
});

const npx = { npm_lifecycle_event: "npx", npm_lifecycle_script: "pacioli" };

test.each([
  [["status", "--token=hush"], "use --token-file"],
  [["amqp", "--password", "hush"], "use --password-file"],
  [["feed", "--to=postgres://ada:hush@db/reports"], "PACIOLI_FEED_TO"],
  [["feed", "--to", "https://shop.example/hook?access_token=hush"], "PACIOLI_FEED_TO"],
  [["feed", "--to=https://shop.example/hook?code=hush"], "PACIOLI_FEED_TO"],
  [["feed", "--to=https://hush@shop.example/hook"], "PACIOLI_FEED_TO"],
])("Through npm, %j is refused without repeating the secret.", (args, advice) => {
  for (const environment of [npx, { npm_lifecycle_event: "pacioli" }]) {
    expect(() => refuseSecretsThroughNpm(args, environment)).toThrow(advice);
    expect(() => refuseSecretsThroughNpm(args, environment)).not.toThrow("hush");
  }
  // Another program that npx runs has its own arguments.
  expect(() =>
    refuseSecretsThroughNpm(args, { ...npx, npm_lifecycle_script: "pm2" }),
  ).not.toThrow();
});

test.each([
  [["status", "--token-file=token"]],
  [["feed", "--to=https://shop.example/hook"]],
  [["feed", "--to=postgres://ada@db:5432/reports?sslmode=verify-full&sslkey=ada.key"]],
])("Through npm, %j has no secret and runs.", (args) => {
  expect(() => refuseSecretsThroughNpm(args, npx)).not.toThrow();
});
