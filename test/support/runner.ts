/** Vitest's runner, which also ends a test when one of its children has died (children.ts). */
import { type RunnerTestCase, TestRunner } from "vitest";
import { unexpectedDeaths } from "./children.ts";

export default class extends TestRunner {
  async runTask(test: RunnerTestCase): Promise<void> {
    let fail!: (error: unknown) => void;
    const death = new Promise<never>((_, reject) => {
      fail = reject;
    });
    unexpectedDeaths.subscribe(fail);
    try {
      await Promise.race([TestRunner.getTestFn(test)(), death]);
    } finally {
      unexpectedDeaths.unsubscribe(fail);
    }
  }
}
