/** The faults of the test hosts are real. Otherwise, the tests that use them would pass with any product. */
import { afterEach, describe, expect, test } from "vitest";
import { type Host, packetsFrom, TestNetwork } from "./hosts.ts";
import { until } from "./processes/cluster.ts";
import { cleanUp } from "./processes/server.ts";
import { needs } from "./systems.ts";

afterEach(cleanUp);

async function echoingPair() {
  const network = await TestNetwork.open();
  const server = await network.host("server", "10.0.0.1");
  const echo = `import net from "node:net";
    net.createServer((socket) => socket.pipe(socket)).listen(7, () => console.log("listening"));`;
  await server.node(echo).untilLog(/listening/);
  return { network, server, client: await network.host("client", "10.0.0.2") };
}

async function connect(host: Host) {
  const talker = host.node(`import net from "node:net";
    process.stdin.pipe(net.connect(7, "10.0.0.1")).pipe(process.stdout);`);
  talker.child.stdin!.write("first");
  await talker.untilLog(/first/);
  return talker;
}

const untilRetransmission = (host: Host) =>
  until(
    () => host.sh("ss -Htni state established").includes("backoff:"),
    () => "a retransmission",
  );

describe("test hosts", needs("testHosts"), () => {
  test("names change in /etc/hosts and at the name server, and no route leads out", async () => {
    const network = await TestNetwork.open();
    await network.nameServer("10.0.0.53");
    const hosts = [
      await network.host("files", ["10.0.0.1", "fd00::1"]),
      await network.host("dns", ["10.0.0.2", "fd00::2"], { nameServers: ["10.0.0.53"] }),
    ];
    for (const address of ["10.0.0.1", "fd00::2"]) {
      network.setNames({ ledger: address });
      for (const host of hosts) expect(host.sh("getent ahosts ledger")).toContain(address);
    }
    expect(hosts[0]!.sh("ip route")).toMatch(/^10\.0\.0\.0\/24 dev eth0 .*\n$/);
    expect(network.bridge.sh("ip route")).toBe("");
  });

  test("a connection outlasts dropped packets, and is not told that its peer has vanished", async () => {
    const { server, client } = await echoingPair();
    const talker = await connect(client);
    server.limitRate(20);
    server.drop(...packetsFrom(client));
    talker.child.stdin!.write("second");
    await untilRetransmission(client);
    server.drop();
    await talker.untilLog(/second/);
    await server.vanish();
    talker.child.stdin!.write("third");
    await untilRetransmission(client);
    expect(talker.log).toBe("firstsecond");
  });

  test("forgotten connections stay silent, while new ones work", async () => {
    const { network, server, client } = await echoingPair();
    let talker = await connect(client);
    for (const host of [server, client]) {
      network.forgetConnections(host);
      const old = talker;
      old.child.stdin!.write("second");
      await untilRetransmission(client);
      talker = await connect(client);
      expect(old.log).toBe("first");
      await old.kill();
    }
  });
});
