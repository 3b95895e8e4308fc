/**
 * How a seed draws a storm. `mixed` has all moves in any order. It rarely brings five faults together, so the other
 * families each keep to the faults that one part of the protocol has to survive, and draw them much more often.
 */
import { Prng } from "../../../src/core/prng.ts";
import type { Zone } from "../delays.ts";
import type { Kind, Move, Storm, Traffic, Who } from "./moves.ts";

class Dice extends Prng {
  pick<Item>(...items: Item[]): Item {
    return items[this.below(items.length)]!;
  }

  maybe(probability: number, ...moves: Move[]): Move[] {
    return this.chance(probability) ? moves : [];
  }

  /** The moves of `min` to `max` draws. */
  several(min: number, max: number, draw: () => Move[]): Move[] {
    return Array.from({ length: this.range(min, max) }, draw).flat();
  }

  repeat(traffic: Traffic, lasting: boolean): Move {
    const some = this.below(11) / 10;
    const age = this.pick<number | "all">(
      0,
      some,
      some,
      lasting ? some : "all",
      lasting ? some : "all",
    );
    return { do: "repeat", traffic, age, lasting };
  }

  crash(who: Who): Move {
    return { do: this.pick("kill", "cut power"), who, restart: true };
  }
}

const wait = (seconds: number): Move => ({ do: "wait", seconds });
const write = (ops: number, together = false): Move => ({ do: "write", ops, together });
const drop = (traffic: Traffic): Move => ({ do: "drop", traffic });
const loseFile = (who: Who, clockBehind = false): Move => ({ do: "lose file", who, clockBehind });
const healAll: Move = { do: "heal", all: true };

const upTo = (count: number): number[] => [...new Array(count).keys()];

function linksOf(replicas: number): { from: number; to: number }[] {
  const all = upTo(replicas).flatMap((from) => upTo(replicas).map((to) => ({ from, to })));
  return all.filter(({ from, to }) => from !== to);
}

type Family = (dice: Dice) => Omit<Storm, "eager">;

const kinds: (readonly Kind[])[] = [
  ...[["ping"], ["pong"], ["ping", "pong"], ["prepare"], ["prepareOk"], ["commit", "view"]],
  ...[["exitView"], ["joinView"], ["getView"], ["view"], ["headers"], ["getPrepare"]],
  ...[["block"], ["reply"]],
] as Kind[][];

/** Each storm has its own mixture, because faults that always coincide can mask each other. */
const mixed: Family = (dice) => {
  const replicas = dice.pick(2, 3, 3, 3, 5);
  const interval = dice.pick(6, 6, 6, 22);
  const who = (): Who =>
    dice.pick<Who>(dice.below(replicas), "primary", "follower", "furthest", "replaced");
  const traffic = (): Traffic => {
    const [from, to, some] = [who(), who(), dice.pick(...kinds)];
    return {
      ...dice.pick<Traffic>({}, { from }, { to }, { from, to }),
      ...dice.pick<Traffic>({}, { only: some }, { only: some }, { except: some }),
    };
  };
  const zone = dice.pick<Zone>("superblock", "journal", "grid");
  const faults: (() => Move)[] = [
    () => ({ do: dice.pick("read", "read", "lose a reply") }),
    () => ({ do: dice.pick("kill", "cut power"), who: who(), restart: dice.chance(0.7) }),
    () => loseFile(who(), dice.chance(0.1)),
    () => (dice.chance(0.8) ? { do: "hang", who: who(), zone } : { do: "free disks" }),
    () => ({ do: "open late", who: who() }),
    () => ({ do: "hand over", to: who(), planned: dice.chance(0.5) }),
    () => drop(traffic()),
    () => drop({ only: ["block"] }),
    () => ({ do: "withhold", who: who(), ahead: dice.range(1, 3) }),
    () => dice.repeat(traffic(), dice.chance(0.5)),
  ];
  const weighted = (weight: number, move: () => Move) => upTo(weight).map(() => move);
  const mixture = [
    ...weighted(dice.pick(3, 6), () => wait(dice.pick(0.05, 0.5, 1.5, 3, 7, 12))),
    ...weighted(dice.pick(1, 2, 5), () =>
      write(dice.pick(1, 2, interval, 2 * interval, 6 * interval), dice.chance(0.5)),
    ),
    ...weighted(dice.pick(1, 1, 3), () => ({ do: "heal", all: dice.chance(0.5) })),
    ...faults.flatMap((fault) => weighted(dice.pick(0, 0, 1, 2, 4), fault)),
  ];
  const moves = dice.several(10, 40, () => [dice.pick(...mixture)()]);
  return { replicas, checkpointInterval: interval, moves: [write(4), ...moves] };
};

