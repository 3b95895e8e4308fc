// @module-tag quick
import { expect, test } from "vitest";
import { has } from "../../../test/support/systems.ts";
import { limitIn, processLimit } from "./process-limits.ts";

const table = `Limit                     Soft Limit           Hard Limit           Units     
Max address space         unlimited            unlimited            bytes     
Max open files            1024                 4096                 files     
`;

test("limits are read from the system's table", () => {
  expect(limitIn(table, "open files")).toBe(1024);
  expect(limitIn(table, "address space")).toBeNull();
  expect(limitIn("", "open files")).toBeNull();
  const files = processLimit("open files");
  if (has.proc) expect(files).toBeGreaterThan(0);
  else expect(files).toBeNull();
});
