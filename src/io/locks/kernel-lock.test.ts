// @module-tag quick
import { expect, test, vi } from "vitest";
import { addonError } from "../../../test/support/error-numbers.ts";
import { lockByKernel } from "./kernel-lock.ts";

const fileLock = vi.hoisted(() => vi.fn());
vi.mock("../../native/addon.ts", () => ({ loadAddon: () => ({ fileLock }) }));
vi.mock("./id-lock.ts", () => ({ lockById: () => "ENOSYS" }));

test.each(["ENOLCK", "ENOTSUP", "ENOSYS"] as const)("%s means that there are no locks", (name) => {
  fileLock.mockReturnValue(addonError(name));
  expect(lockByKernel("", 0, () => 0)).toEqual({
    locksFile: false,
    release: expect.any(Function),
  });
});