/** Two replicas, of which one was rebuilt. In each direction, pings, pongs and the rest are fresh, old or lost. */
const pairs: Family = (dice) => {
  const parts: Traffic[] = [{ only: ["ping"] }, { only: ["pong"] }, { except: ["ping", "pong"] }];
  const trouble = (traffic: Traffic): Move[] =>
    dice.pick([], [], [drop(traffic)], [drop(traffic), dice.repeat(traffic, true)]);
  const hang = (): Move => ({ do: "hang", who: dice.below(2), zone: "superblock" });
  const episode = (): Move[] => [
    ...dice.maybe(0.4, hang()),
    ...linksOf(2).flatMap((link) => parts.flatMap((part) => trouble({ ...link, ...part }))),
    write(1),
    wait(20),
    ...dice.maybe(0.3, dice.crash(dice.below(2)), wait(7)),
    { do: "free disks" },
    healAll,
    write(1),
    wait(1.5),
  ];
  const beginning: Move[] = [...dice.maybe(0.5, hang(), wait(0.5), { do: "free disks" }), write(2)];
  const moves = [...beginning, loseFile(dice.below(2)), wait(5), ...dice.several(4, 8, episode)];
  // Once a file counts its starts, a peer turns most old pings away for their mark, which masks the other rules.
  return { replicas: 2, checkpointInterval: 6, isUncounted: dice.chance(0.75), moves };
};

/** One replica loses its file again and again, while superblocks hang and the messages of elections go astray. */
const replacements: Family = (dice) => {
  const replicas = dice.pick(3, 3, 5);
  const lost = dice.below(replicas);
  const election: Kind[] = ["getView", "exitView", "joinView", "commit", "view", "getPrepare"];
  const someReplicas = (probability: number, move: (who: number) => Move): Move[] =>
    upTo(replicas).flatMap((who) => dice.maybe(probability, move(who)));
  const dropSome = (kind: Kind): Move[] => {
    const probability = dice.pick(0, 0, 0.5, 0.8);
    return linksOf(replicas).flatMap((link) =>
      dice.maybe(probability, drop({ ...link, only: [kind] })),
    );
  };
  const episode = (): Move[] => [
    ...someReplicas(dice.pick(0, 0.5, 1), (who) => ({ do: "hang", who, zone: "superblock" })),
    ...(dice.chance(0.6) ? election.flatMap(dropSome) : []),
    ...dice.several(0, 3, () => [loseFile(lost, dice.chance(0.3)), wait(3)]),
    ...someReplicas(dice.pick(0, 0.5, 1), (who) => dice.crash(who)),
    ...dice.maybe(0.5, dice.repeat(dice.pick({}, { from: lost }, { to: lost }), false)),
    { do: "free disks" },
    ...dice.maybe(0.3, loseFile(lost)),
    ...dice.maybe(0.7, healAll, wait(5)),
    ...dice.maybe(0.5, dice.repeat({ from: lost }, false)),
  ];
  return { replicas, checkpointInterval: 6, moves: [write(2), ...dice.several(1, 2, episode)] };
};

