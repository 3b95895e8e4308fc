/**
 * The TLS and token options of every command that connects to a cluster. Any `--tls-…` option turns TLS on. A token
 * never travels without TLS, and no message repeats it.
 */
import { isIP } from "node:net";
import { tlsClientOf } from "../client/tls-socket.ts";
import { tokenFault, tokenSizeMax } from "../wire/access-messages.ts";
import { isHostName, withoutFinalDot } from "../wire/addresses.ts";
import { type Credentials, peerServerName } from "../wire/credentials.ts";
import { CommandError } from "./command-error.ts";
import { readCredentials, readSmallText } from "./credential-files.ts";
import { type OptionValues, text } from "./options.ts";
import { userPath } from "./paths.ts";

const tokenVariable = "PACIOLI_TOKEN";

/** Room for the longest token in UTF-16, with blank lines around it. Bytes. */
const tokenFileSizeMax = 4 * tokenSizeMax;

export const clientTlsOptions = {
  "tls-ca": text({
    help: "Connect with TLS, and trust servers whose certificates this CA signed",
    valueName: "FILE",
  }),
  "tls-cert": text({ help: "This client's certificate, in PEM", valueName: "FILE" }),
  "tls-key": text({ help: "The private key of that certificate", valueName: "FILE" }),
  "tls-server-name": text({
    help: "The name that the servers' certificates must have",
    valueName: "NAME",
    defaultText: "the host of each address",
  }),
  token: text({
    help:
      "Identify with this token; needs TLS. The process list shows it briefly, " +
      `so prefer --token-file or the environment variable ${tokenVariable}`,
    valueName: "TOKEN",
  }),
  "token-file": text({ help: "Read the token from this file", valueName: "FILE" }),
} as const;

export type ClientTlsValues = OptionValues<typeof clientTlsOptions>;

export interface ClientSecurity {
  /** PEM texts that passed `credentialsFault`. Without `ca`, Node's default authorities apply. */
  readonly tls: Credentials & { readonly servername?: string | undefined };
  /** It passed `tokenFault`. */
  readonly token: string | undefined;
}

/**
 * Reads and checks the files. Call it again to reload them.
 *
 * @returns Null for plain connections.
 * @throws {CommandError}
 */
export function readClientSecurity(
  values: ClientTlsValues,
  environment: NodeJS.ProcessEnv = process.env,
): ClientSecurity | null {
  const [ca, cert, key] = [values["tls-ca"], values["tls-cert"], values["tls-key"]].map((path) =>
    path === undefined ? undefined : userPath(path),
  );
  const servername = values["tls-server-name"];
  const token = readToken(values, environment);
  if ([ca, cert, key, servername].every((value) => value === undefined)) {
    if (token === undefined) return null;
    throw new CommandError(`${token.source}: a token is sent only over TLS; add --tls-ca=FILE.`);
  }
  if (withoutFinalDot(servername ?? "").toLowerCase() === peerServerName) {
    throw new CommandError(
      `--tls-server-name: '${servername}' is reserved for replicas; give a name from the server's certificate.`,
    );
  }
  if (servername !== undefined && !isHostName(servername) && isIP(servername) === 0) {
    throw new CommandError(
      `--tls-server-name: '${servername}' is not a host name; give a name from the server's certificate, without a port.`,
    );
  }
  const tls = { ...readCredentials("--tls", { ca, cert, key }), servername };
  try {
    // OpenSSL has rules of its own, such as a minimum key size.
    tlsClientOf(tls);
  } catch (error) {
    throw new CommandError(
      `OpenSSL cannot use these certificates (${(error as Error).message}); issue new ones.`,
    );
  }
  return { tls, token: token?.text };
}

interface Token {
  readonly text: string;
  /** For messages. */
  readonly source: string;
}

function readToken(values: ClientTlsValues, environment: NodeJS.ProcessEnv): Token | undefined {
  const token = findToken(values, environment);
  const fault = token === undefined ? null : tokenFault(token.text);
  if (fault === null) return token;
  throw new CommandError(
    `${token!.source} holds no valid token: ${fault}; make one with 'pacioli token FILE'.`,
  );
}

/** An option overrides the environment. */
function findToken(values: ClientTlsValues, environment: NodeJS.ProcessEnv): Token | undefined {
  const { token, "token-file": file } = values;
  if (token !== undefined && file !== undefined) {
    throw new CommandError("give --token or --token-file, not both.");
  }
  if (token !== undefined) return { text: token, source: "--token" };
  if (file !== undefined) {
    const path = userPath(file);
    const text = readSmallText("--token-file", path, tokenFileSizeMax).trim();
    return { text, source: `--token-file: '${path}'` };
  }
  const text = environment[tokenVariable]?.trim() ?? "";
  return text === "" ? undefined : { text, source: tokenVariable };
}
