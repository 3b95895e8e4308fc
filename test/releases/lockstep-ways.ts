/** The two ways in which today's code runs the log of a level. Both must give the same transcript. */
import { loadAddon } from "../../src/native/addon.ts";
import { portableRowKernels } from "../../src/native/kernels/row-kernels.ts";
import type { StorageEngine } from "../../src/storage/engine.ts";
import type { LockstepOptions } from "./lockstep.ts";
import { maskRead } from "./lockstep-level-5.ts";

export type Way = "twins" | "kernels and restarts";

export const opRowsMax = 8192;

/** After the run, `seen` has the last engine, and the entries that the kernel has booked at this level. */
export function wayOf(how: Way, level: number) {
  const seen = { engine: null as StorageEngine | null, kernelEntries: 0 };
  const addon = how === "twins" ? null : loadAddon();
  const bookEntries: NonNullable<typeof addon>["bookEntries"] = (...call) => {
    const booked = addon!.bookEntries(...call);
    if (seen.engine!.settings.level.number === level) seen.kernelEntries += booked;
    return booked;
  };
  const options: LockstepOptions = {
    restartCheckpoints: how === "twins" ? Number.POSITIVE_INFINITY : 13,
    machine: { kernels: addon && Object.create(addon, { bookEntries: { value: bookEntries } }) },
    engine: { opRowsMax, rowKernels: addon ?? portableRowKernels },
    onEngine: (opened) => {
      seen.engine = opened;
    },
    maskRead,
  };
  return { options, seen };
}
