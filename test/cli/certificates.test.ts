/** `pacioli certificates` and `pacioli token`. OpenSSL, which did not make the certificates, judges them. */
import { execFileSync } from "node:child_process";
import { createHash, generateKeyPairSync, X509Certificate } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { certificateNames } from "../../src/server/access/certificate-names.ts";
import { tokenFault } from "../../src/wire/access-messages.ts";
import { certificateReplicas, credentialsFault } from "../../src/wire/credentials.ts";
import { makeAuthority } from "../support/certificates.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  mainScript,
  pacioli,
  shell,
  temporaryFolder,
} from "../support/processes/server.ts";

afterAll(cleanUp);

const dayMs = 24 * 60 * 60 * 1000;
const firstFiles = ["ca.key", "ca.pem", "client.key", "client.pem", "replica.key", "replica.pem"];

const newPath = (): string => join(temporaryFolder(), "certs");
const read = (folder: string, name: string): string => readFileSync(join(folder, name), "utf8");
const parse = (folder: string, name: string) => new X509Certificate(read(folder, `${name}.pem`));
const contents = (folder: string) => readdirSync(folder).map((name) => [name, read(folder, name)]);

async function make(folder: string, ...options: string[]): Promise<string> {
  const { status, stdout, stderr } = await pacioliHere(["certificates", ...options, folder]);
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  return stdout;
}

async function refusal(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await pacioliHere(args);
  expect({ status, stdout }).toEqual({ status: 1, stdout: "" });
  expect(stderr).toMatch(/^pacioli: .*\.\n$/);
  return stderr;
}

function verify(folder: string, name: string, purpose: "sslclient" | "sslserver"): void {
  const args = ["verify", "-x509_strict", "-purpose", purpose, "-CAfile", "ca.pem", `${name}.pem`];
  execFileSync("openssl", args, { cwd: folder, stdio: "pipe" });
}