/** Followers miss prepares and must sync, while checkpoints lag and the answers about them go astray. */
const checkpoints: Family = (dice) => {
  const interval = dice.pick(6, 6, 22);
  const who = (): Who => dice.pick("primary", "follower", "other follower");
  const follower = (): Who => dice.pick("follower", "other follower");
  const everyFollower = (): Move[] => [dice.crash("follower"), dice.crash("other follower")];
  const episode = (): Move[] => [
    ...dice.maybe(0.5, drop({ only: ["headers"] })),
    ...dice.maybe(0.3, drop({ only: ["block"] })),
    ...linksOf(3).flatMap((link) => dice.maybe(0.25, drop({ ...link, only: ["view"] }))),
    ...dice.maybe(0.1, { do: "hang", who: who(), zone: dice.pick("superblock", "grid") }),
    ...dice.pick(
      [],
      [dice.crash(follower())],
      everyFollower(),
      [dice.crash(who())],
      [loseFile(who())],
    ),
    ...dice.maybe(0.4, write(dice.pick(1, interval, 2 * interval, 6 * interval), true)),
    wait(dice.pick(1.5, 7, 7)),
    ...dice.maybe(0.15, healAll, { do: "free disks" }),
  ];
  const moves: Move[] = [
    ...dice.maybe(0.5, { do: "lose a reply" }),
    write(dice.range(interval, 3 * interval)),
    { do: "withhold", who: "follower", ahead: dice.range(1, 3) },
    { do: "withhold", who: "other follower", ahead: dice.range(1, 3) },
    write(dice.pick(4, 4, interval, 2 * interval)),
    ...dice.maybe(0.6, wait(7)),
    ...dice.several(2, 5, episode),
  ];
  return { replicas: 3, checkpointInterval: interval, moves };
};

/** Replicas stay away for long, while the others go on with none to spare, restart and miss one kind of message. */
const absences: Family = (dice) => {
  const replicas = dice.pick(3, 3, 3, 5);
  const interval = 6;
  const who = (): Who => dice.pick("primary", "follower", "other follower");
  const writeSome = (): Move =>
    write(dice.pick(2, interval, 2 * interval, 6 * interval), dice.chance(0.5));
  const trouble = (): Move[] => [
    ...dice.maybe(
      0.7,
      drop({ only: dice.pick<Kind[]>(["block"], ["getBlocks"], ["reply"], ["view"], ["headers"]) }),
    ),
    ...dice.maybe(0.8, dice.crash(who())),
    ...dice.maybe(0.2, { do: "lose a reply" }),
    writeSome(),
    wait(dice.pick(0.5, 3, 7)),
  ];
  const episode = (): Move[] => [
    ...upTo((replicas - 1) / 2).map(
      (): Move => ({ do: "kill", who: dice.below(replicas), restart: false }),
    ),
    writeSome(),
    ...dice.several(1, 2, trouble),
    ...dice.maybe(0.4, loseFile(who())),
    { do: "heal", all: dice.chance(0.7) },
    wait(dice.pick(0.05, 3)),
  ];
  const moves = [write(dice.range(4, 3 * interval)), ...dice.several(1, 3, episode)];
  return { replicas, checkpointInterval: interval, moves };
};

/** The primary loses some of its links but not its clients, who read while the others may elect and write. */
const deposed: Family = (dice) => {
  const cut = (way: Traffic): Move[] => [
    drop({ ...way, ...dice.pick<Traffic>({}, {}, { except: dice.pick(...kinds) }) }),
    ...dice.maybe(0.3, dice.repeat({ ...way, only: dice.pick(...kinds) }, true)),
  ];
  const episode = (): Move[] => [
    ...dice.maybe(0.9, ...cut({ from: "primary" })),
    ...dice.maybe(0.9, ...cut({ to: "primary" })),
    ...dice.several(1, 3, () => [wait(dice.pick(0.5, 1.5, 3)), write(2), { do: "read" }]),
    healAll,
    wait(1.5),
  ];
  const moves: Move[] = [write(4), { do: "read" }, wait(1), ...dice.several(1, 3, episode)];
  return { replicas: dice.pick(3, 3, 5), checkpointInterval: 6, moves };
};

