/** Mistakes that only seeds with several machines for one replica, or with names, can show (machines/). */

import type { Session } from "../../../src/client/session.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { Refusal } from "../../../src/wal/refusal.ts";
import { Introduction } from "../../../src/wire/introduction.ts";
import type { Machine } from "../machines/machine.ts";
import type { Canary } from "./canary.ts";

export interface MachineCanary extends Canary {
  install(parts: ReplicaParts): void;
  /** Called when its bus exists, and before it dials. */
  installMachine?(machine: Machine): void;
  installSession?(session: Session): void;
}

const ofMachines = { replicasMin: 3, overrides: { machines: true } };
const ofNames = { replicasMin: 3, overrides: { names: true }, install() {} };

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
    name: "stranger-believed",
    what: "any process in a voter's place can refuse a file, even one that the file rejects",
    objection: /has a correct file, and has stopped/,
    install({ replica }) {
      replica.watch["verdicts"].onObjection = (_from, cause) => {
        if (cause !== Refusal.none) replica.refuse(cause);
      };
    },
  },
  {
    ...ofMachines,
    name: "stray-remembered",
    what: "a replica remembers a newcomer that objects to its own file",
    objection: /takes a stray for replica/,
    install({ replica }) {
      replica.watch["awaitsApproval"] = () => false;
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
  {
    ...ofNames,
    name: "name-looked-up-once",
    what: "a replica keeps the first addresses that it has found for a name",
    objection: /has not heard/,
    installMachine({ hosts, names }) {
      for (const name of hosts.map(({ host }) => names!.of(host))) {
        const refresh = name.refresh.bind(name);
        name.refresh = (onDone) => (name.hosts.length > 0 ? onDone() : refresh(onDone));
      }
    },
  },
  {
    ...ofNames,
    name: "dial-not-introduced",
    what: "a replica does not say which peer it has dialled",
    objection: /healthy connection/,
    installMachine({ messageBus: bus }) {
      const open = bus!.openDialled.bind(bus);
      bus!.openDialled = (socket, replica, host, kind) =>
        open(socket, replica, host, kind === Introduction.opening ? Introduction.none : kind);
    },
  },
  {
    ...ofNames,
    name: "client-links-displace",
    what: "a client keeps dialling an address at which another of its links has a connection",
    objection: /keep displacing/,
    installSession(session) {
      for (const link of session["peers"].allLinks) link.avoidAddress = () => {};
    },
  },
];
