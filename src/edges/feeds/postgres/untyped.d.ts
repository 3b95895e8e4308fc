/** The parts that we use of two modules without types. */

declare module "pgpass" {
  import type { Writable } from "node:stream";

  function pgpass(login: object, onDone: (password: string | undefined) => void): void;
  namespace pgpass {
    function warnTo(stream: Writable): void;
  }
  export default pgpass;
}

declare module "pg/lib/crypto/utils.js" {
  const utils: {
    deriveKey(password: string, salt: Uint8Array, iterations: number): Promise<ArrayBuffer>;
  };
  export default utils;
}
