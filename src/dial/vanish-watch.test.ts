// @module-tag quick
import { Socket } from "node:net";
import { expect, test, vi } from "vitest";
import { VanishWatch } from "./vanish-watch.ts";

const silentLooksMax = 11;

type ByLook = (look: number) => number;

test.each<[string, ByLook, ByLook, boolean]>([
  ["that answers no try is closed", (look) => 1 + (look >> 2), (look) => look, true],
  ["that answers but does not read stays", () => 0, () => 100, false],
  ["that has missed one probe stays", () => 1, () => 100, false],
  ["whose outages end in time stays", (look) => 1 + (look % silentLooksMax), () => 100, false],
  ["that makes progress despite losses stays", (look) => look, (look) => 100 - look, false],
])("a reader %s", (_, tries, bytes, isClosed) => {
  const [watch, socket] = [new VanishWatch(silentLooksMax), new Socket()];
  for (let look = 0; look < 3 * silentLooksMax; look += 1)
    watch.judge(socket, { tries: tries(look), unacknowledgedBytes: bytes(look) });
  expect(socket.destroyed).toBe(isClosed);
});

test("only acknowledged bytes restart the idle timer", () => {
  const [watch, socket] = [new VanishWatch(silentLooksMax), new Socket().setTimeout(600_000)];
  const restart = vi.spyOn(socket, "setTimeout");
  for (const unacknowledgedBytes of [50, 50, 60, 59, 59])
    watch.judge(socket, { tries: 0, unacknowledgedBytes });
  expect(restart.mock.calls).toEqual([[600_000]]);
  socket.destroy();
});
