/** Real servers on test hosts, where a name has several addresses or a wrong one, and a client can vanish. */
import { afterEach, describe, expect, test } from "vitest";
import { type Host, TestNetwork } from "../support/hosts.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, freshDataFile } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";

afterEach(cleanUp);

async function serve(host: Host, ...options: string[]) {
  const server = host.pacioli(
    "start",
    "--addresses=ledger",
    "--development",
    "--insecure",
    ...options,
    freshDataFile(),
  );
  await server.untilLog(/listening on/);
  return server;
}

describe("a server on a test host", needs("testHosts"), () => {
  test("listens on every address of its name, also on one that comes late", async () => {
    const network = await TestNetwork.open();
    network.setNames({ ledger: ["10.0.0.1", "fd00::1", "10.0.0.2"] });
    const host = await network.host("ledger", ["10.0.0.1", "fd00::1"]);
    const server = await serve(host);
    host.sh("ip address add 10.0.0.2/24 dev eth0");
    await server.untilLog(/also reachable at 10\.0\.0\.2/);
    expect(
      host
        .sh("ss -Htln")
        .match(/\S+:3001/g)!
        .sort(),
    ).toEqual(["10.0.0.1:3001", "10.0.0.2:3001", "[fd00::1]:3001"]);

    host.drop("meta nfproto ipv6 tcp dport 3001");
    const operator = await network.host("operator", ["10.0.0.9", "fd00::9"]);
    const status = operator.pacioli("status", "--addresses=ledger");
    expect(await status.ended).toBe(0);
    expect(status.log).toMatch(/ledger:3001: resolves to 10\.0\.0\.\d and .*fd00::1/);
  });

  test("says that its name means loopback", async () => {
    const network = await TestNetwork.open();
    const server = await serve(
      await network.host("ledger", "10.0.0.1", { etcHosts: "127.0.1.1 ledger" }),
    );
    const [line] = await server.untilLog(/.*\[name_loopback\]/);
    expect(line).toMatch(/127\.0\.1\.1.*write 0\.0\.0\.0:3001/);
  });

  test("on the portable backend closes the connection of a vanished client, and keeps that of a quiet one", async () => {
    const network = await TestNetwork.open();
    network.setNames({ ledger: "10.0.0.1" });
    const host = await network.host("ledger", "10.0.0.1");
    await serve(host, "--backend=portable");
    const [quiet, gone] = [
      await network.host("quiet", "10.0.0.6"),
      await network.host("gone", "10.0.0.7"),
    ];
    const programs = [quiet, gone].map((on) =>
      on.node(`
        import { createClient } from "pacioli/client";
        const client = createClient({ cluster_id: 0n, replica_addresses: ["ledger"] });
        await client.lookupAccounts([1n]);
        console.log("answered");
        process.stdin.on("data", () => client.lookupAccounts([1n]));`),
    );
    for (const program of programs) await program.untilLog(/answered/);
    const connections = (to: string): string => host.sh(`ss -Htn state established dst ${to}`);
    const [quietEnd] = /10\.0\.0\.6:\d+/.exec(connections("10.0.0.6"))!;
    gone.drop("meta l4proto tcp");
    programs[1]!.child.stdin!.write("call");
    await until(
      () => /^\d+ +[1-9]/.test(connections("10.0.0.7")),
      () => "an unacknowledged reply",
    );
    await gone.vanish();
    await until(
      () => connections("10.0.0.7") === "",
      () => "the end of the connection",
    );
    expect(connections("10.0.0.6")).toContain(quietEnd);
  });
});
