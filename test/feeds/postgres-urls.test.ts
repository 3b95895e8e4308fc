// @module-tag nightly
/** Gives the same URLs to psql and to the feed, against a real PostgreSQL with and without TLS. */
import { execFile, execFileSync } from "node:child_process";
import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, Socket } from "node:net";
import { dirname, join } from "node:path";
import { TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { issueAuthority, issueLeaf } from "../../src/cli/certificates/issue.ts";
import { connect } from "../../src/edges/feeds/postgres/connect.ts";
import { parseUrl } from "../../src/edges/feeds/postgres/url.ts";
import { SinkAddresses } from "../../src/edges/feeds/sink-addresses.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { command, fails, freshLedger, succeeds } from "./harness.ts";
import { Postgres, password } from "./services.ts";

/**
 * The columns are the result with TLS at the server, the result without, and the settings. "-" is a refusal. In "-/tls",
 * the feed refuses and psql connects; docs/feeds.md lists these differences. Capitals are variables, "~" is the
 * test's folder, and "compat" is `uselibpqcompat=true`, which only the feed gets. The certificate names only 127.0.0.1.
 */
const table = `
  tls      plain
  plain    plain    sslmode=disable
  plain    plain    user=plain_only
  tls      -        user=tls_only
  -        -        password=wrong
  plain    plain    PGSSLMODE=allow
  tls      -        PGSSLMODE=allow user=tls_only
  plain    plain    PGSSLMODE=verify-full sslmode=disable
  plain    plain    host=SOCKETS sslmode=require

  -/plain  -/plain  sslmode=allow
  -/tls    -/plain  sslmode=prefer
  -/tls    -        sslmode=require
  -/tls    -        PGSSLMODE=require
  -/tls    -        ssl=true
  tls      -        sslmode=require sslrootcert=~/ca
  tls      -/plain  sslrootcert=~/ca
  tls      -        sslmode=verify-ca sslrootcert=~/ca
  -/tls    -        sslmode=verify-ca sslrootcert=~/ca host=localhost

  tls      plain    compat sslmode=prefer
  plain    plain    compat sslmode=prefer sslrootcert=~/other
  tls      -        compat sslmode=require
  -        -        compat sslmode=require user=plain_only
  -        -        compat sslmode=require sslrootcert=~/other
  -        -        compat sslmode=require sslrootcert=~/empty
  -/tls    -        compat sslmode=require sslrootcert=~/missing
  -        -        compat sslmode=verify-ca
  -        -        compat sslmode=verify-ca sslrootcert=~/other
  tls      -        compat sslmode=verify-ca sslrootcert=~/ca host=localhost

  -        -        sslmode=verify-full
  tls      -        sslmode=verify-full sslrootcert=~/ca
  tls      -        sslmode=verify-full PGSSLROOTCERT=~/ca
  tls      -        sslmode=verify-full HOME=~/home
  -        -        sslmode=verify-full sslrootcert=~/other
  -        -        sslmode=verify-full sslrootcert=~/ca host=localhost
  tls      -        sslmode=verify-full sslrootcert=~/ca sslcrl=~/clean
  -        -        sslmode=verify-full sslrootcert=~/ca sslcrl=~/revoked
  -        -        sslmode=verify-full sslrootcert=~/ca ssl_max_protocol_version=TLSv1.2
  -        -        sslrootcert=system
  tls      -        sslrootcert=system SSL_CERT_FILE=~/ca
  tls      -        PGSSLROOTCERT=system SSL_CERT_DIR=~/hashed
  -        -        sslrootcert=system SSL_CERT_FILE=~/ca host=localhost
  -        -        sslrootcert=system SSL_CERT_FILE=~/ca sslmode=require

  -        -        user=by_cert
  tls      -        user=by_cert HOME=~/home
  -        -        user=by_cert HOME=~/home sslcertmode=disable
  tls      -        user=by_cert sslrootcert=~/ca sslcert=~/cert sslkey=~/locked sslpassword=open
  -        -        user=by_cert sslrootcert=~/ca sslcert=~/cert sslkey=~/locked sslpassword=wrong

  tls      -        channel_binding=require
  tls      -        PGCHANNELBINDING=require
  tls      plain    channel_binding=disable
  -        -        channel_binding=require sslmode=disable
  -        -        channel_binding=require user=by_password
  -        -        channel_binding=require user=by_md5
  -        -        channel_binding=require user=by_trust
  tls      plain    require_auth=scram-sha-256
  -        -        require_auth=scram-sha-256 user=by_trust
  tls      plain    require_auth=none,password user=by_password
  -        -        require_auth=!password user=by_password
  tls      plain    require_auth=!password user=by_md5

  tls      plain    dbname=template1 application_name=a+b%20c#d connect_timeout=60 keepalives=1
  tls      plain    target_session_attrs=primary gssencmode=disable
  -        -        target_session_attrs=read-write options=-c%20default_transaction_read_only%3Don
  -        -        sslnegotiation=direct
  -        -        sslmode=required
  -        -        ssl_mode=require
  -        -        channel_binding=yes
  tls      plain    keepalives_idle=30 tcp_user_timeout=0
  -/tls    -/plain  keepalives_count=3
  -/tls    -/plain  keepalives_interval=3
  -/tls    -/plain  tcp_user_timeout=60000
  -/tls    -/plain  hostaddr=127.0.0.1
  -/tls    -/plain  host=127.0.0.1,127.0.0.1
`;
const rows = table.match(/\S.*/g)!.map((line) => {
  const [on, off, ...settings] = line.split(/ +/);
  return { on: on!, off: off!, settings };
});

const psql = join(projectRoot, "build/psql/bin/psql");
const question = `select concat_ws(' ', case when ssl then 'tls' else 'plain' end, user, current_database(),
  current_setting('application_name')) as answer from pg_stat_ssl where pid = pg_backend_pid()`;
let folder: string;
let postgres: Postgres;

function put(name: string, text: string | Buffer): void {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), text, { mode: 0o600 });
}

