// @module-tag quick
import { expect, test, vi } from "vitest";
import { Progress } from "./progress.ts";

/** Two steps that report once a second: one of 20 s, and one of 100 s. */
function printed(interactive: boolean): string[] {
  const texts: string[] = [];
  const { step } = new Progress({ interactive, out() {}, error: (text) => texts.push(text) });
  const now = vi.spyOn(performance, "now");
  for (let second = 0; second < 120; second += 1) {
    now.mockReturnValue(1000 * second);
    if (second < 20) step("checking", second, 20);
    else step("copying", second - 20, 100);
  }
  now.mockRestore();
  return texts;
}

test("a log gets a line for every 30 s of a step, and a terminal a bar from the start", () => {
  expect(printed(false)).toEqual(["copying: 30%\n", "copying: 60%\n", "copying: 90%\n"]);
  expect(printed(true)[10]).toMatch(/checking +\[#{15}\.{15}\] 50%/);
});
