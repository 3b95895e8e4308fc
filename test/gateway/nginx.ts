/** nginx with the manual's configuration, before a gateway with tokens. scripts/download.mjs gets the programs. */
import { execFile, spawn } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import type { TlsOptions } from "../../src/client/tls-options.ts";
import { digestOf, SecurityFolder } from "../access/secured.ts";
import { chart } from "../books/shop.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import {
  freshDataFile,
  killAtCleanUp,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { Api, bearer, startGateway } from "./http.ts";

export const inProject = (path: string): string => join(import.meta.dirname, "../..", path);
export const token = "secret";
export const book = "/v1/books/main";

/** Without the machine's settings, so that no client goes through its proxy. */
export const env = {
  PATH: [inProject("build/nginx"), inProject("build/go/bin"), process.env["PATH"]].join(delimiter),
  HOME: process.env["HOME"],
  GOCACHE: inProject("build/go-cache"),
  GOPROXY: "off",
  PACIOLI_TOKEN: token,
};

export async function run(
  program: string,
  args: readonly string[],
  more: object = {},
): Promise<string> {
  return (await promisify(execFile)(program, args, { env: { ...env, ...more } })).stdout;
}

export async function startBook() {
  const files = await SecurityFolder.make();
  const tls = (await files.client("gateway")) as TlsOptions;
  const args = files.withAccess([
    { name: "shop", tokens: [digestOf(token)], books: { main: "admin" } },
  ]);
  const server = await ServerProcess.start(freshDataFile(), { args });
  const [port] = (await freePorts(1)) as [number];
  const start = () => startGateway(server.port, { tls, listen: { host: "127.0.0.1", port } });
  const { gateway, api } = await start();
  const direct = api.with(bearer(token));
  await direct.put(`${book}/chart`, chart);
  return { port, gateway, direct, start };
}

/** It also listens without TLS, for clients whose trust is hard to set. */
export async function startNginx(gatewayPort: number, edit = (config: string) => config) {
  const folder = temporaryFolder();
  const [plain, secure] = await freePorts(2);
  const certificate = join(folder, "https.crt");
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ledger";
  const files = ["-out", certificate, "-keyout", join(folder, "https.key")];
  await run("openssl", [...request.split(" "), "-addext", "subjectAltName=IP:127.0.0.1", ...files]);
  let recipe = edit(readFileSync(inProject("deploy/nginx.conf"), "utf8"));
  for (const [shipped, local] of Object.entries({
    "127.0.0.1:8080": `127.0.0.1:${gatewayPort}`,
    "listen 443": `listen 127.0.0.1:${plain}; listen 127.0.0.1:${secure}`,
    "listen [::]:443 ssl;": "",
    "/etc/pacioli": folder,
  })) {
    if (!recipe.includes(shipped)) throw new Error(`nginx.conf no longer has ${shipped}`);
    recipe = recipe.replaceAll(shipped, local);
  }
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (kind) => `${kind}_temp_path ${kind};`,
  );
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; events {}
     http { access_log off; gzip on; gzip_types *; ${paths.join(" ")}\n${recipe} }`,
  );
  const child = spawn("nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], { env });
  killAtCleanUp(child);
  let log = "";
  child.stderr.on("data", (chunk) => {
    log += chunk;
  });
  await until(
    () => existsSync(join(folder, "nginx.pid")),
    () => log,
    child,
  );
  const url = `http://127.0.0.1:${plain}`;
  return {
    url,
    api: new Api(url, bearer(token)),
    secureUrl: `https://127.0.0.1:${secure}`,
    trust: { SSL_CERT_FILE: certificate, NODE_EXTRA_CA_CERTS: certificate },
  };
}
