// @module-tag quick
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, test } from "vitest";
import { freePorts, freePortsInARow } from "./ports.ts";

test("a server can listen on a port, and no other run of the tests reserves it", async () => {
  const ports = [...(await freePorts(3)), await freePortsInARow(2)];
  ports.push(ports.at(-1)! + 1);
  expect(new Set(ports).size).toBe(5);
  for (const port of ports) {
    const server = createServer().listen(port, "127.0.0.1");
    await once(server, "listening");
    server.close();
    const other = createSocket("udp4").bind(port, "127.0.0.1");
    await expect(once(other, "listening")).rejects.toMatchObject({ code: "EADDRINUSE" });
    other.close();
  }
});
