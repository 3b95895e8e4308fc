/** Reads the small text files of TLS and access control, and names the one at fault. */
import { closeSync, constants, fstatSync, openSync, readSync } from "node:fs";
import { EncodingError, textDecoder } from "../formats/decode-text.ts";
import { CertificateDates } from "../wire/certificate-dates.ts";
import { type Credentials, credentialsFault, pemSizeMax } from "../wire/credentials.ts";
import { CommandError } from "./command-error.ts";

/** Absolute paths of the parts of `Credentials`. */
export type CredentialPaths = Credentials;

/**
 * @param option - With its dashes, for messages.
 * @throws {CommandError}
 */
export function readSmallText(option: string, path: string, sizeMax: number): string {
  const subject = `${option}: '${path}'`;
  let bytes: Buffer | null;
  try {
    bytes = readRegularFile(path, sizeMax + 1);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new CommandError(`${subject} cannot be read (${code}); check its path and permissions.`);
  }
  if (bytes === null) throw new CommandError(`${subject} is not a regular file; give a text file.`);
  if (bytes.length > sizeMax) {
    throw new CommandError(`${subject} is larger than ${sizeMax} bytes; check the path.`);
  }
  try {
    return textDecoder(subject, bytes, null)(bytes, true).replace(/\r\n?/g, "\n");
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
    throw new CommandError(
      `${subject} is not text in UTF-8; save it as UTF-8, or convert it to PEM if it is a binary certificate or key.`,
    );
  }
}

/** Null for a folder, device or pipe. A pipe could block a server that reloads, and cannot be read twice. */
function readRegularFile(path: string, sizeMax: number): Buffer | null {
  const fd = openSync(path, constants.O_RDONLY | (constants.O_NONBLOCK ?? 0));
  try {
    if (!fstatSync(fd).isFile()) return null;
    const bytes = Buffer.allocUnsafeSlow(sizeMax);
    let size = 0;
    for (let count = -1; count !== 0 && size < sizeMax; size += count) {
      count = readSync(fd, bytes, size, sizeMax - size, null);
    }
    return bytes.subarray(0, size);
  } finally {
    closeSync(fd);
  }
}

/**
 * @param prefix - Of the options that gave the paths: "--tls" or "--peer-tls".
 * @throws {CommandError} unless the credentials can work now.
 */
export function readCredentials(prefix: string, paths: CredentialPaths): Credentials {
  const read = (part: keyof Credentials): string | undefined => {
    const path = paths[part];
    return path === undefined ? undefined : readSmallText(`${prefix}-${part}`, path, pemSizeMax);
  };
  const credentials = { ca: read("ca"), cert: read("cert"), key: read("key") };
  const nowMs = Date.now();
  const fault =
    credentialsFault(credentials, nowMs) ??
    new CertificateDates(prefix.slice(2), credentials).faultAt(nowMs);
  if (fault === null) return credentials;
  const path = paths[fault.part];
  const subject = `${prefix}-${fault.part}${path === undefined ? "" : `: '${path}'`}`;
  throw new CommandError(`TLS option ${subject} ${fault.text}.`);
}
