/** The files in deploy/ run without --insecure, serve callers with a credential, and give others only health and metrics. */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { projectRoot } from "../../src/service/project-root.ts";
import { type Host, TestNetwork } from "../support/hosts.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, format, mainScript, temporaryFolder } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";
import { needs } from "../support/systems.ts";
import {
  deployed,
  expand,
  imageCommand,
  type Platform,
  type Service,
  serviceCommand,
} from "./deployed-commands.ts";
import { openPorts, pairIn, servedRequests, succeeds, wrongCredentials } from "./stranger.ts";

afterEach(cleanUp);

const ledger = "10.0.0.1:3001";

async function prepare(...certificateOptions: string[]) {
  const network = await TestNetwork.open();
  const caller = await network.host("caller", "10.0.0.9");
  // The temporary folder may be in memory, where only a development server starts.
  const root = temporaryFolder(join(projectRoot, "build"));
  const tls = join(root, "tls");
  await succeeds(caller.pacioli("certificates", ...certificateOptions, tls));

  /** A host whose folder has only this pair and the CA's certificate. */
  async function machine(name: string, address: string) {
    const folder = join(root, name);
    mkdirSync(folder);
    for (const file of ["ca.pem", `${name}.pem`, `${name}.key`])
      copyFileSync(join(tls, file), join(folder, file));
    return { folder, host: await network.host(name, address) };
  }
  const ca = join(tls, "ca.pem");
  const wrong = await wrongCredentials(caller, ca, join(root, "other"));
  return { caller, tls, ca, wrong, machine };
}

const run = (host: Host, words: readonly string[], ...env: string[]) =>
  host.start("env", "--unset=PACIOLI_INSECURE", ...env, process.execPath, mainScript, ...words);

describe("on test hosts", needs("testHosts"), () => {
  test("the image's own command admits only clients with a certificate", async () => {
    const { caller, tls, ca, wrong, machine } = await prepare("--hosts=10.0.0.1");
    const { host, folder } = await machine("replica", "10.0.0.1");
    format(join(folder, "0.pacioli"), { cluster: 7n, development: true });
    await run(host, imageCommand(folder)).untilLog(/listening on/);
    const targets = { ledgers: [ledger], all: openPorts([host]) };
    expect(targets.all).toEqual([ledger]);
    expect(await servedRequests(caller, targets, wrong, "guess")).toEqual([]);
    const right = { ca, ...pairIn(tls, "client") };
    expect(await servedRequests(caller, targets, [right], "guess")).toEqual(["client"]);
  });

  test.each(firstInCi<Platform>(1, ["Compose", "systemd", "Kubernetes"]))(
    "the services for %s get ready, and a stranger sees only health and metrics",
    async (platform) => {
      const { caller, tls, ca, wrong, machine } = await prepare(
        "--replica-count=1",
        "--hosts=10.0.0.1,10.0.0.3",
      );
      const issue = (name: string) => caller.pacioli("certificates", `--client=${name}`, tls);
      await Promise.all(["app", "backup", "gateway", "feed"].map(issue).map(succeeds));
      const digest = await succeeds(caller.pacioli("token", join(tls, "web.token")));
      const access = JSON.parse(deployed("access.json"));
      access.identities.push({ name: "web", tokens: [digest.trim()], read: "all" });

      async function start(service: Service, at: number) {
        const name = service === "start" ? "replica-0" : service;
        const { host, folder } = await machine(name, `10.0.0.${at}`);
        if (service === "start") {
          writeFileSync(join(folder, "access.json"), JSON.stringify(access));
          format(join(folder, "0.pacioli"), { cluster: 7n, development: true });
        }
        for (const ending of service === "gateway" ? ["pem", "key"] : [])
          copyFileSync(join(tls, `replica.${ending}`), join(folder, `web.${ending}`));
        const metrics = `10.0.0.${at}:9301`;
        const variables = {
          CLUSTER: "7",
          ADDRESSES: ledger,
          REPLICA: "0",
          METRICS: metrics,
          GATEWAY_METRICS: metrics,
          FEED_METRICS: metrics,
        };
        const words = serviceCommand(platform, service, folder, variables);
        const server = run(host, words, "PACIOLI_FEED_TO=stdout");
        // These are Compose's health checks. Kubernetes asks for the same path.
        const checks = deployed("compose.yaml").match(/(?<=")fetch.*(?=")/g)!;
        const check = checks.find((text) => text.includes(`{${service.toUpperCase()}_METRICS`));
        const isHealthy = async () =>
          (await host.node(expand(check ?? checks[0]!, variables)).ended) === 0;
        await until(isHealthy, () => server.log, server.child);
        return host;
      }
      const hosts = [
        await start("start", 1),
        ...(await Promise.all([start("backup", 2), start("gateway", 3), start("feed", 4)])),
      ];

      const metrics = hosts.map(({ addresses }) => `${addresses[0]}:9301`);
      const gateway = "10.0.0.3:8443";
      const targets = { ledgers: [ledger], all: openPorts(hosts) };
      expect(targets.all).toEqual([ledger, gateway, ...metrics].sort());
      const open = [
        ...[gateway, ...metrics].flatMap((port) => [`${port} /livez`, `${port} /readyz`]),
        ...metrics.map((port) => `${port} /metrics`),
      ];
      expect(await servedRequests(caller, targets, wrong, "guess")).toEqual(open.sort());

      const token = readFileSync(join(tls, "web.token"), "utf8");
      expect(await servedRequests(caller, targets, [{ ca, ...pairIn(tls, "app") }], token)).toEqual(
        expect.arrayContaining(["client", `${gateway} /v1/status`]),
      );
    },
  );
});
