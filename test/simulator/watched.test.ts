// @module-tag quick
import { expect, test } from "vitest";
import { watched } from "./watched.ts";

test("a watched method keeps its object, its arguments, its result and the arguments of its callback", () => {
  const seen: unknown[] = [];
  const disk = {
    name: "disk",
    write(at: number, durable: boolean, onDone: (result: number, text: string) => void): number {
      seen.push([this.name, at, durable]);
      onDone(0, "written");
      return 7;
    },
  };
  disk.write = watched(disk.write, {
    before: (at) => seen.push(`before ${at}`),
    done: (at) => (result) => seen.push(`done ${at}: ${result}`),
    after: (result, at) => seen.push(`after ${at}: ${result}`),
  });
  expect(disk.write(4, true, (...values) => seen.push(values))).toBe(7);
  expect(seen).toEqual(["before 4", ["disk", 4, true], "done 4: 0", [0, "written"], "after 4: 7"]);
});