async function makeCertificates(): Promise<void> {
  const dates = { notBefore: new Date(Date.now() - 1e8), notAfter: new Date(Date.now() + 1e8) };
  const ca = await issueAuthority({ name: "ca", ...dates }, null);
  const server = await issueLeaf({ name: "db", usage: "server", ips: ["127.0.0.1"], ...dates }, ca);
  const client = await issueLeaf({ name: "by_cert", usage: "client", ...dates }, ca);
  postgres.put("server.crt", server.cert);
  postgres.put("server.key", server.key);
  postgres.put("root.crt", ca.cert);
  for (const name of ["ca", "hashed/ca.pem", "home/.postgresql/root.crt"]) put(name, ca.cert);
  for (const name of ["cert", "home/.postgresql/postgresql.crt"]) put(name, client.cert);
  put("home/.postgresql/postgresql.key", client.key);
  const locked = {
    type: "pkcs8",
    format: "pem",
    cipher: "aes-128-cbc",
    passphrase: "open",
  } as const;
  put("locked", createPrivateKey(client.key).export(locked));
  put("other", (await issueAuthority({ name: "other", ...dates }, null)).cert);
  for (const name of ["empty", "index"]) put(name, "");
  put("ca.key", ca.key);
  put("server", server.cert);
  put("server.key", server.key);
  put("config", "[own]\ndatabase = index\n");
  const openssl = (line: string) =>
    execFileSync("openssl", line.split(" "), { cwd: folder, stdio: "pipe" });
  openssl("rehash hashed");
  for (const step of ["-gencrl -out clean", "-revoke server", "-gencrl -out revoked"])
    openssl(`ca -config config -name own -cert ca -keyfile ca.key -md sha256 -crldays 1 ${step}`);
}

