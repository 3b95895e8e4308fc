// @module-tag quick
/** A server that ends a connection at once may do so before or after the client's first message: people are told the same. */
import { EventEmitter } from "node:events";
import { expect, test, vi } from "vitest";
import { Connection } from "../../src/client/connection.ts";
import type { LinkOwner } from "../../src/client/link.ts";

const sockets = vi.hoisted(() => [] as EventEmitter[]);
vi.mock("node:net", async (original) => ({
  ...(await original<typeof import("node:net")>()),
  connect: () => sockets.shift(),
}));

/** The error that users see when a server treats the connection like this. */
function troubleAfter(course: (socket: EventEmitter) => void): string {
  const socket = Object.assign(new EventEmitter(), {
    unref: () => {},
    setTimeout: () => {},
    destroy: () => socket.emit("close"),
  });
  sockets.push(socket);
  const owner: LinkOwner = { opened: () => {}, arrived: () => {}, lost: () => {} };
  const address = { host: "127.0.0.1", port: 3001 };
  const connection = new Connection(0, address, new Uint32Array(4), owner);
  connection.connect();
  socket.emit("connect");
  course(socket);
  const { trouble } = connection;
  connection.close();
  return trouble;
}

test.each(["ECONNRESET", "EPIPE"])("%s", (code) => {
  const trouble = troubleAfter((socket) => {
    socket.emit("error", Object.assign(new Error(`write ${code}`), { code }));
    socket.emit("close");
  });
  expect(trouble).toBe(
    "127.0.0.1:3001 closed the connection without replying; perhaps all its connections are taken, or it serves another cluster",
  );
});

test.each([
  ["short", ""],
  ["long", "<h1>Your browser sent a request that this server could not understand.</h1>".repeat(9)],
])("a web server with a %s answer", (_, body) => {
  const answer = `HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n${body}`;
  const trouble = troubleAfter((socket) => {
    socket.emit("data", Buffer.from(answer));
    if (body === "") socket.emit("close");
  });
  expect(trouble).toBe("127.0.0.1:3001 answered, but is not a Pacioli server");
});
