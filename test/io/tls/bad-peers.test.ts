/** Peers that stall, flood or break the rules of TLS harm only their own connection. */
import { once } from "node:events";
import type * as net from "node:net";
import { Duplex } from "node:stream";
import * as tls from "node:tls";
import { describe, expect, test } from "vitest";
import { Errno } from "../../../src/io/io.ts";
import { begin, endLater } from "../../../src/io/tls/completions.ts";
import type { TlsEngine } from "../../../src/io/tls/engine.ts";
import { answersQueuedMax, emptyRecordPrice, emptyRecordsMax } from "../../../src/io/tls/limits.ts";
import { Reason } from "../../../src/io/tls/reasons.ts";
import { fillPattern, matches, pattern } from "../drive.ts";
import { clientHello, RawClient } from "./raw-client.ts";
import { alice, ending, host, type Server, stacks, withServer } from "./setup.ts";

const KiB = 1024;
const hello = await clientHello();

const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index));

/** A client that stops after the server's answer. */
async function stalled(server: Server): Promise<net.Socket> {
  const tcp = server.tcp();
  tcp.write(hello);
  await once(tcp, "data");
  return tcp;
}

async function rawPair(server: Server) {
  const tcp = server.tcp();
  const [raw, socket] = await Promise.all([RawClient.over(tcp), server.accept()]);
  return { tcp, raw, socket, buffer: server.drive.io.files.allocate(1024 * KiB) };
}

/** Reports each session that the engine opens and frees. */
function watched(engine: TlsEngine, onOpen: () => void, onFree: () => void): TlsEngine {
  return {
    name: engine.name,
    context(credentials, few) {
      const context = engine.context(credentials, few);
      return {
        verifiesClients: context.verifiesClients,
        open(serverName, onWake) {
          const session = context.open(serverName, onWake);
          const free = session.free.bind(session);
          session.free = () => {
            session.free = free;
            onFree();
            free();
          };
          onOpen();
          return session;
        },
      };
    },
  };
}

