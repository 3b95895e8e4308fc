/** Mistakes that only seeds with several machines for one replica can show (machines/). */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { Canary } from "./canary.ts";

export interface MachineCanary extends Canary {
  install(parts: ReplicaParts): void;
}

const ofMachines = { replicasMin: 3, overrides: { machines: true } };

export const machineCanaries: readonly MachineCanary[] = [
  {
    ...ofMachines,
    name: "rebuild-advances-time",
    what: "a rebuild that has begun still advances its file's time when peers reject it",
    install({ replica, superblock }) {
      const get = (): boolean => superblock.recovering;
      Object.defineProperty(replica.watch["files"], "mayAdvanceTime", { get });
    },
  },
  {
    ...ofMachines,
    name: "every-start-admitted",
    what: "peers admit every start of a file, whatever they remember of it",
    install({ replica }) {
      replica.watch["starts"].admits = () => true;
    },
  },
  {
    ...ofMachines,
    name: "start-not-vetted",
    what: "a start takes part before its peers have answered",
    install({ superblock }) {
      superblock.process.isVetted = true;
    },
  },
  {
    ...ofMachines,
    name: "anchor-not-checked",
    what: "a replica adopts a log that lacks an op which it knows to be committed",
    install({ replica }) {
      replica.anchor["stopIf"] = () => true;
    },
  },
];