/** Primaries hand over while superblocks hang and states open late. Their summonses outlive their process or file. */
const handovers: Family = (dice) => {
  const replicas = dice.pick(2, 3, 3, 3, 5);
  const anyone = (): number => dice.below(replicas);
  const summons: Traffic = { only: ["getView"] };
  const episode = (): Move[] => {
    const [one, other] = [anyone(), anyone()];
    return [
      ...dice.maybe(0.4, { do: "open late", who: other }, dice.crash(other), wait(0.2)),
      ...dice.maybe(0.5, {
        do: "hang",
        who: dice.pick<Who>("primary", "primary", one),
        zone: "superblock",
      }),
      ...dice.pick(
        [],
        [drop(summons)],
        [drop({ ...summons, to: one })],
        [drop({ from: "primary" })],
      ),
      ...dice.maybe(0.3, { do: "lose a reply" }),
      {
        do: "hand over",
        to: dice.pick<Who>("follower", "other follower", one),
        planned: dice.chance(0.3),
      },
      ...dice.maybe(0.7, wait(dice.pick(0.05, 1.5))),
      ...dice.pick(
        [],
        [dice.crash(dice.pick<Who>("primary", one))],
        [loseFile(dice.pick<Who>("primary", one))],
      ),
      ...dice.maybe(0.6, healAll),
      write(dice.pick(1, 1, 8)),
      ...dice.maybe(0.5, dice.repeat(dice.pick(summons, { only: ["getView", "joinView"] }), false)),
      { do: "read" },
      ...dice.maybe(0.7, { do: "free disks" }, healAll),
      wait(1),
    ];
  };
  const moves: Move[] = [write(4), wait(0.3), ...dice.several(1, 3, episode)];
  return { replicas, checkpointInterval: 6, moves };
};

/** Rounds of reads overlap, and their messages arrive late and out of order, while a replica misses a write. */
const reads: Family = (dice) => {
  const replicas = dice.pick(2, 3, 3, 3, 5);
  const anyone = (): Who => dice.below(replicas);
  const readAt = (who: Who): Move => ({ do: "read at", who });
  const release = (): Move[] => [{ do: "release", newest: dice.chance(0.3) }];
  const episode = (): Move[] => {
    // Replica 1 is the first primary.
    const behind = dice.pick(1, anyone());
    const read = (): Move[] => [readAt(dice.pick(behind, behind, "primary", anyone()))];
    const slow = dice.pick<Traffic>({}, { to: behind }, { to: behind }, { to: "primary" });
    return [
      { do: "delay", traffic: { ...slow, only: ["readIndex"] } },
      // A read that is passed on would be answered by another replica.
      drop({ only: ["request"] }),
      ...dice.several(1, 2, read),
      ...dice.several(0, 1, release),
      ...dice.pick(
        [drop({ to: behind, only: ["prepare"] })],
        // A primary that gets no pongs begins no round.
        [drop({ to: behind, except: ["pong"] }), drop({ from: behind, except: ["ping"] }), wait(3)],
      ),
      ...dice.maybe(0.1, dice.crash(anyone())),
      ...dice.maybe(0.1, { do: "hand over", to: anyone(), planned: false }),
      write(1),
      ...dice.several(1, 2, read),
      ...dice.several(2, 8, () => [...release(), ...dice.maybe(0.2, ...read())]),
      healAll,
      wait(1.5),
    ];
  };
  const beginning = [write(4), wait(1), ...upTo(3).map(() => readAt("primary"))];
  return { replicas, checkpointInterval: 6, moves: [...beginning, ...dice.several(1, 3, episode)] };
};

const families = { mixed, pairs, replacements, checkpoints, absences, deposed, handovers, reads };
export type FamilyName = keyof typeof families;
export const familyNames = Object.keys(families) as FamilyName[];

/** In half of the storms of every family, sectors go bad: anywhere, and often before a start reads them. */
function withRot(moves: readonly Move[], replicas: number, dice: Dice): readonly Move[] {
  if (dice.chance(0.5)) return moves;
  const rot = (who: Who): Move => {
    const apart = dice.pick(1, 3, 10);
    const zone = dice.pick("blocks", "blocks", "blocks", "replies");
    return { do: "rot", who, zone, first: dice.below(apart), apart };
  };
  return moves.flatMap((move) =>
    move.do === "kill" || move.do === "cut power"
      ? [...dice.maybe(0.6, rot(move.who)), move]
      : [...dice.maybe(0.05, rot(dice.below(replicas))), move],
  );
}

export function drawStorm(family: FamilyName, seed: number): Storm {
  const dice = new Dice(seed);
  const storm = families[family](dice);
  const eager = upTo(storm.replicas).filter(() => dice.chance(0.5));
  return { ...storm, eager, moves: withRot(storm.moves, storm.replicas, dice) };
}