describe("certificates", () => {
  test("the bundled command makes a CA, a replica and a client that OpenSSL accepts", () => {
    const folder = newPath();
    const { status, stdout, stderr } = pacioli(["certificates", folder]);
    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
    expect(readdirSync(dirname(folder))).toEqual(["certs"]);
    expect(readdirSync(folder).sort()).toEqual(firstFiles);
    expect(stdout).toContain(`pacioli repl --addresses=3001 --tls-ca=${join(folder, "ca.pem")} `);
    for (const name of ["ca", "replica", "client"]) {
      const pair = { cert: read(folder, `${name}.pem`), key: read(folder, `${name}.key`) };
      expect(credentialsFault(pair, Date.now())).toBe(null);
      expect(statSync(join(folder, `${name}.key`)).mode & 0o777).toBe(0o600);
      expect(parse(folder, name).publicKey.asymmetricKeyDetails?.namedCurve).toBe("prime256v1");
      expect(parse(folder, name).ca).toBe(name === "ca");
    }
    verify(folder, "replica", "sslserver");
    verify(folder, "replica", "sslclient");
    verify(folder, "client", "sslclient");
    expect(() => verify(folder, "client", "sslserver")).toThrow(/purpose/);
    const replica = parse(folder, "replica");
    expect(certificateReplicas(replica)).toBe(2 ** 12 - 1);
    const names = [
      replica.checkHost("localhost"),
      replica.checkIP("127.0.0.1"),
      replica.checkIP("::1"),
    ];
    expect(names).toEqual(["localhost", "127.0.0.1", "::1"]);
    expect(certificateNames(parse(folder, "client"))).toEqual(["client"]);
  });

  test("only one chunk of the command has the library, with its licences, and it loads on demand", () => {
    const chunks = contents(dirname(mainScript)) as [string, string][];
    const holders = chunks.filter(([, code]) =>
      /node_modules\/(@peculiar|reflect-meta)/.test(code),
    );
    expect(holders).toHaveLength(1);
    const [name, code] = holders[0]!;
    for (const library of ["@peculiar/x509", "asn1js", "tsyringe", "reflect-metadata"]) {
      expect(code).toMatch(new RegExp(`/\\*! ${library} [\\d.]+\\n[^]{0,200}Copyright`));
    }
    const uses = chunks.flatMap(([, text]) =>
      text.split("\n").filter((line) => line.includes(name)),
    );
    expect(uses).toEqual([expect.stringContaining(`await import("./${name}")`)]);
    const imports = chunks.flatMap(([, text]) => [...text.matchAll(/^import (?:.* )?"(.*)";$/gm)]);
    const packages = imports
      .map((match) => match[1]!)
      .filter((from) => !from.startsWith(".") && !isBuiltin(from));
    expect(packages.filter((from) => !from.startsWith("@noble/hashes"))).toEqual([]);
  });

  test("each replica can get a certificate for its index only, with further hosts", async () => {
    const folder = newPath();
    const hosts = "--hosts=Ledger-0.example, *.ledger.example,10.0.0.5,::ffff:10.0.0.6";
    await make(folder, "--replica-count=3", hosts, "--days=2");
    for (const index of [0, 1, 2]) {
      const certificate = parse(folder, `replica-${index}`);
      expect(certificateReplicas(certificate)).toBe(1 << index);
      for (const host of ["ledger-0.example", "a.ledger.example", "localhost"]) {
        expect(certificate.checkHost(host), host).toBeDefined();
      }
      for (const ip of ["10.0.0.5", "::ffff:10.0.0.6"]) expect(certificate.checkIP(ip)).toBe(ip);
      expect(Math.round((Date.parse(certificate.validTo) - Date.now()) / dayMs)).toBe(2);
    }
    verify(folder, "replica-2", "sslserver");
    expect(readdirSync(folder)).toHaveLength(12);
  });

  test("for other machines, it prints the options of a replica's own pair and of the client", async () => {
    const folder = newPath();
    const optionsOf = (name: string, at = ""): string =>
      `  --tls-ca=${at}ca.pem --tls-cert=${at}${name}.pem --tls-key=${at}${name}.key`;
    const printed = async (to: string, ...options: string[]) =>
      (await make(to, ...options)).match(/^ .*--tls-ca.*|^Without --hosts/gm);
    expect(await printed(folder, "--replica-count=3", "--hosts=a,b,c")).toEqual([
      optionsOf("replica-0"),
      optionsOf("client", `${folder}/`),
    ]);
    expect(await printed(folder, "--replica-count=4")).toEqual([
      optionsOf("replica-3"),
      "Without --hosts",
    ]);
    expect(await printed(folder, "--client=app")).toEqual([optionsOf("app", `${folder}/`)]);
    expect(await printed(newPath(), "--hosts=a")).toContain(optionsOf("replica"));
  });

  test("an existing CA issues more, and the other files stay as they are", async () => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, "notes.txt"), "mine");
    await make(folder);
    const before = contents(folder);
    expect(await make(folder, "--client=payments")).toContain("payments.key");
    await make(folder, "--replica-count=1");
    expect(contents(folder)).toEqual(expect.arrayContaining(before));
    expect(readdirSync(folder)).toHaveLength(before.length + 4);
    verify(folder, "payments", "sslclient");
    verify(folder, "replica-0", "sslserver");
    expect(certificateNames(parse(folder, "payments"))).toEqual(["payments"]);
  });

  test("one replica's certificate can be renewed alone", async () => {
    const folder = newPath();
    await make(folder, "--replica-count=3");
    expect(await refusal("certificates", "--replica-count=3", folder)).toContain("exists and is");
    for (const ending of ["pem", "key"]) rmSync(join(folder, `replica-1.${ending}`));
    const before = contents(folder);
    await make(folder, "--replica-count=3");
    expect(contents(folder)).toEqual(expect.arrayContaining(before));
    expect(certificateReplicas(parse(folder, "replica-1"))).toBe(2);
  });

  test("a client named like a replica cannot act as one", async () => {
    const folder = newPath();
    await make(folder);
    await make(folder, "--client=pacioli-replica-0");
    expect(certificateReplicas(parse(folder, "pacioli-replica-0"))).toBe(0);
  });

  test("repeating the command renews replica.pem, and keeps the CA", async () => {
    const folder = newPath();
    await make(folder);
    for (const name of ["replica.pem", "replica.key"]) rmSync(join(folder, name));
    const others = contents(folder);
    await make(folder);
    expect(contents(folder)).toEqual(expect.arrayContaining(others));
    expect(parse(folder, "replica").verify(parse(folder, "ca").publicKey)).toBe(true);
  });

  test("a file in the way is kept, and nothing else is left behind", async () => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, "client.key"), "mine");
    expect(await refusal("certificates", folder)).toContain(
      "client.key' exists and is not overwritten",
    );
    expect(contents(folder)).toEqual([["client.key", "mine"]]);
  });

  test("a failed write leaves no folder", () => {
    const folder = newPath();
    // Enough for the first two files, but not for replica.pem.
    const command = `${process.execPath} ${mainScript} certificates ${folder}`;
    const { status, stderr } = shell(`prlimit --fsize=700 ${command}`);
    expect([status, stderr]).toEqual([1, expect.stringContaining("cannot be created (EFBIG)")]);
    expect(readdirSync(dirname(folder))).toEqual([]);
  });

  test.each([
    ["--client=../x", "--client must be a letter or digit"],
    [`--client=${"a".repeat(65)}`, "--client must be a letter or digit"],
    ["--client=payments", "has no ca.pem"],
    ["--client=payments --hosts=a", "--hosts is for the certificates of replicas"],
    ["--hosts=a,,b", "'' is not a host name"],
    ["--hosts=ledger:3001", "'ledger:3001' is not a host name"],
    ["--hosts=fe80::1%eth0", "is not a host name"],
    ["--hosts=10.0.0.256", "is not a host name"],
    ["--hosts=Pacioli-Replica-1", "would let every certificate act as replica 1"],
    [`--hosts=${"a,".repeat(64)}a`, "at most 64"],
    ["--replica-count=13", "from 1 to 12"],
    ["--days=0", "from 1 to 3650"],
  ])("%s is refused", async (options, message) => {
    const folder = newPath();
    expect(await refusal("certificates", ...options.split(" "), folder)).toContain(message);
    expect(existsSync(folder)).toBe(false);
  });

  test("a path that cannot be a folder is refused", async () => {
    const path = newPath();
    expect(await refusal("certificates", join(path, "deeper"))).toContain("(ENOENT)");
    writeFileSync(path, "");
    expect(await refusal("certificates", path)).toContain("(ENOTDIR)");
    expect(await refusal("certificates", "--client=a", path)).toContain("(ENOTDIR)");
  });

  test("a CA that cannot issue is named", async () => {
    const folder = newPath();
    await make(folder);
    const issuing = ["certificates", "--client=payments", folder];
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    writeFileSync(join(folder, "ca.key"), privateKey.export({ type: "pkcs8", format: "pem" }));
    expect(await refusal(...issuing)).toContain("ca.key' does not belong to the certificate");
    const leaf = await (await makeAuthority()).issue({ name: "leaf" });
    writeFileSync(join(folder, "ca.pem"), leaf.cert);
    writeFileSync(join(folder, "ca.key"), leaf.key);
    expect(await refusal(...issuing)).toContain("is not a CA with a P-256 key");
  });
});

describe("token", () => {
  test("writes a new secret, and prints only its digest", async () => {
    const folder = temporaryFolder();
    const tokens = new Set<string>();
    for (const name of ["a", "b"]) {
      const result = await pacioliHere(["token", join(folder, name)]);
      const token = read(folder, name);
      const digest = createHash("sha256").update(token).digest("hex");
      expect(result).toEqual({ status: 0, stdout: `sha256:${digest}\n`, stderr: "" });
      expect(token).toMatch(/^[0-9a-f]{64}$/);
      expect(tokenFault(token)).toBe(null);
      expect(statSync(join(folder, name)).mode & 0o777).toBe(0o600);
      tokens.add(token);
    }
    expect(tokens.size).toBe(2);
  });

  test("overwrites nothing, and follows no link", async () => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, "file"), "mine");
    mkdirSync(join(folder, "folder"));
    symlinkSync(join(folder, "elsewhere"), join(folder, "link"));
    for (const name of ["file", "folder", "link"]) {
      expect(await refusal("token", join(folder, name))).toContain("exists and is not overwritten");
    }
    expect(read(folder, "file")).toBe("mine");
    expect(existsSync(join(folder, "elsewhere"))).toBe(false);
  });
});
