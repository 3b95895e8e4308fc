import { afterEach, expect, test, vi } from "vitest";
import { loadAddon } from "../../native/addon.ts";
import { systemTime } from "../../native/system/clocks.ts";
import { ReplicaMeter } from "../metrics/replica-meter.ts";
import { rounds } from "./audience.ts";
import { Stage } from "./stage.ts";

afterEach(() => vi.restoreAllMocks());

test("the whole load is answered without a ring, socket, file, thread, timer or the server's meter", () => {
  const addon = loadAddon()! as unknown as Record<string, () => unknown>;
  const outward = Object.getOwnPropertyNames(addon).filter((name) =>
    /^(ring|socket|file|work|touch)/.test(name),
  );
  expect(outward).toContain("fileLock");
  const spies = outward.map((name) => vi.spyOn(addon, name));
  const [reserve, discard] = [vi.spyOn(addon, "reserve"), vi.spyOn(addon, "discard")];
  const allocate = vi.spyOn(addon, "allocate");
  const resources = process.getActiveResourcesInfo();
  const meter = new ReplicaMeter(systemTime());

  const stage = new Stage({ grouping: true, meter }, true);
  while (stage.step());

  expect(stage.answered).toBeGreaterThan(rounds);
  expect(outward.filter((_, at) => spies[at]!.mock.calls.length > 0)).toEqual([]);
  expect(process.getActiveResourcesInfo()).toEqual(resources);
  expect(meter.operations.filter(({ requests }) => requests > 0)).toEqual([]);

  discard.mockClear();
  stage.close();
  const lent = reserve.mock.results.map(({ value }) => [value.id, 0, value.memory.byteLength]);
  expect(lent).not.toEqual([]);
  expect(discard.mock.calls).toEqual(lent);
  expect(allocate).not.toHaveBeenCalled();
});

test("it plays at the level of a cluster that is held back, and without groups", () => {
  const stage = new Stage({ grouping: false, levels: { max: 8 } }, false);
  while (stage.answered < 100) expect(stage.step()).toBe(true);
  stage.close();
});
