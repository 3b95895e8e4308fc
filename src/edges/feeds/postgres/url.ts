/**
 * Reads a PostgreSQL URL and the PG… variables as libpq does. node-postgres has a parser too, but it drops what it does
 * not know, such as `channel_binding=require`.
 *
 * Invariants:
 * - A parameter or value that is not listed here is refused by name.
 * - No message repeats a value, because a misplaced password could be in any of them.
 */
import { UserError } from "../../../core/user-error.ts";

interface Parameter {
  readonly variable?: string;
  /** Default: any text. */
  readonly values?: readonly string[] | { readonly pattern: RegExp; readonly text: string };
}

const number = { pattern: /^\d{1,9}$/, text: "a whole number" };
const versions = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"];
const method = "(password|md5|scram-sha-256|none|gss|sspi|oauth)";

const supported = {
  host: {
    variable: "PGHOST",
    values: { pattern: /^(\/[^,]*|[^,@]+)$/, text: "one host or folder" },
  },
  port: { variable: "PGPORT" },
  dbname: { variable: "PGDATABASE" },
  user: { variable: "PGUSER" },
  password: { variable: "PGPASSWORD" },
  options: { variable: "PGOPTIONS" },
  application_name: { variable: "PGAPPNAME" },
  fallback_application_name: {},
  connect_timeout: {
    variable: "PGCONNECT_TIMEOUT",
    values: { pattern: /^-?\d{1,6}$/, text: "a number of seconds" },
  },
  // The driver cannot set the interval or the count of the probes.
  keepalives: { values: number },
  keepalives_idle: { values: { pattern: /^\d{1,4}$/, text: "at most 9999 seconds" } },
  target_session_attrs: {
    variable: "PGTARGETSESSIONATTRS",
    values: ["any", "read-write", "primary"],
  },
  channel_binding: { variable: "PGCHANNELBINDING", values: ["disable", "prefer", "require"] },
  require_auth: {
    variable: "PGREQUIREAUTH",
    values: {
      pattern: new RegExp(`^(!?)${method}(,\\1${method})*$`),
      text: "a list such as scram-sha-256,md5 or !password,!none",
    },
  },
  sslmode: {
    variable: "PGSSLMODE",
    values: ["disable", "allow", "prefer", "require", "verify-ca", "verify-full", "no-verify"],
  },
  sslnegotiation: { variable: "PGSSLNEGOTIATION", values: ["postgres", "direct"] },
  sslrootcert: { variable: "PGSSLROOTCERT" },
  sslcrl: { variable: "PGSSLCRL" },
  sslcert: { variable: "PGSSLCERT" },
  sslkey: { variable: "PGSSLKEY" },
  sslpassword: {},
  sslcertmode: { variable: "PGSSLCERTMODE", values: ["disable", "allow"] },
  ssl_min_protocol_version: { variable: "PGSSLMINPROTOCOLVERSION", values: versions },
  ssl_max_protocol_version: { variable: "PGSSLMAXPROTOCOLVERSION", values: versions },

  // Only with the values that describe what the feed does anyway.
  client_encoding: { values: { pattern: /^(utf-?8|unicode|auto)$/i, text: "UTF8" } },
  gssencmode: { variable: "PGGSSENCMODE", values: ["disable", "prefer"] },
  load_balance_hosts: { variable: "PGLOADBALANCEHOSTS", values: ["disable"] },
  sslcompression: { values: ["0"] },
  sslsni: { variable: "PGSSLSNI", values: ["1"] },
  tcp_user_timeout: { values: ["0"] },

  // These are extensions of node-postgres, and so is `sslmode=no-verify`.
  ssl: { values: ["true", "1", "0", "no-verify"] },
  uselibpqcompat: { values: ["true", "false"] },
  statement_timeout: { values: number },
  lock_timeout: { values: number },
  query_timeout: { values: number },
  idle_in_transaction_session_timeout: { values: number },
} satisfies Record<string, Parameter>;

