/** A gateway frees what a vanished machine held, and keeps the streams of living readers. */
import { afterEach, describe, expect, test } from "vitest";
import { digestOf, SecurityFolder } from "../access/secured.ts";
import { type Host, TestNetwork } from "../support/hosts.ts";
import { cleanUp, freshDataFile } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { needs } from "../support/systems.ts";

afterEach(cleanUp);

/** With `::` it serves HTTPS. The gateway prints the addresses that have room in it, and books on request. */
async function start(listen: string, linkLookMs?: number) {
  const [network, files] = await Promise.all([TestNetwork.open(), SecurityFolder.make()]);
  const host = await network.host("ledger", ["10.0.0.1", "fd00::1"]);
  const access = files.withAccess([{ name: "all", tokens: [digestOf("secret")], admin: "all" }]);
  const server = host.pacioli(
    "start",
    "--addresses=3001",
    "--development",
    ...access,
    freshDataFile(),
  );
  await server.untilLog(/listening on/);
  const tls = await files.client("gateway");
  const https = listen === "::" ? tls : undefined;
  const options = { listen: { host: listen, port: 8080 }, tls, https, linkLookMs };
  const gateway = host.node(`
    import { createClient } from "pacioli/client";
    import { Gateway } from "./dist/edges/gateway/gateway.js";
    const options = ${JSON.stringify(options)};
    const { admission } = await Gateway.start({
      ...options, addresses: [{ host: "127.0.0.1", port: 3001 }], cluster: 0n, sessionsMax: 8, timeoutMs: 60000, log() {},
    });
    const peers = () => admission.visits.map(({ response }) => response.req.socket.remoteAddress?.at(-1));
    setInterval(() => console.log("holds " + peers() + "."), 50);
    const client = createClient({ cluster_id: 0n, replica_addresses: [3001], tls: options.tls, token: "secret" });
    let id = 0n;
    for await (const count of process.stdin)
      await client.createAccounts(Array.from({ length: Number(count) }, () => ({ id: ++id, ledger: 1, code: 1 })));`);
  await gateway.untilLog(/holds/);

  /** Of its two streams, it reads one only when it gets input. */
  async function follow(on: Host, at: string) {
    const reader = on.node(`
      import { get } from "node:${https ? "https" : "http"}";
      import { createInterface } from "node:readline";
      const options = { host: "${at}", port: 8080, path: "/v1/events", rejectUnauthorized: false, agent: false };
      const open = () => new Promise((done) => get({ ...options, headers: { authorization: "Bearer secret" } }, done));
      const [eager, paused] = [await open(), await open()];
      const read = (name, input) => createInterface({ input }).on("line", (line) => {
        if (/"id":"[12]000"/.test(line)) console.log(name, JSON.parse(line.slice(6)).data.id);
      });
      read("eager", eager);
      process.stdin.on("data", () => read("paused", paused));
      console.log(eager.statusCode + " " + paused.statusCode);`);
    await reader.untilLog(/200 200/);
    return reader;
  }
  const gone = await network.host("gone", ["10.0.0.6", "fd00::6"]);
  const [living] = await Promise.all([
    follow(await network.host("living", "10.0.0.7"), "10.0.0.1"),
    follow(gone, "10.0.0.1"),
    https && follow(gone, "fd00::1"),
  ]);
  return {
    host,
    gone,
    living,
    book: () => gateway.child.stdin!.write("1000"),
    untilFreed: () => gateway.untilLog(/holds 7,7\./, gateway.log.length),
  };
}

describe("when the machine of some readers vanishes", needs("testHosts"), () => {
  test.each(["10.0.0.1", "::"])("a gateway at %s ends only their busy streams", async (listen) => {
    const { host, gone, living, book, untilFreed } = await start(listen, 150);
    book();
    await living.untilLog(/eager 1000/);
    await gone.vanish();
    book();
    await untilFreed();
    expect(host.sh("ss -Htn state established")).not.toMatch(/10\.0\.0\.6|fd00::6/);
    living.child.stdin!.write("read");
    await Promise.all([living.untilLog(/eager 2000/), living.untilLog(/paused 2000/)]);
  });

  nightlyTest("a gateway with its real limits ends only their idle streams", async () => {
    const { host, gone, living, book, untilFreed } = await start("::");
    await gone.vanish();
    await untilFreed();
    expect(host.sh("ss -Htno state established sport 8080")).toContain("keepalive");
    book();
    await living.untilLog(/eager 1000/);
  });
});