describe.each(stacks)("$name", (stack) => {
  test.each([
    ["a message of the plain protocol", pattern(256, 1)],
    ["one whose checksum begins like TLS", Buffer.from([22, 3, 1, 0, 200, 7])],
    ["one byte of HTTP", Buffer.from("G")],
    ["a record that is too long", Buffer.from([22, 3, 1, 255, 255])],
  ])("%s gets an alert at once", (_, bytes) =>
    withServer(stack, async (server) => {
      const tcp = server.tcp();
      tcp.write(bytes);
      expect((await ending(tcp)).bytes.toString("hex")).toBe("15030300020246");
      expect(await server.reasons(1)).toEqual(["it does not use TLS"]);
      await server.expectServes();
    }),
  );

  test("a handshake that ends early is reported, but a health check is not", () =>
    withServer(stack, async (server) => {
      await ending(server.tcp().end());
      await ending(server.tcp().end(hello.subarray(0, 20)));
      await ending((await stalled(server)).end());
      expect(await server.reasons(2)).toEqual([Reason.closed, Reason.closed]);
    }));

  test("silent, slow and stalled handshakes have a deadline, and an open socket has none", () =>
    withServer(
      stack,
      async (server) => {
        const client = server.tls();
        const socket = await server.accept();
        const slow = server.tcp();
        let at = 0;
        const drip = setInterval(() => slow.write(hello.subarray(at, ++at)), 20);
        await Promise.all([server.tcp(), slow, await stalled(server)].map(ending));
        clearInterval(drip);
        expect(await server.reasons(3)).toEqual(times(3, () => Reason.slow));
        await server.expectEcho(client, socket);
      },
      {},
      { handshakeMs: 1000 },
    ));

  test("a handshake may arrive byte by byte", () =>
    withServer(stack, async (server) => {
      const tcp = server.tcp();
      const socket = new Duplex({
        read() {},
        async write(chunk: Buffer, _, done) {
          for (const byte of chunk) {
            tcp.write(Uint8Array.of(byte));
            await new Promise(setImmediate);
          }
          done();
        },
      });
      tcp.on("data", (chunk) => socket.push(chunk));
      const client = tls.connect({ socket, host, ...alice });
      await server.expectEcho(client, await server.accept());
      client.destroy();
    }));

  test("a handshake has a size limit", () =>
    withServer(stack, async (server) => {
      const announcing = server.tcp();
      announcing.write(Uint8Array.of(22, 3, 1, 0, 4, 1, 1, 0, 0));
      await ending(announcing);
      const cert = alice.cert.repeat(200);
      await ending(server.tls({ ...alice, cert }));
      expect(await server.reasons(2)).toEqual([Reason.large, Reason.large]);
      await server.expectServes();
    }));

  test("a refused peer that stays is closed", () =>
    withServer(stack, async (server) => {
      const tcp = await stalled(server);
      tcp.write(Buffer.concat([Uint8Array.of(23, 3, 3, 0, 40), pattern(40, 2)]));
      await ending(tcp);
      expect(await server.reasons(1)).toEqual(["data was changed on the way"]);
    }));

  test("the oldest handshakes give way, and silent ones never displace a started one", async () => {
    let sessions = 0;
    const engine = watched(
      stack.engine,
      () => expect(++sessions).toBeLessThanOrEqual(5),
      () => --sessions,
    );
    await withServer(
      stack,
      async (server) => {
        const started: net.Socket[] = [];
        for (let count = 0; count < 10; count += 1) started.push(await stalled(server));
        await Promise.all(started.slice(0, 6).map((tcp) => tcp.closed || ending(tcp)));
        for (let count = 0; count < 28; count += 1) server.tcp();
        expect(await server.reasons(26)).toEqual(times(26, () => Reason.crowded));
        expect(started.map(({ closed }) => closed)).toEqual(times(10, (index) => index < 6));
        await server.expectServes();
        expect(sessions).toBe(4);
      },
      {},
      { engine, waitingMax: 8, startedMax: 4 },
    );
    expect(sessions).toBe(0);
  });

  test("without descriptors, handshakes give way before the owner is told", () =>
    withServer(stack, async (server) => {
      const { drive, inner } = server;
      const noDescriptor = -24;
      for (let count = 0; count < 19; count += 1) server.tcp();
      while (drive.io.stats.accepts < 19) await drive.timeout(2);
      const accept = inner.accept;
      inner.accept = (completion) => {
        begin(completion);
        endLater(drive.io.timers, completion, noDescriptor);
      };
      const told = drive.accept(server.listener);
      server.tcp();
      expect(await told).toBe(noDescriptor);
      expect(await server.reasons(5)).toEqual(times(5, () => Reason.crowded));
      inner.accept = accept;
      server.tls();
      expect(await drive.accept(server.listener)).toBeGreaterThanOrEqual(0);
    }));

  test("a loop turn answers one ClientHello, however many wait", async () => {
    const turns: number[] = [];
    let turnNow = (): number => 0;
    const engine = watched(
      stack.engine,
      () => turns.push(turnNow()),
      () => {},
    );
    await withServer(
      stack,
      async (server) => {
        turnNow = () => server.drive.turns;
        const all = times(30, () => server.tcp());
        while (server.drive.io.stats.accepts < all.length) await server.drive.timeout(2);
        for (const tcp of all) tcp.write(hello);
        await Promise.all(all.map((tcp) => once(tcp, "data")));
      },
      {},
      { engine },
    );
    expect(new Set(turns).size).toBe(30);
  });

  test.each([
    ["key updates", (raw: RawClient) => raw.keyUpdate()],
    ["padded key updates", (raw: RawClient) => raw.keyUpdate(300)],
    [
      "key updates between data",
      (raw: RawClient) => Buffer.concat([raw.data("x"), raw.keyUpdate()]),
    ],
    [
      "empty records between data",
      (raw: RawClient) => Buffer.concat([raw.data("x"), raw.data("")]),
    ],
  ])("a flood of %s ends its connection", (_, make) =>
    withServer(stack, async (server) => {
      const { tcp, raw, socket, buffer } = await rawPair(server);
      tcp.write(Buffer.concat(times(emptyRecordsMax + 2, () => make(raw))));
      expect(await server.drive.receive(socket, buffer, 0, 1000, true)).toBe(Errno.protocol);
      expect(await server.drive.send(socket, buffer, 0, 10)).toBe(Errno.protocol);
      expect(await server.reasons(1)).toEqual([Reason.flood]);
      expect(await server.drive.close(socket)).toBe(0);
      await server.expectServes();
    }),
  );

  test("data pays for key updates, and may come in tiny or padded records", () =>
    withServer(stack, async (server) => {
      const { tcp, raw, socket, buffer } = await rawPair(server);
      const rounds = 2 * emptyRecordsMax;
      const bytes = pattern(rounds * emptyRecordPrice + 300, 3);
      const records = times(rounds, (round) => [
        raw.data(bytes.subarray(round * emptyRecordPrice).subarray(0, emptyRecordPrice), round),
        raw.keyUpdate(),
      ]).flat();
      for (const byte of bytes.subarray(-300)) records.push(raw.data(Uint8Array.of(byte)));
      tcp.write(Buffer.concat(records));
      expect(await server.drive.receive(socket, buffer, 0, bytes.length, true)).toBe(bytes.length);
      expect(matches(buffer.bytes, 0, bytes)).toBe(true);
    }));

  test("answers to key updates do not pile up for a peer that does not read", () =>
    withServer(stack, async (server) => {
      const { drive } = server;
      const { tcp, raw, socket } = await rawPair(server);
      tcp.pause();
      const size = 64 * KiB * KiB;
      const buffer = drive.io.files.allocate(size);
      void drive.send(socket, buffer, 0, size);
      for (let before = -1; before !== drive.io.stats.sendBytes; await drive.timeout(50)) {
        before = drive.io.stats.sendBytes;
      }
      const rounds = 2 * answersQueuedMax;
      const data = new Uint8Array(emptyRecordPrice);
      tcp.write(Buffer.concat(times(rounds, () => [raw.data(data), raw.keyUpdate()]).flat()));
      const received = await drive.receive(socket, buffer, 0, rounds * data.length, true);
      expect(received).toBe(Errno.protocol);
      expect(await server.reasons(1)).toEqual([Reason.flood]);
    }));

  test("a changed or repeated record ends the connection after the data before it", async () => {
    for (const repeat of [false, true]) {
      await withServer(stack, async (server) => {
        const { tcp, raw, socket, buffer } = await rawPair(server);
        const [good, bad] = [raw.data("pay 1"), raw.data("pay 2")];
        bad[9] = bad[9]! ^ 1;
        tcp.write(Buffer.concat([good, repeat ? good : bad, raw.data("pay 3")]));
        expect(await server.drive.receive(socket, buffer, 0, 100)).toBe(5);
        expect(await server.drive.receive(socket, buffer, 0, 100)).toBe(Errno.protocol);
        expect(await server.drive.receive(socket, buffer, 0, 100)).toBe(Errno.protocol);
        expect(await server.reasons(1)).toEqual(["data was changed on the way"]);
      });
    }
  });

  test("peers that hold every large buffer do not stop another's large messages", () =>
    withServer(stack, async (server) => {
      const { drive } = server;
      const size = 512 * KiB;
      const [source, target] = times(2, () => drive.io.files.allocate(size));
      const secureContext = tls.createSecureContext(alice);
      for (let count = 0; count < 33; count += 1) {
        server.tls({ secureContext });
        void drive.receive(await server.accept(), target!, 0, size, true);
      }
      const client = server.tls({ secureContext });
      const socket = await server.accept();
      client.pipe(client);
      fillPattern(source!.bytes, 4);
      const sent = drive.send(socket, source!, 0, size);
      expect(await drive.receive(socket, target!, 0, size, true)).toBe(size);
      expect(await sent).toBe(size);
      expect(matches(target!.bytes, 0, source!.bytes)).toBe(true);
    }));

  test("a peer that does not read holds back only its own send", () =>
    withServer(stack, async (server) => {
      const { drive } = server;
      server.tls().pause();
      const socket = await server.accept();
      const size = 64 * KiB * KiB;
      const sent = drive.send(socket, drive.io.files.allocate(size), 0, size);
      await server.expectServes();
      expect(await drive.close(socket)).toBe(0);
      expect(await sent).toBe(Errno.canceled);
    }));
});
