/** The command line of `npm run power-cuts`. */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { number, oneOf } from "../soak/options.ts";
import type { FileSystem } from "./machine.ts";
import { type ModeName, modes } from "./modes.ts";

const modeNames = Object.keys(modes) as ModeName[];
/** The cheapest modes come twice. */
const turnsDefault: readonly ModeName[] = [...modeNames, "single", "embedded"];
const fileSystems: readonly FileSystem[] = ["ext4", "xfs"];

export const usage = `Usage: npm run power-cuts -- [OPTIONS]

Cuts the power of real file systems under Pacioli, and checks that nothing acknowledged is lost. It needs Linux, root,
FUSE and loop devices. See docs/testing/README.md.

  --cuts=N         At least so many cuts. Default: 300.
  --aimed=N        At least so many of them during growth or a backup. Default: a third; with --only, none.
  --only=MODE,...  Only these modes: ${modeNames.join(", ")}.
  --fs=TYPE,...    The file systems, which take turns. Default: ext4,ext4,xfs.
  --seed=N         Seeds the choices. Timing differs, so a run does not repeat.

Logs go to $TMPDIR. After a failure they stay there, with an image of each disk.`;

export interface Options {
  readonly cutsMin: number;
  readonly aimedMin: number;
  readonly modes: readonly ModeName[];
  readonly fileSystems: readonly FileSystem[];
  readonly seed: number;
}

/** Null for --help. */
export function parseOptions(args: string[]): Options | null {
  const [text, help] = [{ type: "string" }, { type: "boolean" }] as const;
  const options = { cuts: text, aimed: text, only: text, fs: text, seed: text, help };
  const { values } = parseArgs({ args, options });
  if (values.help) return null;
  const cutsMin = number("cuts", values.cuts ?? 300, 1, 1_000_000);
  const aimed = values.aimed ?? (values.only === undefined ? Math.floor(cutsMin / 3) : 0);
  return {
    cutsMin,
    aimedMin: number("aimed", aimed, 0, cutsMin),
    modes: values.only?.split(",").map((name) => oneOf("only", name, modeNames)) ?? turnsDefault,
    fileSystems: (values.fs ?? "ext4,ext4,xfs")
      .split(",")
      .map((type) => oneOf("fs", type, fileSystems)),
    seed: number("seed", values.seed ?? randomInt(2 ** 32), 0, 2 ** 32),
  };
}
