/** What runs when the power fails. A mode aims its cuts, and throws if something does not hold afterwards. */
import { cutBackups } from "./backups.ts";
import { cutFormats } from "./formats.ts";
import { cutServing } from "./serving.ts";
import type { Trial } from "./trial.ts";

export interface Mode {
  readonly diskCount: number;
  run(trial: Trial): Promise<void>;
}

export const modes = {
  single: { diskCount: 1, run: (trial) => cutServing(trial, trial.served(1)) },
  backup: { diskCount: 2, run: cutBackups },
  embedded: {
    diskCount: 1,
    run: (trial) => cutServing(trial, trial.embedded(trial.machine.pathOn(0, "ledger.pacioli"))),
  },
  cluster: { diskCount: 3, run: (trial) => cutServing(trial, trial.served(3)) },
  format: { diskCount: 1, run: cutFormats },
} satisfies Record<string, Mode>;
export type ModeName = keyof typeof modes;
