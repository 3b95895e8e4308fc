/** `pacioli benchmark` over TLS, against `node:tls` in front of the reference server. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import * as net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as tls from "node:tls";
import { afterAll, afterEach, expect, test } from "vitest";
import { run } from "../../src/cli/run.ts";
import { headerSize } from "../../src/core/limits.ts";
import { Alert, alertRecord } from "../../src/io/tls/records.ts";
import { allocatePages } from "../../src/native/system/memory.ts";
import {
  AccessCommand,
  helloHeader,
  helloTakesRejections,
  RejectionCode,
  writeRejection,
} from "../../src/wire/access-messages.ts";
import { frame } from "../../src/wire/header.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { startReferenceServer } from "./reference-server.ts";

const authority = await makeAuthority();
const identity = await authority.issue({ name: "ledger", dns: ["ledger.example"] });
const folder = mkdtempSync(join(tmpdir(), "pacioli-benchmark-"));
const { ca, cert, key } = writeCredentials(folder, "client", {
  ca: authority.ca,
  ...(await authority.issue({ name: "client" })),
});
const certified = [`--tls-ca=${ca}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
const named = [...certified, "--tls-server-name=ledger.example"];

const servers: { close(): unknown }[] = [];
afterEach(() => Promise.all(servers.splice(0).map((server) => server.close())));
afterAll(() => rmSync(folder, { recursive: true }));

async function listen(server: net.Server): Promise<string> {
  servers.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `--addresses=${(server.address() as net.AddressInfo).port}`;
}

/** A server that reads each connection's first message. */
function secureServer(onHello: (hello: Buffer, socket: net.Socket) => void): Promise<string> {
  const options = { ...identity, ca: authority.ca, requestCert: true };
  return listen(
    tls.createServer(options, (socket) => {
      socket.on("error", () => {});
      socket.once("data", (bytes: Buffer) => {
        const size = bytes.readUInt32LE(frame.at.size);
        socket.pause().unshift(bytes.subarray(size));
        onHello(bytes.subarray(0, size), socket);
      });
    }),
  );
}

async function benchmark(...args: string[]): Promise<{ code: number; text: string }> {
  let text = "";
  const add = (some: string): void => {
    text += some;
  };
  const words = ["benchmark", "--accounts=10", "--transfers=600", ...args];
  return { code: await run(words, { out: add, error: add, interactive: false }), text };
}

test("every connection begins with hello and the token, which the report does not show", async () => {
  const reference = await startReferenceServer();
  servers.push(reference);
  const hellos: Buffer[] = [];
  const address = await secureServer((hello, socket) => {
    hellos.push(hello);
    const plain = net.connect(reference.port, "127.0.0.1").on("error", () => {});
    socket.pipe(plain).pipe(socket);
  });
  const { code, text } = await benchmark(
    address,
    ...named,
    "--token=s3cret",
    "--clients=2",
    "--batch=300",
    "--json",
  );
  expect(text).not.toContain("s3cret");
  expect([code, JSON.parse(text).transfers]).toEqual([0, 600]);
  const read = (hello: Buffer) => [
    hello[frame.at.command],
    hello.readUInt32LE(helloHeader.at.flags),
    String(hello.subarray(headerSize)),
  ];
  const expected = [AccessCommand.hello, helloTakesRejections, "s3cret"];
  // The first connection asks for the number of sessions.
  expect(hellos.map(read)).toEqual([expected, expected, expected]);
});

test("a rejection ends it with the server's text, without control characters", async () => {
  const message = allocatePages(4096);
  writeRejection(message, new Uint32Array(4), {
    code: RejectionCode.connection,
    text: `the token\x1b[2J is unknown${" ".repeat(900)}`,
    requestChecksum: new Uint32Array(4),
    subBatches: new Uint8Array(0),
  });
  const address = await secureServer((_, socket) => {
    socket.resume().write(message.bytes.subarray(0, message.words[frame.word.size]));
  });
  const { code, text } = await benchmark(address, ...named, "--clients=2", "--batch=1");
  expect(text).toMatch(/^pacioli: \S+ refused this client: the token \[2J is unknown\.\n$/);
  expect(code).toBe(1);
});

test.each([
  [certified, "has a certificate for the wrong name"],
  [[`--tls-ca=${ca}`, "--tls-server-name=ledger.example"], "requires a client certificate"],
])("a TLS failure names its cause: %#", async (args, reason) => {
  const { code, text } = await benchmark(await secureServer(() => {}), ...args);
  expect(text).toContain(reason);
  expect(code).toBe(1);
});

test("without TLS it says that the server wants TLS", async () => {
  const server = net.createServer((socket) => {
    socket.on("error", () => {});
    socket.resume().end(alertRecord(Alert.protocolVersion));
  });
  expect((await benchmark(await listen(server))).text).toContain("requires TLS; add --tls-ca");
});

test("a temporary server takes no TLS options", async () => {
  expect((await benchmark(...certified)).text).toContain("--tls-ca requires --addresses");
});
