/** `pacioli restore --replica-count`. It claims every acknowledged op, so the model stays as it is. */
import { existsSync } from "node:fs";
import type { Step } from "./step.ts";

export const resizeStep: Step = {
  name: "resize",
  weight: 4,
  async run(life) {
    const old = life.cluster;
    const count = old.files.length === 1 ? life.random.range(2, 3) : 1;
    const files = life.newFiles(count);
    const from = old.files.map((file) => `--from=${file}`);
    const args = ["restore", ...from, `--replica-count=${count}`, ...files];
    await old.caughtUp();
    await old.stop();
    if (life.random.chance(0.3)) {
      await life.attempt(args, { atLine: /^retired/ });
      life.check(!files.some(existsSync), "no new file appears before all old ones are retired");
      await life.command(["retire", "--undo", ...old.files]);
      life.reach("a resize is interrupted");
    }
    const { stdout } = await life.command(args);
    life.check(stdout.includes("every op that was acknowledged"), "a resize loses no op");
    const serves = await life.start(old.files.slice(0, 1)).then(
      () => "it serves",
      (error: Error) => error.message,
    );
    life.check(/retired/.test(serves), "a file that a resize calls retired does not serve", serves);
    life.reach(count === 1 ? "a cluster shrinks" : "a cluster grows");
    await life.adopt(await life.start(files), life.model);
  },
};
