// @module-tag quick
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { makeAuthority, writeCredentials } from "../../test/support/certificates.ts";
import { cleanUp, temporaryFolder } from "../../test/support/processes/server.ts";
import { clientTlsOptions, readClientSecurity } from "./client-tls-options.ts";
import { parseOptions } from "./options.ts";

afterAll(cleanUp);

const folder = temporaryFolder();
const authority = await makeAuthority();
const texts = { ca: authority.ca, ...(await authority.issue({ name: "client" })) };
const paths = writeCredentials(folder, "client", texts);
const ca = `--tls-ca=${paths.ca}`;

function read(args: readonly string[], environment: NodeJS.ProcessEnv = {}) {
  const syntax = { name: "test", options: clientTlsOptions, positionals: [], examples: [] };
  return readClientSecurity(parseOptions(syntax, args).values, environment);
}

function tokenFile(content: string | Uint8Array): string {
  const path = join(temporaryFolder(), "token");
  writeFileSync(path, content);
  return `--token-file=${path}`;
}

test("any TLS option turns TLS on", () => {
  expect(read([])).toBe(null);
  expect(read([], { PACIOLI_TOKEN: "" })).toBe(null);
  expect(read([ca, `--tls-cert=${paths.cert}`, `--tls-key=${paths.key}`])).toEqual({ tls: texts });
  expect(read(["--tls-server-name=ledger"])).toEqual({ tls: { servername: "ledger" } });
});

test("a token in an option overrides the environment", () => {
  const environment = { PACIOLI_TOKEN: "variable\n" };
  expect(read([ca], environment)?.token).toBe("variable");
  expect(read([ca, "--token=option"], environment)?.token).toBe("option");
  expect(read([ca, tokenFile("file\n")], environment)?.token).toBe("file");
});

test("the longest token is read from a file that PowerShell wrote", () => {
  const token = "t".repeat(1024);
  expect(read([ca, tokenFile(Buffer.from(`\uFEFF${token}\r\n`, "utf16le"))])?.token).toBe(token);
});

test.each<[string, () => string[], string]>([
  ["a token without TLS", () => ["--token=secret"], "--token: a token is sent only over TLS"],
  ["two tokens", () => [ca, "--token=secret", tokenFile("secret")], "not both"],
  ["a long token", () => [ca, `--token=${"secret".repeat(171)}`], "longer than 1024 characters"],
  ["two lines", () => [ca, tokenFile("secret\nsecret")], "it has a space"],
  ["an empty file", () => [ca, tokenFile("\n")], "it is empty"],
  ["a large file", () => [ca, tokenFile("secret".repeat(1000))], "is larger than 4096 bytes"],
  ["a certificate alone", () => [`--tls-cert=${paths.cert}`], "--tls-key is missing"],
  ["a key as CA", () => [`--tls-ca=${paths.key}`], "holds no certificate"],
  ["a name with a port", () => ["--tls-server-name=ledger:3001"], "is not a host name"],
  ["the replicas' name", () => ["--tls-server-name=Peer.pacioli.invalid"], "reserved for replicas"],
])("%s is refused without repeating a secret", (_, args, message) => {
  expect(() => read(args())).toThrow(message);
  expect(() => read(args())).toThrow(/^(?!.*(secret|PRIVATE))/s);
});

test("a token in the environment is not sent without TLS either", () => {
  expect(() => read([], { PACIOLI_TOKEN: "secret" })).toThrow(
    "PACIOLI_TOKEN: a token is sent only",
  );
});
