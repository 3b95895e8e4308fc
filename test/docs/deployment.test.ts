// @module-tag quick
/** The deployment files agree with the commands' options and with each other. */

import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parseAccessFile } from "../../src/server/access/access-file.ts";
import { hasBookRight } from "../../src/server/access/identity.ts";
import { lateAddressMs } from "../../src/service/listening.ts";
import { pacioliHere } from "../support/processes/command-here.ts";

const read = (name: string): string => readFileSync(`deploy/${name}`, "utf8");

/** The options of the command line in a unit, or in a YAML list that begins with the command. */
function optionsOf(file: string, command: string): string[] {
  const text = read(file).replaceAll("\\\n", " ");
  const line = new RegExp(`^ExecStart=.* ${command} .*|^ +- ${command}\\n( +- .*\\n)+`, "m");
  return line.exec(text)?.[0].match(/--[a-z-]+/g) ?? [];
}

test.each([
  ["start", "pacioli.service", "kubernetes.yaml"],
  ["backup", "pacioli-backup.service", "kubernetes.yaml"],
  ["gateway", "pacioli-gateway.service", "kubernetes-gateway.yaml"],
  ["feed", "pacioli-feed.service", "kubernetes-feed.yaml"],
])(
  "every deployment gives '%s' the same options, which it has",
  async (command, unit, manifest) => {
    const options = optionsOf(unit, command);
    expect(options).toContain("--metrics");
    expect(optionsOf("compose.yaml", command)).toEqual(options);
    expect(optionsOf(manifest, command)).toEqual(options);
    const known = (await pacioliHere([command, "--help"])).stdout.match(/(?<=^ {2})--[a-z-]+/gm);
    expect(known).toEqual(expect.arrayContaining(options));
  },
);

test("every deployment has an access file, in which the backup has its right", () => {
  expect(optionsOf("compose.yaml", "start")).toContain("--access");
  const { byCertificate } = parseAccessFile(read("access.json"));
  expect(["backup", "app"].map((name) => byCertificate.get(name)?.admin.isAll)).toEqual([
    true,
    false,
  ]);
});

const systemdPage = readFileSync("docs/operating/deploy.md", "utf8");

test("the systemd page installs this release's package where the units run it", () => {
  const { name, version, bin } = JSON.parse(readFileSync("package.json", "utf8"));
  expect(systemdPage).toContain(
    `npm install --global --prefix=/usr/local ${name}-${version}.tgz\n` +
      `ln -s /usr/local/lib/node_modules/${name} /opt/pacioli\n`,
  );
  for (const unit of ["pacioli.service", "pacioli-backup.service"])
    expect(read(unit)).toContain(`ExecStart=/usr/bin/node /opt/pacioli/${bin.pacioli} `);
});

test("a service may define its chart only with the right that the systemd page adds", () => {
  const mayDefine = (text: string): boolean =>
    hasBookRight(parseAccessFile(text).byCertificate.get("app")!, "wallets", "admin");
  const added = /`("books": [^`]+)` to `app`/.exec(systemdPage)![1];
  const shipped = read("access.json");
  expect(mayDefine(shipped)).toBe(false);
  expect(mayDefine(shipped.replace('"name": "app",', `$& ${added},`))).toBe(true);
});

test("Kubernetes replaces replicas only through their disruption budget", () => {
  const objects = read("kubernetes.yaml").split("---\n");
  expect(objects.find((text) => text.includes("replicas: 3"))).toContain("type: OnDelete");
  expect(objects.find((text) => text.includes("kind: PodDisruptionBudget"))).toContain(
    "maxUnavailable: 1",
  );
  expect(readFileSync("docs/operating/deploy.md", "utf8")).not.toMatch(
    /kubectl rollout .*statefulset\/pacioli\s/,
  );
});

test("generated secrets reach neither git nor an image", () => {
  expect(readFileSync(".gitignore", "utf8")).toContain("\n*.key\n*.token\n");
  expect(readFileSync(".dockerignore", "utf8")).toContain("\n**/*.key\n**/*.token\n");
});

test("no deployment listens on IPv4 alone", () => {
  expect(readdirSync("deploy").filter((name) => read(name).includes("0.0.0.0"))).toEqual([]);
  expect(read("nginx.conf")).toMatch(/^ +listen \[::\]:443 ssl;/m);
});

test("systemd gives up on a replica that fails by itself, but on no unit that waits for the network", () => {
  for (const name of ["backup", "feed", "gateway"])
    expect(read(`pacioli-${name}.service`)).toContain("\nStartLimitIntervalSec=0\n");
  const setting = (pattern: RegExp) => Number(pattern.exec(read("pacioli.service"))![1]);
  const givesUp = (failsAfterMs: number): boolean =>
    setting(/^StartLimitBurst=(\d+)$/m) * (failsAfterMs / 1000 + setting(/^RestartSec=(\d+)$/m)) <=
    60 * setting(/^StartLimitIntervalSec=(\d+)min$/m);
  const lateNameMs = 20_000;
  expect([0, 15_000, lateNameMs, lateAddressMs].map(givesUp)).toEqual([true, true, false, false]);
});

test("Prometheus can reach each gateway's pod, even one that is not ready", () => {
  const service = read("kubernetes-gateway.yaml")
    .split("---\n")
    .find((text) => text.includes("name: metrics, port: 9301"));
  expect(service).toMatch(/clusterIP: None\n +publishNotReadyAddresses: true/);
  expect(read("prometheus.yml")).toContain(`_metrics._tcp.${/name: ([\w-]+)/.exec(service!)![1]}.`);
});