/** With these, libpq would connect elsewhere or check more. */
const refusedVariables = [
  "PGHOSTADDR",
  "PGSERVICE",
  "PGREQUIREPEER",
  "PGREQUIRESSL",
  "PGSSLCRLDIR",
];

type Name = keyof typeof supported;
export type Settings = { [Key in Name]?: string };

export interface PostgresUrl {
  /** A name, an address, or the folder of a Unix socket. */
  readonly host: string;
  readonly port: number;
  /** What the URL itself says. No value is empty. */
  readonly stated: Settings;
  /** The same, completed from the environment. */
  readonly settings: Settings;
}

/** @param text - It begins with `postgres://` or `postgresql://`. @throws {UserError} */
export function parseUrl(text: string, environment: NodeJS.ProcessEnv): PostgresUrl {
  const stated: Settings = {};
  for (const [name, value] of pairsOf(text.trim())) {
    if (!isSupported(name)) {
      const what = /^\w{1,40}$/.test(name) ? `the parameter ${name}` : "one of the parameters";
      throw new UserError(`--to: the feed does not support ${what}; remove it.`);
    }
    checkValue(`--to: ${name}`, name, value);
    if (value === "") delete stated[name];
    else stated[name] = value;
  }
  const refused = refusedVariables.find((variable) => environment[variable]);
  if (refused !== undefined)
    throw new UserError(`the feed does not support the variable ${refused}; unset it.`);
  const settings = { ...stated };
  for (const name of Object.keys(supported) as Name[]) {
    const { variable }: Parameter = supported[name];
    const value = variable && environment[variable];
    if (!value || name in stated) continue;
    checkValue(variable, name, value);
    settings[name] = value;
  }
  return {
    host: settings.host ?? "localhost",
    port: Number(settings.port ?? 5432),
    stated,
    settings,
  };
}

const isSupported = (name: string): name is Name => Object.hasOwn(supported, name);

function checkValue(subject: string, name: Name, value: string): void {
  const { values }: Parameter = supported[name];
  if (name === "port" && !(/^0*[1-9]\d*$/.test(value) && Number(value) < 65_536))
    throw new UserError(
      `${subject} must be one number up to 65535; in a password, write / as %2F.`,
    );
  if (values === undefined) return;
  if ("pattern" in values ? values.pattern.test(value) : values.includes(value)) return;
  throw new UserError(
    `${subject} must be ${"pattern" in values ? values.text : values.join(" or ")}.`,
  );
}

/** In order, because a later value replaces an earlier one. Unlike in a web URL, `+` and `#` stand for themselves. */
function* pairsOf(url: string): Generator<[string, string]> {
  // A password may have a "?", unless a parameter seems to follow it.
  const [, login = "", address = "", dbname, query = ""] =
    /^\w+:\/\/(?:([^/?]*|[^/@=]*)@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(url)!;
  if (address.includes(","))
    throw new UserError(
      "--to: the feed does not support several hosts; give one name that leads to the primary.",
    );
  const [, user, password] = /^([^:]*):?(.*)$/s.exec(login)!;
  const [, ipv6, host = ipv6, port] = /^(?:\[([^\]]+)\]|([^:]*))(?::(.*))?$/s.exec(address)!;
  for (const [name, value] of Object.entries({ user, password, host, port, dbname }))
    if (value) yield [name, decode(value)];
  for (const pair of query.split("&").filter(Boolean)) {
    const at = pair.indexOf("=");
    if (at < 0)
      throw new UserError("--to: a parameter has no value; write NAME=VALUE, and & as %26.");
    yield [decode(pair.slice(0, at)), decode(pair.slice(at + 1))];
  }
}

function decode(text: string): string {
  if (text.includes("%00")) throw new UserError("--to: PostgreSQL allows no %00; remove it.");
  try {
    return decodeURIComponent(text);
  } catch {
    throw new UserError("--to: the URL has an invalid percent code; write % as %25.");
  }
}
