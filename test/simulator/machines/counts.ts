/** What a seed of machines counts. Every name is reported, also with 0. */
import type { Counts } from "../trace.ts";

/** The coverage of a release run demands these. */
const usual = [
  "correct starts",
  "correct moves",
  "starts with a new address",
  "files retired",
  "files recovered",
  "rebuilds abandoned",
  "abandoned machines returned",
  "snapshots started",
  "clones started",
  "strays from a drill",
  "strays of a second cluster",
  "strays stopped",
  "files refused",
  "starts of refused files",
  "networks healed in time",
  "false alarms",
] as const;

/** When the fault model (docs/safety.md) allows a loss. */
const limits = [
  "a copy that no peer in reach knew to be behind",
  "a clone that no peer in reach knew to be behind",
  "a replaced file that only a newer peer heard",
  "a stray that a peer could not tell from its original",
] as const;

/** When it allows that a correct file is refused. */
const refusalLimits = [
  "a peer had taken a copy for the original",
  "an earlier file had a later time",
  "a stray had got further than its original",
] as const;

export type Limit = (typeof limits)[number];
export type RefusalLimit = (typeof refusalLimits)[number];

const others = [
  "seeds",
  "seeds held at level 8",
  "seeds of names",
  ...refusalLimits.map((limit) => `refusals excused: ${limit}` as const),
  "pings excused: a copy had earned marks of its own",
  "replicas outvoted by wrong files",
  "quarrels after a wrong file had passed",
  "quorums lost to such a quarrel",
  "pauses ended by a restart",
  "replicas stopped for a committed op",
  "assertions after an excused loss",
  "stalls after an excused loss",
  "quorums lost to excused refusals",
  "of those, to strays",
  ...limits.map((limit) => `losses excused: ${limit}` as const),
] as const;

type Name = (typeof usual)[number] | (typeof others)[number];

export class MachineCounts {
  private readonly times = new Map<Name, number>();

  add(name: Name): void {
    this.times.set(name, (this.times.get(name) ?? 0) + 1);
  }

  get all(): Counts {
    return this.named([...usual, ...others]);
  }

  get reached(): Counts {
    return this.named(usual);
  }

  private named(names: readonly Name[]): Counts {
    return Object.fromEntries(
      names.map((name) => [`machines: ${name}`, this.times.get(name) ?? 0]),
    );
  }
}
