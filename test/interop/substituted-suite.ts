/**
 * Programs written for another client, beside which our own client lies where they look for theirs: what
 * `require("pacioli/client")` returns, or the same with TLS settings added to every client.
 */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Credentials } from "../../src/wire/credentials.ts";
import { testCredentials } from "../client/over-tls.ts";
import { writeCredentials } from "../support/certificates.ts";
import { tlsArguments } from "../support/processes/connector.ts";
import { temporaryFolder } from "../support/processes/server.ts";
import { suitePath } from "./official-suite.ts";

/** The options of `start` that match `testCredentials`. */
export async function serverArguments(): Promise<string[]> {
  const { ca, cert, key } = (await testCredentials()).server;
  return tlsArguments(writeCredentials(temporaryFolder(), "replica", { ca, cert, key }));
}

/** @returns A folder whose index.js is our client. */
function clientFolder(tls: Credentials | undefined): string {
  const folder = temporaryFolder();
  const client = `require(${JSON.stringify(resolve("dist/entry/client.cjs"))})`;
  const createClient = `(args) => ${client}.createClient({ ...args, tls: ${JSON.stringify(tls)} })`;
  const exported = tls === undefined ? client : `{ ...${client}, createClient: ${createClient} }`;
  writeFileSync(join(folder, "package.json"), '{ "type": "commonjs" }');
  writeFileSync(join(folder, "index.js"), `module.exports = ${exported};\n`);
  return folder;
}

/** @returns The path of a copy of the official client's test program, unmodified. */
export function substituteClient(tls?: Credentials): string {
  const program = join(clientFolder(tls), "test.js");
  copyFileSync(suitePath, program);
  return program;
}

/** @returns The path of a copy of this example in which only the import is changed. */
export function exampleOverTls(path: string, tls: Credentials): string {
  const program = join(clientFolder(tls), "example.mjs");
  const text = readFileSync(path, "utf8").replace(
    /^import (\{.*\}) from "pacioli\/client";$/m,
    'import own from "./index.js";\nconst $1 = own;',
  );
  writeFileSync(program, text);
  return program;
}
