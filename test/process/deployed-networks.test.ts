/** The addresses in deploy/ work on every kind of network, also on one that comes late. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { formatAddress } from "../../src/wire/addresses.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { TestNetwork } from "../support/hosts.ts";
import {
  cleanUp,
  format,
  freshDataFile,
  mainScript,
  temporaryFolder,
} from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { needs } from "../support/systems.ts";
import { imageCommand, serviceCommand } from "./deployed-commands.ts";

afterEach(cleanUp);

const option = (file: string, name: string): string =>
  new RegExp(`--${name}=[^\\s"]+`).exec(readFileSync(`deploy/${file}`, "utf8"))![0];

describe("on a test host", needs("testHosts"), () => {
  test.each([
    ["only IPv6", "fd00::1"],
    ["IPv6 switched off", "10.0.0.1"],
    ["a kernel without IPv6", "10.0.0.1"],
  ])("a replica, its metrics and a gateway answer with %s", async (kind, address) => {
    const network = await TestNetwork.open();
    const host = await network.host("pod", address);
    const env = ["env"];
    if (kind === "IPv6 switched off") host.sh("echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6");
    if (kind === "a kernel without IPv6") {
      host.sh(`cc -shared -fPIC -o refuse.so '${join(import.meta.dirname, "refuse-ipv6.c")}'`);
      env.push("LD_PRELOAD=./refuse.so");
    }
    const folder = temporaryFolder();
    const authority = await makeAuthority();
    const { cert, key } = await authority.issue({ name: "pod", ips: [address] });
    writeFileSync(join(folder, "ca.pem"), authority.ca);
    for (const name of ["replica", "gateway", "web"]) {
      writeFileSync(join(folder, `${name}.pem`), cert);
      writeFileSync(join(folder, `${name}.key`), key);
    }
    format(join(folder, "0.pacioli"), { development: true });
    const start = (...args: string[]) =>
      host.start(...env, process.execPath, mainScript, ...args).untilLog(/listening on/);
    const variables = { CLUSTER: "0", ADDRESSES: formatAddress(address, 3001) };
    const gateway = serviceCommand("Compose", "gateway", folder, variables);
    await Promise.all([
      start(...imageCommand(folder), option("kubernetes.yaml", "metrics"), "--development"),
      start(...gateway),
    ]);
    const probe = host.node(`
      import { get } from "node:https";
      process.stdout.write(await (await fetch("http://${formatAddress(address, 9301)}/livez")).text());
      const ca = ${JSON.stringify(authority.ca)};
      get("https://${formatAddress(address, 8443)}/livez", { ca }, (body) => body.pipe(process.stdout));`);
    const tls = gateway.filter((word) => word.startsWith("--tls-"));
    const status = host.pacioli("status", `--addresses=${variables.ADDRESSES}`, ...tls);
    await Promise.all([probe.ended, status.untilLog(/primary/)]);
    expect(probe.log).toBe("ok\nok\n");
  });

  async function startEarly(options: string) {
    const network = await TestNetwork.open();
    const host = await network.host("machine", "10.0.0.9");
    const authority = await makeAuthority();
    const pair = await authority.replica(0);
    const files = writeCredentials(network.folder, "replica", { ca: authority.ca, ...pair });
    const tls = Object.entries(files).map(([part, path]) => `--tls-${part}=${path}`);
    const rest = [...tls, "--development", freshDataFile()];
    const server = host.pacioli("start", ...options.split(" "), ...rest);
    await server.untilLog(/retrying for 30 seconds/);
    return { network, host, server };
  }

  test.each([
    ["--addresses=10.0.0.1 --metrics=10.0.0.1", "10.0.0.1"],
    ["--addresses=10.0.0.1", "10.0.0.1"],
    ["--addresses=ledger --metrics=ledger", "fd00::1"],
  ])("a replica with %s waits for its network", async (options, address) => {
    const { network, host, server } = await startEarly(options);
    network.setNames({ ledger: address });
    host.sh(`ip address add ${address} dev eth0`);
    await server.untilLog(/listening on/);
  });

  nightlyTest("a replica whose address never comes exits with the cause", async () => {
    const { server } = await startEarly("--addresses=10.0.0.1 --metrics=10.0.0.1");
    expect(await server.ended).toBe(1);
    expect(server.log).toContain("cannot listen on 10.0.0.1:9301 (EADDRNOTAVAIL)");
  });
});

test.each([
  ["[ $pauses -ge 3 ]", "pacioli-0\npacioli-1\npacioli-2\n"],
  ["false", "gave up at pacioli-0\n"],
])("the manual's restart loop for Kubernetes ends if an eviction needs %s", (allowed, output) => {
  const [loop] = /^for pod in .*?^done/ms.exec(readFileSync("docs/operating/deploy.md", "utf8"))!;
  const script = `pauses=0
    sleep() { pauses=$((pauses + 1)); [ $pauses -lt 1000 ] || exit 1; }
    kubectl() { read body; ${allowed} && echo $pod; }
    ${loop}`;
  expect(execFileSync("sh", ["-c", script], { encoding: "utf8" })).toBe(output);
});
