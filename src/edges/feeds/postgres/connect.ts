/**
 * Opens a connection with node-postgres, and adds what libpq does beyond it: a second attempt for the modes `prefer`
 * and `allow`, and the demands `channel_binding` and `require_auth`.
 *
 * Invariants:
 * - A server that does not meet a demand gets neither the password nor a query.
 * - A password that was refused with TLS is not repeated without.
 * - Whether the server is beyond loopback is decided anew for each connection, by the addresses that it dials.
 */
import { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, TLSSocket } from "node:tls";
import pg from "pg";
import { type ClearTextBan, type Dial, routeTo } from "../route.ts";
import { reasonOf } from "../runner.ts";
import { forScram, readPasswordFile } from "./password.ts";
import { type Surroundings, systemUser, type TlsMode, tlsModeOf, tlsOptionsOf } from "./tls.ts";
import type { PostgresUrl, Settings } from "./url.ts";

/** The server does not offer what the URL demands. The message says what to do. */
export class UnmetDemand extends Error {}

/** The demand is that of the ban on clear text. */
export class ClearTextRefusal extends UnmetDemand {}

/** The server has no TLS, or the handshake has failed. */
class TlsFailure extends Error {
  /** @param isLasting - It cannot be the fault of the network. */
  constructor(
    message: string,
    readonly isLasting: boolean,
  ) {
    super(message);
  }
}

/** The SQLSTATE of a refusal by pg_hba.conf, but also of a password that LDAP, PAM or RADIUS did not confirm. */
const notAdmitted = "28000";
const noTls = "The server does not support SSL connections";
/** A few seconds of computing. libpq has no limit, but then a server could occupy a thread for many minutes. */
const scramIterationsMax = 10_000_000;

/** @param signal - Closes the connection. */
export async function connect(
  url: PostgresUrl,
  around: Surroundings,
  signal: AbortSignal,
  dialByName: Dial,
): Promise<pg.Client> {
  const { isLocal, dial } = url.host.startsWith("/")
    ? { isLocal: true, dial: dialByName }
    : await routeTo(url.host, dialByName);
  signal.throwIfAborted();
  const tlsMode = tlsModeOf(url, !isLocal && around.ban !== undefined);
  const { mode } = tlsMode;
  let sentPasswordByTls = false;
  const open = (withTls: boolean) =>
    attempt(
      url,
      withTls && tlsOptionsOf(url.settings, mode, around),
      socketFor(url, signal, dial),
      () => {
        sentPasswordByTls = withTls;
      },
    );
  try {
    return await open(mode !== "disable" && mode !== "allow");
  } catch (first) {
    if (mode !== "prefer" && mode !== "allow")
      throw first instanceof TlsFailure && first.isLasting
        ? explain(first, tlsMode, around.ban)
        : first;
    if (sentPasswordByTls || !otherWayMayWork(first)) throw first;
    signal.throwIfAborted();
    return open(mode === "allow").catch((second: Error) => {
      // If both ways are barred, the first has the more useful reason.
      throw otherWayMayWork(second) && reasonOf(first) !== noTls ? first : second;
    });
  }
}

/** node-postgres calls `connect` itself, and has no way to pass options to it. */
function socketFor({ host, port }: PostgresUrl, signal: AbortSignal, dial: Dial): Socket {
  const socket = new Socket({ signal });
  const open = socket.connect.bind(socket);
  if (!host.startsWith("/")) socket.connect = () => open({ ...dial, host, port });
  return socket;
}

function otherWayMayWork(error: unknown): boolean {
  return (
    error instanceof TlsFailure || (error instanceof pg.DatabaseError && error.code === notAdmitted)
  );
}

function explain(
  { message }: TlsFailure,
  { mode, raisedBy, isForced }: TlsMode,
  ban: ClearTextBan,
): UnmetDemand {
  if (isForced)
    return new ClearTextRefusal(
      message === noTls
        ? `the server has no TLS, which a password needs beyond loopback; turn it on there, put sslmode=disable in the URL, or ${ban}`
        : `sslmode=verify-full, the default beyond loopback, rejects the server's certificate (${message}); use a host that it names and give its authority as sslrootcert=FILE, or ${ban}`,
    );
  const subject =
    raisedBy === undefined
      ? `sslmode=${mode}`
      : `${raisedBy}, which the feed takes as verify-full,`;
  if (message === noTls)
    return new UnmetDemand(
      `${subject} needs TLS, and the server has none; turn it on there, or set sslmode=disable`,
    );
  const weaker =
    raisedBy === undefined
      ? ""
      : ", or check as little as psql with sslmode=require&uselibpqcompat=true";
  return new UnmetDemand(
    `${subject} rejects the server's certificate (${message}); use a host that it names and give its authority as sslrootcert=FILE${weaker}`,
  );
}