beforeAll(async () => {
  expect(existsSync(psql), "run scripts/download.mjs psql").toBe(true);
  expect(String(execFileSync(psql, ["--version"]))).toContain(" 17.");
  folder = temporaryFolder();
  postgres = await Postgres.create();
  await makeCertificates();
  const sql = await postgres.connect();
  for (const role of ["plain_only", "tls_only", "by_cert", "by_password", "by_trust"])
    await sql.query(`create user ${role} password '${password}'`);
  await sql.query(`set password_encryption = md5; create user by_md5 password '${password}'`);
  await sql.end();
  postgres.put(
    "pg_hba.conf",
    `local all feed scram-sha-256
    host all feed all scram-sha-256
    hostnossl all plain_only all scram-sha-256
    hostssl all tls_only all scram-sha-256
    hostssl all by_cert all cert
    host all by_password all password
    host all by_md5 all md5
    host all by_trust all trust`,
  );
});
afterAll(async () => {
  await postgres?.kill();
  await cleanUp();
});

async function askAsFeed(url: string, environment: NodeJS.ProcessEnv): Promise<string> {
  const readText = (_: string, path: string) => readFileSync(path, "utf8");
  const around = { environment, readText, ban: "add --insecure" };
  const dial = new SinkAddresses().forSession();
  const client = await connect(
    parseUrl(url, environment),
    around,
    new AbortController().signal,
    dial,
  );
  return (await client.query(question).finally(() => client.end())).rows[0].answer;
}

describe.each(["on", "off"] as const)("with ssl=%s at the server", (ssl) => {
  beforeAll(async () => {
    await postgres.stop();
    const tls = [`--ssl=${ssl}`, "--ssl_ca_file=root.crt", "--ssl_min_protocol_version=TLSv1.3"];
    await postgres.start(...tls, `--unix_socket_directories=${postgres.folder}`);
  });

  test.each(rows.map((row) => [row.settings.join(" "), row[ssl]]))(
    "'%s' gives %s",
    async (line, expected) => {
      const settings = line
        .split(" ")
        .map((text) => text.replace("~", folder).replace("SOCKETS", postgres.folder));
      const variables = settings
        .filter((text) => /^[A-Z]/.test(text))
        .map((text) => text.split("="));
      const env = {
        HOME: folder,
        PGAPPNAME: "test",
        PGGSSENCMODE: "disable",
        ...Object.fromEntries(variables),
      };
      const url = `${postgres.url()}?${settings.filter((text) => /^[a-z_]+=/.test(text)).join("&")}`;
      const refusal = ({ message }: Error) => `- ${message}`;
      const [ours, theirs] = await Promise.all([
        askAsFeed(settings.includes("compat") ? `${url}&uselibpqcompat=true` : url, env).catch(
          refusal,
        ),
        promisify(execFile)(psql, ["-XAtw", "-c", question, url], { env }).then(
          ({ stdout }) => stdout.trim(),
          refusal,
        ),
      ]);
      const results = new Set([ours, theirs].map((answer) => answer.split(" ")[0]));
      expect([...results].join("/"), `${ours}\n${theirs}`).toBe(expected);
      if (!expected.startsWith("-")) expect(ours).toBe(theirs);
      // Where the feed is stricter, it names the setting.
      if (expected.startsWith("-/"))
        expect(ours).toMatch(
          /missing|(sslmode|ssl|PGSSLMODE)=|sslrootcert|hostaddr|keepalives_|tcp_user|host must/,
        );
    },
  );

  test("the command delivers, or ends with what to change", async () => {
    const { at } = await freshLedger();
    const env = { HOME: folder, SSL_CERT_FILE: join(folder, "ca") };
    const feed = (query: string) =>
      command(["feed", at, `--to=${postgres.url()}?${query}`, `--schema=ssl_${ssl}`, "--once"], {
        env,
      });
    await succeeds(feed(ssl === "on" ? "sslrootcert=system&channel_binding=require" : ""));
    const refused = feed(`sslmode=require&sslrootcert=${folder}/other`);
    expect(
      await fails(refused, ssl === "on" ? "uselibpqcompat=true" : "the server has none"),
    ).not.toContain("retrying");
  });
});

