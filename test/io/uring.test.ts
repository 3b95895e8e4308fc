/** The suite over io_uring. fallback.test.ts covers machines that have none. */
import { expect, test } from "vitest";
import { openIo } from "../../src/io/open-io.ts";
import { has, needs } from "../support/systems.ts";
import { conformance } from "./conformance.ts";

test("io_uring is available, as it should be on Linux", needs("ring"), () => {
  const { io, note } = openIo({ backend: "uring", drive: "guest" });
  expect(note).toBe("I/O backend: io_uring.");
  io.stop(() => {});
});

if (has.ring) {
  conformance("uring, owned", () => openIo({ backend: "uring", drive: "owned" }).io);
  conformance("uring, guest", () => openIo({ backend: "uring", drive: "guest" }).io);
} else {
  test("openIo says that io_uring is missing", () => {
    expect(() => openIo({ backend: "uring", drive: "owned" })).toThrow("io_uring");
    expect(openIo({ backend: "auto", drive: "owned" }).io.name).toBe("portable");
  });
}
