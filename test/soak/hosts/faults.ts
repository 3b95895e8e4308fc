/**
 * The faults of the test hosts. They come one at a time, so that each pause has one cause.
 *
 * Invariant: when a fault resolves, it has just healed. Every process listens, names are right and packets flow. Only
 * `no-names` leaves the name server down for longer, because no program should need it then.
 */
import { packetsFrom } from "../../support/hosts.ts";
import { pick } from "../draw.ts";
import { type HostCluster, programs, replicaNames } from "./cluster.ts";

/** @param last - Lets the fault last. */
type Fault = (cluster: HostCluster, last: () => Promise<void>) => Promise<void>;
type Names = readonly string[];

const everyHost = [...replicaNames, ...programs];
const without = (names: Names, name: string): string[] => names.filter((each) => each !== name);

/** The primary, in two cases of three. */
function victimOf({ random, primary }: HostCluster): string {
  return random.chance(0.5) ? replicaNames[primary]! : pick(random, replicaNames);
}

function twoOf({ random }: HostCluster, names: Names): string[] {
  const first = pick(random, names);
  return [first, pick(random, without(names, first))];
}

/** @param isLost - Whether the packets from one host to another are dropped. */
function cut(isLost: (from: string, to: string, victim: string) => boolean): Fault {
  return async (cluster, last) => {
    const victim = victimOf(cluster);
    const cuts = everyHost
      .map((to) => ({
        to,
        senders: without(everyHost, to).filter((from) => isLost(from, to, victim)),
      }))
      .filter(({ senders }) => senders.length > 0);
    for (const { to, senders } of cuts) {
      cluster.note(`  ${to} hears nothing from ${senders}`);
      cluster.host(to).drop(...packetsFrom(...senders.map((name) => cluster.host(name))));
    }
    await last();
    // The replicas come last, because their pause has the tightest promise.
    for (const { to } of cuts.reverse()) cluster.host(to).drop();
  };
}

/** Returns the hosts without processes, and without telling the name server. Two replicas swap their addresses. */
async function relocate(cluster: HostCluster, names: Names, away?: () => Promise<void>) {
  const swaps = names.length === 2 && names.every(isReplica);
  const addresses = swaps ? names.map((name) => cluster.ipOf(name)) : [];
  await Promise.all(names.map((name) => cluster.vanish(name)));
  await away?.();
  for (const name of names) await cluster.plugIn(name, addresses.pop());
}

function move(choose: (cluster: HostCluster) => Names): Fault {
  return async (cluster, last) => {
    const names = choose(cluster);
    await relocate(cluster, names, last);
    cluster.publishNames();
    await Promise.all(names.map((name) => cluster.boot(name)));
  };
}

const isReplica = (name: string): boolean => replicaNames.includes(name);
const partition = cut((from, to, victim) => from === victim || to === victim);

const lateNames: Fault = async (cluster, last) => {
  const names = cluster.random.chance(0.5) ? [victimOf(cluster)] : twoOf(cluster, replicaNames);
  await relocate(cluster, names);
  await Promise.all(names.map((name) => cluster.boot(name)));
  await last();
  cluster.publishNames();
};

export const hostFaults = {
  partition,
  "partition-all": cut((from, to) => isReplica(from) && isReplica(to)),
  "partition-clients": cut((from, to) => isReplica(from) !== isReplica(to)),
  deaf: cut((_, to, victim) => to === victim),
  mute: cut((from, _, victim) => from === victim),
  async firewall(cluster) {
    cluster.forgetConnections(cluster.random.chance(0.5) ? [victimOf(cluster)] : replicaNames);
  },
  move: move((cluster) => [victimOf(cluster)]),
  swap: move((cluster) => twoOf(cluster, replicaNames)),
  "move-clients": move(({ random }) => {
    const certain = pick(random, programs);
    return programs.filter((name) => name === certain || random.chance(0.4));
  }),
  "late-names": lateNames,
  async "name-server"(cluster, last) {
    cluster.nameServer.drop("udp dport 53");
    await lateNames(cluster, last);
    cluster.nameServer.drop();
  },
  async "no-names"(cluster, last) {
    cluster.nameServer.drop("udp dport 53");
    await partition(cluster, last);
  },
} satisfies Record<string, Fault>;

export type HostFaultKind = keyof typeof hostFaults;
export const hostFaultKinds = Object.keys(hostFaults) as HostFaultKind[];
