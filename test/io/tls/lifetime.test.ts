/** Listeners, long-lived connections, and the end of the backend. */
import { createSign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { Duplex } from "node:stream";
import * as tls from "node:tls";
import { describe, expect, test } from "vitest";
import { Errno } from "../../../src/io/io.ts";
import { RecordCursor } from "../../../src/io/tls/records.ts";
import { freePorts } from "../../support/ports.ts";
import { clientHello } from "./raw-client.ts";
import { alice, ending, host, type Server, stacks, withServer } from "./setup.ts";

/** A client, and the sizes of the records that pass in each direction. */
function observed(server: Server) {
  const tcp = server.tcp();
  const sizes = { sent: [] as number[], received: [] as number[] };
  const counter = (into: number[]) => {
    const cursor = new RecordCursor();
    let size = 0;
    return (chunk: Buffer): Buffer => {
      for (let at = 0; at < chunk.length;) {
        const end = cursor.advance(chunk, at, chunk.length);
        size += end - at;
        at = end;
        if (!cursor.betweenRecords) continue;
        into.push(size);
        size = 0;
      }
      return chunk;
    };
  };
  const [sent, received] = [counter(sizes.sent), counter(sizes.received)];
  const socket = new Duplex({
    read() {},
    write: (chunk: Buffer, _, done) => void tcp.write(sent(chunk), done),
  });
  tcp.on("data", (chunk: Buffer) => socket.push(received(chunk)));
  return { tcp, client: tls.connect({ socket, host, ...alice }), sizes };
}

const keyUpdateSize = 27;
const alertSize = 24;

describe.each(stacks)("$name", (stack) => {
  test("one listener serves both ports, and can be closed and opened again", async () => {
    const [port, plainPort] = (await freePorts(2)) as [number, number];
    await withServer(
      stack,
      async (server) => {
        const { drive, sockets } = server;
        expect(sockets.plainPort).toBe(plainPort);
        const tcp = server.tcp(plainPort);
        const plain = await server.accept();
        await server.expectEcho(tcp, plain);
        const address = `${host}:${tcp.localPort}`;
        expect(sockets.peerOf(plain)).toEqual({ channel: "plain", certificate: null, address });
        await server.expectServes();
        const stalled = server.tcp();
        stalled.write(await clientHello());
        await once(stalled, "data");
        const [closed] = await Promise.all([drive.close(server.listener), ending(stalled)]);
        expect(closed).toBe(0);
        await server.expectEcho(tcp, plain);
        expect(await drive.close(sockets.listen(host, port).listener)).toBe(0);
        const again = sockets.listen(host, port);
        await drive.pair(again.listener, port);
        expect(server.failures).toEqual([]);
      },
      { plain: { host, port: plainPort } },
    );
  });

  test("a listen error says whether it concerns the plain address, and leaves no port open", async () => {
    const [port, plainPort] = (await freePorts(2)) as [number, number];
    await withServer(
      stack,
      async ({ drive, sockets, listener, port: taken }) => {
        expect(() => sockets.listen(host, taken)).toThrow(
          expect.not.objectContaining({ plain: true }),
        );
        // A second address does not ask for the plain one again.
        expect(await drive.close(sockets.listen(host, port).listener)).toBe(0);
        expect(await drive.close(listener)).toBe(0);
        const rival = createServer().listen(plainPort, host);
        await once(rival, "listening");
        expect(() => sockets.listen(host, port)).toThrow(
          expect.objectContaining({ code: "EADDRINUSE", plain: true }),
        );
        await once(rival.close(), "close");
        expect(await drive.close(sockets.listen(host, taken).listener)).toBe(0);
        expect(sockets.listen(host, port).port).toBe(port);
      },
      { plain: { host, port: plainPort } },
    );
  });

  test("stop ends handshakes and operations, and reports no failure", () =>
    withServer(stack, async (server) => {
      const { drive } = server;
      server.tls().pause();
      const socket = await server.accept();
      const stalled = server.tcp();
      stalled.write(await clientHello());
      await once(stalled, "data");
      const ends = [stalled, server.tcp()].map(ending);
      const size = 64 * 1024 * 1024;
      const buffer = drive.io.files.allocate(size);
      const results: number[] = [];
      for (const operation of [
        drive.accept(server.listener),
        drive.receive(socket, buffer, 0, 10),
        drive.send(socket, buffer, 0, size),
        drive.connect(server.port),
      ]) {
        void operation.then((result) => results.push(result));
      }
      await drive.stop();
      expect(results).toEqual(Array(4).fill(Errno.canceled));
      expect(drive.io.stats.inFlight).toBe(0);
      await Promise.all(ends);
      expect(server.failures).toEqual([]);
    }));

  if (!stack.native) return;

  test("both ends change their keys before the limit", () =>
    withServer(
      stack,
      async (server) => {
        const { client, sizes } = observed(server);
        const socket = await server.accept();
        const buffer = server.drive.io.files.allocate(4096);
        // Only the client sends much.
        for (let round = 0; round < 40; round += 1) {
          client.write(new Uint8Array(4096));
          expect(await server.drive.receive(socket, buffer, 0, 4096, true)).toBe(4096);
          await server.expectEcho(client, socket);
        }
        for (const records of [sizes.sent, sizes.received]) {
          expect(records.filter((size) => size === keyUpdateSize).length).toBe(3);
        }
        client.destroy();
      },
      {},
      { keyBytesMax: 48 * 1024 },
    ));

  test("closing sends close_notify", () =>
    withServer(stack, async (server) => {
      const { tcp, client, sizes } = observed(server);
      const ended = once(client.resume(), "end");
      await server.drive.close(await server.accept());
      await ended;
      expect(sizes.received.at(-1)).toBe(alertSize);
      client.destroy();
      tcp.destroy();
    }));

  test("a failure leaves nothing in the error queue that Node.js reads", () =>
    withServer(stack, async (server) => {
      const tcp = server.tcp();
      const hello = Buffer.from(await clientHello());
      tcp.write(hello.fill(255, 43, 50));
      await server.reasons(1);
      // Node.js reports the oldest error in the queue.
      expect(() => createSign("sha256").sign("no key")).toThrow(/DECODER routines/);
    }));
});
