/** Mistakes in the TLS options of `start`: each ends the command with one sentence, before it serves. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { issueAuthority } from "../../src/cli/certificates/issue.ts";
import { readSmallText } from "../../src/cli/credential-files.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  pacioli,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { untilLogged } from "./secured.ts";

afterAll(cleanUp);

const folder = temporaryFolder();
const authority = await makeAuthority();
const issued = await authority.replica(0);
const good = writeCredentials(folder, "good", { ca: authority.ca, ...issued });
const dayMs = 24 * 3600 * 1000;
const dated = async (name: string, field: "notBefore" | "notAfter", days: number) => {
  const wanted = { name, [field]: new Date(Date.now() + days * dayMs) };
  return writeCredentials(folder, name, await authority.issue(wanted));
};
const expired = await dated("expired", "notAfter", -1);
const early = await dated("early", "notBefore", 1);

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

const pair = ({ cert, key }: { cert: string; key: string }) => [
  `--tls-cert=${cert}`,
  `--tls-key=${key}`,
];
const tls = [...pair(good), `--tls-ca=${good.ca}`];
const pipe = join(folder, "pipe");
execFileSync("mkfifo", [pipe]);
const nobody = file("nobody.json", '{"identities": []}');
const usage = async (usage: "client" | "server") =>
  writeCredentials(folder, usage, await authority.issue({ name: usage, usage }));
const oldRoot = await issueAuthority(
  { name: "Old", notBefore: new Date(0), notAfter: new Date("1971") },
  null,
);
const withCa = (name: string, text: string) => [...pair(good), `--tls-ca=${file(name, text)}`];
const three = "--addresses=1,2,3";

test.each([
  [[`--access=${nobody}`], "--access needs --tls-cert and --tls-key"],
  [["--access-log"], "--access-log needs --tls-cert"],
  [["--plain=3101"], "--plain needs --tls-cert"],
  [[`--tls-ca=${good.ca}`], "--tls-ca needs --tls-cert"],
  [[`--tls-cert=${good.cert}`], "--tls-key is missing"],
  [pair({ ...good, key: expired.key }), "does not belong to the certificate"],
  [pair({ cert: good.key, key: good.cert }), "holds no certificate"],
  [pair({ ...good, key: good.cert }), "holds no valid private key"],
  [pair(expired), "expired.pem' expired at 20"],
  [pair(early), "early.pem' is not valid before 20"],
  [pair({ ...good, cert: file("cut.pem", issued.cert.slice(0, 300)) }), "damaged certificate"],
  [pair({ ...good, key: join(folder, "missing") }), "cannot be read (ENOENT)"],
  [pair({ ...good, key: folder }), "is not a regular file"],
  [pair({ ...good, key: pipe }), "is not a regular file"],
  [pair({ ...good, cert: file("huge.pem", new Uint8Array(2 ** 20 + 1)) }), "is larger than"],
  [[...pair(good), `--tls-ca=${file("empty.pem", "\n")}`], "--tls-ca: '…' is empty"],
  [[...tls, `--access=${file("empty.json", "")}`], "--access: '…' is empty"],
  [[...tls, `--access=${good.key}`], "is not valid JSON"],
  [[...tls, "--plain=0.0.0.0:3101"], "0.0.0.0 is not a loopback or private address"],
  [[...tls, "--plain=3101,3102"], "--plain takes one address"],
  [[...tls, `--peer-tls-ca=${good.ca}`], "--peer-tls-ca is for a cluster of several"],
  [withCa("disabled.pem", `${authority.ca}#${authority.ca}`), "text next to a BEGIN or END marker"],
  [withCa("joined.pem", authority.ca.trim().repeat(2)), "text next to a BEGIN or END marker"],
  [withCa("old.pem", oldRoot.cert), "old.pem' has a CA that expired at 1971"],
  [withCa("leaf.pem", issued.cert), "holds no CA certificate"],
  [pair(await usage("client")), "issue it with extendedKeyUsage=serverAuth."],
  [[three, ...pair(await usage("server")), tls[2]!], "extendedKeyUsage=serverAuth,clientAuth."],
  [[three, ...pair(good)], "replicas must verify each other"],
  [[three, ...tls, `--peer-tls-cert=${good.cert}`], "--peer-tls-key is missing"],
])("mistake %#", async (args, message) => {
  const addresses = args.includes(three) ? [] : ["--addresses=0"];
  const result = await pacioliHere(["start", ...addresses, ...args, join(folder, "unused")]);
  expect([result.status, result.stdout]).toEqual([1, ""]);
  expect(result.stderr).toMatch(/^pacioli: [^\n]+\.\n$/);
  expect(result.stderr.replace(/'\/[^']*(json|empty.pem)'/, "'…'")).toContain(message);
  expect(result.stderr).not.toContain(issued.key.split("\n")[1]!.slice(0, 10));
});

test("a replica does not start with another's certificate", () => {
  const path = freshDataFile({ replica: 1, replicaCount: 3 });
  expect(pacioli(["start", three, "--development", ...tls, path])).toMatchObject({
    status: 1,
    stdout: "",
    stderr: expect.stringContaining("its certificate lacks the DNS name pacioli-replica-1;"),
  });
});

test("status without TLS options always learns that the server requires them", async () => {
  const server = await ServerProcess.start(freshDataFile(), { args: tls });
  // The server's reset once raced with the second of three writes.
  for (let run = 0; run < 20; run += 1) {
    const { stdout } = await pacioliHere(["status", `--addresses=${server.port}`]);
    expect(stdout).toContain("requires TLS; give --tls-ca");
  }
  await server.kill();
});

test("a server warns of a certificate that expires soon", async () => {
  const server = await ServerProcess.start(freshDataFile(), {
    args: pair(await dated("soon", "notAfter", 3)),
  });
  await untilLogged(server, /warn +a certificate of this replica expires at 20/);
});

test("a replica warns of a foreign CA, and of more sessions than the cluster has", async () => {
  const identities = [{ name: "app", certificates: ["app"], read: "all", sessions: 65 }];
  const access = `--access=${file("many.json", JSON.stringify({ identities }))}`;
  const server = ServerProcess.spawn(freshDataFile({ replicaCount: 3 }), {
    addresses: (await freePorts(3)).join(),
    args: [...withCa("foreign.pem", (await makeAuthority()).ca), access],
  });
  await untilLogged(server, /warn +this replica's certificate is not from the replicas' CA/);
  await untilLogged(server, /warn +the access file allows 65 sessions, but the cluster has 64/);
  await server.kill();
});

const text = '{"name": "Zoë"}\n';
const marked = Buffer.from(`\uFEFF${text}`, "utf16le");

test.each([
  ["UTF-8 with a byte order mark and CRLF", `\uFEFF${text.replace("\n", "\r\n")}`],
  ["UTF-16", marked],
  ["big-endian UTF-16", Buffer.from(marked).swap16()],
])("a file in %s is read", (_, content) => {
  expect(readSmallText("--access", file("saved.json", content), 100)).toBe(text);
});

test.each(["utf16le", "latin1"] as const)("a file in %s without a mark is refused", (encoding) => {
  const path = file("saved.json", Buffer.from(text, encoding));
  expect(() => readSmallText("--access", path, 100)).toThrow("save it as UTF-8");
});
