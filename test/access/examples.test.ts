/** The examples send no secret to another machine in the clear. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { Child } from "../feeds/services.ts";
import { inProject, run } from "../gateway/nginx.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";

afterAll(cleanUp);

/** The examples take this address for another machine, but it leads to the stand-in. */
const far = "0.0.0.0";
const askForPassword = Buffer.from([82, 0, 0, 0, 8, 0, 0, 0, 3]);

/** Like PostgreSQL without TLS, it asks for the password. It hangs up on everything else. */
async function standIn(): Promise<{ port: number; heard: string }> {
  const peer = { port: 0, heard: "" };
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (bytes: Buffer) => {
      peer.heard += bytes;
      if (bytes.includes("user\0")) socket.write(askForPassword);
      else socket.end("N");
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  peer.port = (server.address() as AddressInfo).port;
  return peer;
}

const clients = {
  JavaScript: async () => [process.execPath, inProject("examples/http/follow.mjs")],
  Python: async () => ["python3", inProject("examples/http/post.py")],
  async Go() {
    const program = join(temporaryFolder(), "post");
    await run("go", ["build", "-o", program, inProject("examples/http/post.go")]);
    return [program];
  },
};

test.each(firstInCi(2, ["JavaScript", "Python", "Go"]))(
  "The %s client sends its token over plain HTTP only to its own machine, and past any proxy.",
  async (name) => {
    const [gateway, proxy] = [await standIn(), await standIn()];
    const [program, ...args] = await clients[name]();
    const env = {
      PATH: process.env["PATH"],
      PACIOLI_TOKEN: "hush",
      http_proxy: `http://127.0.0.1:${proxy.port}`,
    };
    const start = (host: string) =>
      new Child(program!, [...args, `http://${host}:${gateway.port}`, "a", "1 USD"], { env });
    const refused = start(far);
    expect(await refused.ended).toBe(1);
    expect(refused.stderr).toContain("a token needs https://");
    expect(gateway.heard).toBe("");
    const local = start("127.0.0.1");
    await local.until(() => (gateway.heard + proxy.heard).includes("hush"));
    local.process.kill();
    expect(proxy.heard).toBe("");
  },
);

test.each([
  [far, "", false],
  [far, "?sslmode=disable", true],
  ["127.0.0.1", "", true],
])("Whether the outbox gives %s%s its password without TLS is %s.", async (host, query, isSent) => {
  const database = await standIn();
  const env = { DATABASE_URL: `postgres://ada:hush@${host}:${database.port}/billing${query}` };
  await new Child(process.execPath, [inProject("examples/outbox/database.mjs")], { env }).ended;
  expect(database.heard).not.toBe("");
  expect(database.heard.includes("hush")).toBe(isSent);
});
