/**
 * Finds the password as libpq does, and gives it to node-postgres in the form that the server expects.
 *
 * Invariant: nothing here writes to stderr, because that is the log.
 */
import { Writable } from "node:stream";
import keys from "pg/lib/crypto/utils.js";
import pgpass from "pgpass";
import { saslPrepared } from "./saslprep.ts";

export interface FoundPassword {
  readonly password: string | undefined;
  /** Why the password file was not used. */
  readonly complaint: string | undefined;
}

/** Reads `PGPASSFILE` or ~/.pgpass. @param login - Has `host`, `port`, `database` and `user`. */
export function readPasswordFile(login: object): Promise<FoundPassword> {
  let complaint: string | undefined;
  pgpass.warnTo(
    new Writable({
      write(text: Buffer, _encoding, onDone) {
        complaint = String(text).replace("WARNING: ", "").trim();
        onDone();
      },
    }),
  );
  return new Promise((resolve) => pgpass(login, (password) => resolve({ password, complaint })));
}

/** No password has this character. */
const mark = "\0";

/**
 * node-postgres normalizes every password for SCRAM, also one that PostgreSQL has stored as it was, and has no option
 * against that. So the password passes that step as hex digits. The command bundles the version that was tested.
 */
export function forScram(password: string): string {
  return mark + Buffer.from(saslPrepared(password)).toString("hex");
}

const { deriveKey } = keys;
keys.deriveKey = (text, salt, iterations) =>
  deriveKey(text[0] === mark ? String(Buffer.from(text.slice(1), "hex")) : text, salt, iterations);
