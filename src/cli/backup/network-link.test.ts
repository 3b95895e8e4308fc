// @module-tag quick
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { until } from "../../../test/client/harness.ts";
import { Topic } from "../../wire/backup-message.ts";
import { NetworkLink } from "./network-link.ts";

async function connected() {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const server = createServer({ noDelay: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const link = new NetworkLink({ host: "127.0.0.1", port }, new Uint32Array(4), null);
  onTestFinished(() => {
    link.close();
    server.close();
    vi.useRealTimers();
  });
  const [socket] = (await once(server, "connection")) as [Socket];
  socket.on("error", () => {}).resume();
  const connection = link["connection"];
  await until(() => connection.open);
  return { link, connection, socket };
}

test("a replica that answers only for its status keeps its connection", async () => {
  const { link, connection, socket } = await connected();
  for (let round = 0; round < 8; round += 1) {
    const answer = link.ask({ topic: Topic.state });
    await once(socket, "data");
    vi.advanceTimersByTime(2000);
    const [status] = await once(socket, "data");
    socket.write(status);
    expect(await answer).toBeNull();
    expect(connection.open).toBe(true);
  }
});

test("a link is kept while an answer trickles in, and given up ten seconds after its last byte", async () => {
  const { link, connection, socket } = await connected();
  const answer = link.ask({ topic: Topic.state });
  for (let bytes = 1; bytes <= 4; bytes += 1) {
    socket.write("x");
    await until(() => connection.receivedBytes === bytes);
    vi.advanceTimersByTime(9000);
    expect(connection.open).toBe(true);
  }
  vi.advanceTimersByTime(2000);
  expect(connection.open).toBe(false);
  expect(await answer).toBeNull();
});
