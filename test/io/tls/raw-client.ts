/**
 * A client that sends records which no library would: `node:tls` does the handshake, and the records after it are
 * sealed here with the logged secret (RFC 8446, sections 5.2 and 7).
 */
import { createCipheriv, createHmac } from "node:crypto";
import { once } from "node:events";
import type * as net from "node:net";
import { Duplex } from "node:stream";
import * as tls from "node:tls";
import { alice, host } from "./setup.ts";

const ContentType = { handshake: 22, data: 23 } as const;

function expand(secret: Buffer, label: string, size: number): Buffer {
  const name = Buffer.from(`tls13 ${label}`);
  const info = Buffer.concat([Uint8Array.of(0, size, name.length), name, Uint8Array.of(0, 1)]);
  return createHmac("sha256", secret).update(info).digest().subarray(0, size);
}

export class RawClient {
  private sequence = 0;

  private constructor(private secret: Buffer) {}

  /** What the server sends after the handshake is left to the owner of `tcp`. */
  static async over(tcp: net.Socket): Promise<RawClient> {
    const wire = new Duplex({ read() {}, write: (chunk, _, done) => void tcp.write(chunk, done) });
    const forward = (chunk: Buffer) => wire.push(chunk);
    tcp.on("data", forward);
    const client = tls.connect({ socket: wire, host, ...alice, ciphers: "TLS_AES_128_GCM_SHA256" });
    let secret = "";
    client.on("keylog", (line: Buffer) => {
      secret = /^CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)/.exec(String(line))?.[1] ?? secret;
    });
    await once(client, "secureConnect");
    tcp.off("data", forward);
    return new RawClient(Buffer.from(secret, "hex"));
  }

  data(content: Uint8Array | string, padding = 0): Buffer {
    return this.seal(ContentType.data, Buffer.from(content), padding);
  }

  /** It asks the server to update its keys too. */
  keyUpdate(padding = 0): Buffer {
    const record = this.seal(ContentType.handshake, Uint8Array.of(24, 0, 0, 1, 1), padding);
    this.secret = expand(this.secret, "traffic upd", 32);
    this.sequence = 0;
    return record;
  }

  private seal(type: number, content: Uint8Array, padding: number): Buffer {
    const inner = Buffer.concat([content, Uint8Array.of(type), new Uint8Array(padding)]);
    const size = inner.length + 16;
    const header = Uint8Array.of(ContentType.data, 3, 3, size >> 8, size & 255);
    const nonce = expand(this.secret, "iv", 12);
    nonce.writeInt32BE(nonce.readInt32BE(8) ^ this.sequence, 8);
    this.sequence += 1;
    const cipher = createCipheriv("aes-128-gcm", expand(this.secret, "key", 16), nonce);
    cipher.setAAD(header);
    return Buffer.concat([header, cipher.update(inner), cipher.final(), cipher.getAuthTag()]);
  }
}

/** The first record of a real client. */
export function clientHello(): Promise<Buffer> {
  return new Promise((resolve) => {
    const wire = new Duplex({
      read() {},
      write(chunk: Buffer) {
        resolve(chunk);
        setImmediate(() => client.destroy());
      },
    });
    const client = tls.connect({ socket: wire, host, ...alice }).on("error", () => {});
  });
}