async function attempt(
  url: PostgresUrl,
  tls: ConnectionOptions | false,
  socket: Socket,
  onBarePassword: () => void,
): Promise<pg.Client> {
  let isScram = false;
  async function password(): Promise<string> {
    const found = url.settings.password ?? (await passwordFromFile(client));
    return isScram ? forScram(found) : found;
  }
  const client = new pg.Client({ ...configOf(url, tls), password, stream: () => socket });
  const { connection } = client;
  connection.on("authenticationSASL", () => {
    isScram = true;
  });
  // A lost connection also fails the next query.
  client.on("error", () => {});
  connection.on("authenticationCleartextPassword", onBarePassword);
  let handshake: TLSSocket | undefined;
  connection.once("sslconnect", () => {
    guardParser(connection.stream);
    handshake = (connection.stream as TLSSocket).once("secureConnect", () => {
      handshake = undefined;
    });
  });
  try {
    const login = Promise.race([watchLogin(connection, url.settings), client.connect()]);
    if (!tls) guardParser(socket);
    await login;
    await checkTarget(client, url.settings);
    return client;
  } catch (error) {
    socket.destroy();
    const reason = reasonOf(error);
    if (reason === noTls) throw new TlsFailure(reason, true);
    if (reason.includes("exceeds scramMaxIterations"))
      throw new UnmetDemand(
        `the password is stored with more than ${scramIterationsMax} iterations; lower scram_iterations, and set it again`,
      );
    // This is `connect_timeout`. A slow handshake is no reason to do without TLS.
    if (handshake === undefined || reason === "timeout expired") throw error;
    throw new TlsFailure(reason, Boolean(handshake.authorizationError));
  }
}

async function passwordFromFile({ host, port, database, user }: pg.Client): Promise<string> {
  const { password, complaint } = await readPasswordFile({ host, port, database, user });
  if (password !== undefined) return password;
  throw new UnmetDemand(
    `it needs a password${complaint === undefined ? "" : ` (${complaint})`}; set PGPASSWORD, or put it in ~/.pgpass`,
  );
}

/** node-postgres throws from its listener at a message that it cannot read, which would crash the process. */
function guardParser(stream: Duplex): void {
  for (const parse of stream.listeners("data") as ((bytes: Buffer) => void)[]) {
    stream.off("data", parse).on("data", (bytes: Buffer) => {
      try {
        parse(bytes);
      } catch (error) {
        stream.destroy(
          reasonOf(error).startsWith("Unknown authenticationOk")
            ? new UnmetDemand(
                "the server asks for a Kerberos or SSPI login, which the feed does not support; allow scram-sha-256 in pg_hba.conf",
              )
            : (error as Error),
        );
      }
    });
  }
}

function configOf({ host, port, settings }: PostgresUrl, ssl: ConnectionOptions | false) {
  return {
    host,
    port,
    user: settings.user ?? systemUser()?.username,
    scramMaxIterations: scramIterationsMax,
    database: settings.dbname,
    options: settings.options,
    application_name:
      settings.application_name ?? settings.fallback_application_name ?? "pacioli feed",
    ssl,
    sslnegotiation: ssl && settings.sslnegotiation === "direct" ? "direct" : "postgres",
    enableChannelBinding: ssl !== false && settings.channel_binding !== "disable",
    connectionTimeoutMillis: 1000 * Number(settings.connect_timeout ?? 0),
    keepAlive: Number(settings.keepalives ?? 1) !== 0,
    keepAliveInitialDelayMillis: 1000 * Number(settings.keepalives_idle ?? 0),
    lock_timeout: Number(settings.lock_timeout ?? 0),
    query_timeout: Number(settings.query_timeout ?? 0),
  } as const;
}

/** Call it before `connect`. Its listeners then run first, and close the socket before node-postgres can answer. */
function watchLogin(connection: pg.Connection, settings: Settings): Promise<never> {
  return new Promise((_, reject) => {
    let wasAsked = false;
    let owesProof = false;
    function refuse(text: string): void {
      reject(new UnmetDemand(text));
      connection.stream.destroy();
    }
    function onMethod(method: string, binds = false): void {
      // After SCRAM has begun, node-postgres would answer with the password in the form for SCRAM.
      if (wasAsked) refuse("the server asks for a second login; check the host");
      wasAsked = true;
      const hasTls = connection.stream instanceof TLSSocket;
      const offer = `the server's login method '${method}'`;
      if (settings.channel_binding === "require" && !(binds && hasTls))
        refuse(
          `channel_binding=require cannot be met by ${offer} ${hasTls ? "with" : "without"} TLS; give the server itself TLS and scram-sha-256`,
        );
      else if (!allows(settings.require_auth, method))
        refuse(`require_auth does not allow ${offer}; check pg_hba.conf`);
    }
    connection.on("authenticationCleartextPassword", () => onMethod("password"));
    connection.on("authenticationMD5Password", () => onMethod("md5"));
    connection.on("authenticationSASL", ({ mechanisms }: { mechanisms: string[] }) => {
      owesProof = true;
      onMethod("scram-sha-256", mechanisms.includes("SCRAM-SHA-256-PLUS"));
    });
    // node-postgres checks the server's proof, but would not miss it.
    connection.on("authenticationSASLFinal", () => {
      owesProof = false;
    });
    connection.once("readyForQuery", () => {
      if (!wasAsked) onMethod("none");
      if (owesProof) refuse("the server did not prove that it knows the password; check the host");
    });
  });
}

function allows(list: string | undefined, method: string): boolean {
  if (list === undefined) return true;
  return list.replaceAll("!", "").split(",").includes(method) !== list.startsWith("!");
}

/** A failover may correct this, so it is no `UnmetDemand`. */
async function checkTarget(
  client: pg.Client,
  { target_session_attrs: wanted = "any" }: Settings,
): Promise<void> {
  if (wanted === "any") return;
  const unfit =
    wanted === "primary"
      ? "pg_is_in_recovery()"
      : "current_setting('transaction_read_only')::boolean";
  const { rowCount } = await client.query(`select where ${unfit}`);
  if (rowCount !== 0)
    throw new Error(`the server is read-only, against target_session_attrs=${wanted}`);
}