test.each([
  ["keepalives_idle=30", [[true, 30_000]]],
  ["keepalives_idle=30&keepalives=0", []],
])("%s sets the socket's probes", async (query, calls) => {
  const set = vi.spyOn(Socket.prototype, "setKeepAlive");
  onTestFinished(() => set.mockRestore());
  await askAsFeed(`${postgres.url()}?sslmode=disable&${query}`, { HOME: folder });
  expect(set.mock.calls).toEqual(calls);
});

describe("with a stand-in server", () => {
  async function urlOf(serve: (socket: Socket) => void): Promise<string> {
    const server = createServer((socket) => serve(socket.on("error", () => {})));
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    return postgres.url((server.address() as AddressInfo).port);
  }
  const login = (code: number, rest = "") =>
    `R\0\0\0${String.fromCharCode(8 + rest.length, 0, 0, 0, code)}${rest}`;
  const ready = "Z\0\0\0\x05I";

  test.each([
    ["channel_binding=require", "method 'password' without TLS", login(3)],
    ["channel_binding=require", "method 'md5'", login(5, "salt")],
    ["channel_binding=require", "method 'none'", ready],
    ["sslmode=disable", "Kerberos", login(7)],
    ["sslmode=disable", "a second login", login(10, "SCRAM-SHA-256\0\0") + login(3)],
    ["require_auth=scram-sha-256", "method 'password'", login(3) + login(0) + ready],
    [
      "require_auth=scram-sha-256",
      "did not prove",
      login(10, "SCRAM-SHA-256\0\0") + login(0) + ready,
    ],
  ])("%s sends no password or query: %s", async (query, words, answer) => {
    let heard = "";
    let closed: Promise<unknown> | undefined;
    const url = await urlOf((socket) => {
      closed = new Promise((resolve) => socket.on("close", resolve));
      socket.once("data", (first) => socket.write(first.length === 8 ? "N" : answer));
      socket.on("data", (bytes) => {
        heard += bytes;
      });
    });
    await expect(askAsFeed(`${url}?${query}`, { HOME: folder })).rejects.toThrow(words);
    await closed;
    expect(heard).not.toMatch(/s3cret|md5[\da-f]{32}|select/);
  });

  // PostgreSQL reports a failure of LDAP, PAM or RADIUS with the same code as a refusal by pg_hba.conf.
  test.each([
    ["LDAP", [login(3), "E\0\0\0\x12C28000\0MLDAP\0\0"]],
    ["Kerberos", [login(7)]],
  ])("a login by %s that fails with TLS is not repeated in clear text", async (words, answers) => {
    const [cert, key] = ["server", "server.key"].map((name) => readFileSync(join(folder, name)));
    let connections = 0;
    const url = await urlOf((socket) => {
      connections += 1;
      if (connections > 1) socket.destroy();
      socket.once("data", () => {
        socket.write("S");
        const secure = new TLSSocket(socket, { isServer: true, cert, key }).on("error", () => {});
        secure.on("data", () => secure.write(answers.shift() ?? ""));
      });
    });
    await expect(askAsFeed(url, { HOME: folder })).rejects.toThrow(words);
    expect(connections).toBe(1);
  });

  test("connect_timeout ends a silent handshake, without an attempt in clear text", async () => {
    let connections = 0;
    const url = await urlOf((socket) => {
      connections += 1;
      socket.once("data", () => socket.write("S"));
    });
    await expect(askAsFeed(`${url}?connect_timeout=1`, { HOME: folder })).rejects.toThrow(
      "timeout",
    );
    expect(connections).toBeLessThan(2);
  });
});
