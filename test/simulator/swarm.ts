/**
 * The configuration of a seed: sizes of the cluster and its memory, the network, the disks, which faults happen and how
 * often. Every seed draws its own mix, since faults that always come together hide each other's bugs.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import { blockSize, pageSize, replicasMax } from "../../src/core/limits.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { ChecksumImplementation } from "../../src/native/kernels/checksum.ts";
import { portableRunKernels, runKernels } from "../../src/native/kernels/sorted-runs/kernels.ts";
import type { MemoryOptions } from "../../src/server/compose.ts";
import { type CutPosition, positionZero } from "../../src/storage/runs/cut-position.ts";
import type { RunConstants, RunOptions } from "../../src/storage/runs/options.ts";
import {
  compactPreset,
  defaultPreset,
  type FormatPreset,
  formatVersion,
} from "../../src/wal/data-file.ts";
import { drawAmnesia } from "./amnesia.ts";
import type { BackupPlan } from "./backup/world.ts";
import { drawStopUs } from "./clean-stops.ts";
import { type Cuts, messageFaultKinds } from "./cuts.ts";
import type { DiskTiming } from "./disk.ts";
import { drawFillings, withFillings } from "./fillings.ts";
import type { LoadOptions } from "./interfaces.ts";
import { drawOrigin } from "./levels/large-rows.ts";
import { drawRollout, isPlainRollout, type RolloutPlan } from "./levels/rollout.ts";
import type { NetworkOptions } from "./network.ts";
import { drawSickFaults } from "./sickness.ts";
import { drawStaleReadUs } from "./stale-reads.ts";
import { logarithmicRange, Stream, stream } from "./streams.ts";
import { drawTrials, type Trial, withTrials } from "./trial-plans.ts";
import { drawWideFaults, noWideFaults, type WideFaults } from "./wide-faults.ts";
import { SizePattern } from "./workload/mix.ts";
import { narrowEventsMax, Themes } from "./workload/themes.ts";

/** Mean time between faults of a kind, over the whole cluster. Microseconds; 0: never. */
export interface FaultOptions extends WideFaults {
  readonly crashUs: number;
  /** Share of the crashes that cut the power; in others the process alone dies. */
  readonly powerShare: number;
  /** A replica dies at a delicate moment: while it writes, or after it has sent something. */
  readonly ambushUs: number;
  /** All at once lose their power. */
  readonly outageUs: number;
  readonly downMeanUs: number;
  /** Share of the starts after which a replica dies at once again. */
  readonly relapseShare: number;
  /** Replicas that may be down or paused at a time. Outages and failovers may exceed it. */
  readonly downMax: number;
  readonly pauseUs: number;
  readonly pauseMeanUs: number;
  readonly partitionUs: number;
  readonly partitionMeanUs: number;
  readonly clogUs: number;
  readonly clogMeanUs: number;
  readonly clockJumpUs: number;
  readonly clockJumpMaxUs: number;
  readonly slowDiskUs: number;
  readonly rotUs: number;
  readonly latentUs: number;
  /** Share of the crashes after which the newest prepare is damaged. */
  readonly tailRotShare: number;
  readonly misdirectedReadUs: number;
  readonly misdirectedWriteUs: number;
  readonly superblockUs: number;
  readonly diskErrorUs: number;
  /** Pages cannot be written back, where there is no Direct I/O. */
  readonly failedSyncUs: number;
  readonly diskFullUs: number;
  /** A whole disk is lost, and replaced by an empty one that `pacioli recover` has formatted. */
  readonly diskLossUs: number;
  /** Connections are reset, where there are byte streams. */
  readonly resetUs: number;
  /** One disk operation takes seconds. */
  readonly stallUs: number;
  /** Share of the starts that find a rotten block. */
  readonly startRotShare: number;
  /** The primary dies at a bad moment, and often its successor too. */
  readonly failoverUs: number;
  /** Share of the steps of a raise of the format level at which a fault strikes. */
  readonly raiseAmbushShare: number;
  /** A replica is stopped cleanly. */
  readonly stopUs: number;
  /** One machine is sick for a while, or all are. */
  readonly sicknessUs: number;
  /** The primary is asked to hand over. */
  readonly handoverUs: number;
  /** Damage hides the newest op of a replica. */
  readonly lostHeadUs: number;
  /** A disk is lost, and one prepare is withheld from its replacement. */
  readonly rebuildGapUs: number;
  /** Share of the starts without a known head at which old messages arrive. */
  readonly echoShare: number;
  /** Clients read from members that lag or are deposed. */
  readonly staleReadUs: number;
}

export interface ReplicaOptions {
  readonly memory: MemoryOptions;
  /** The kernels for sorted runs, and their memory. */
  readonly runs: Pick<RunOptions, "kernels" | "writeBlocks" | "roundIds">;
  readonly grouping: boolean;
  readonly longPrepareSize: number;
  readonly checksum: ChecksumImplementation;
  readonly turnUs: number;
  readonly driftPpm: number;
  readonly skewUs: number;
  readonly timing: DiskTiming;
  /** Its file system has no Direct I/O. */
  readonly pageCache: boolean;
}

export interface Swarm {
  readonly replicaCount: number;
  readonly standbys: number;
  readonly preset: FormatPreset;
  /** Part of the format, as the preset is. */
  readonly runs: Omit<RunConstants, "barOps"> & { readonly crowdedFilters: boolean };
  readonly load: LoadOptions;
  /** Ops that the log must reach before the seed is content: twice around a short journal. */
  readonly opsMin: number;
  /** Faults end when the log has this many ops. */
  readonly opsMax: number;
  /** The safety phase takes at most so long. Microseconds. */
  readonly safetyUs: number;
  /** How long clients stay idle once the cluster is healed. Microseconds; 0 in most seeds. */
  readonly nightUs: number;
  readonly network: NetworkOptions;
  /** The real message bus over simulated byte streams, instead of packets. */
  readonly streams: boolean;
  readonly faults: FaultOptions;
  /** If there are any, they are the only faults. */
  readonly trials: readonly Trial[];
  /** Full disks are the only faults (`fillings.ts`). */
  readonly fillings?: true;
  readonly rollout: RolloutPlan;
  readonly replicas: readonly ReplicaOptions[];
}

export interface SwarmOverrides {
  /** The seed simulates backups instead (`backup/`). Only `replicas`, `checksum`, `without` and `backupPlan` apply to it. */
  readonly backup?: boolean;
  readonly backupPlan?: BackupPlan;
  /** The seed simulates resizes and promotions instead (`resize/`). */
  readonly resize?: boolean;
  /** The seed gives replicas several machines instead (`machines/`). Default: one seed in five does. */
  readonly machines?: boolean;
  /** Its machines keep their files, and their names and addresses change (`machines/networks.ts`). */
  readonly names?: boolean;
  readonly replicas?: number;
  readonly standbys?: number;
  /** Default: a few seeds have the journal of a production file. */
  readonly longJournal?: boolean;
  /** No faults at all. */
  readonly calm?: boolean;
  readonly streams?: boolean;
  /** Every cluster begins with members of the old release. */
  readonly mixed?: boolean;
  /** Every seed has requests to books. */
  readonly books?: boolean;
  /** Every seed has copies and reads of the feed. */
  readonly copies?: boolean;
  /** Every seed has a program that registers often, with a connect timeout. */
  readonly restless?: boolean;
  /** The only faults are this many power failures of all replicas, under load (`outages.ts`). */
  readonly outages?: number;
  /** The only faults are those of these trials (`trials.ts`). */
  readonly trials?: readonly Trial[];
  /** The only faults are full disks and absent members, and clients must be answered in time (`fillings.ts`). */
  readonly fillings?: boolean;
  /** The only faults are these. Otherwise the seed is calm. */
  readonly faults?: Partial<FaultOptions>;
  /** Each of the next five replaces what the seed has drawn (`seeds/directed.ts`). */
  readonly load?: Partial<LoadOptions>;
  readonly rollout?: Partial<RolloutPlan>;
  readonly runs?: Partial<Omit<Swarm["runs"], "origin">>;
  readonly writeBlocks?: number;
  readonly ops?: number;
  /** Of all replicas. */
  readonly checksum?: ChecksumImplementation;
  /** Kinds that are left out, by the names of `faultNames`; all other draws stay the same. */
  readonly without?: readonly string[];
  /** What is left out beyond that, once the whole seed has run. */
  readonly cuts?: Cuts | undefined;
}

/** Kinds of faults by name: the field of `FaultOptions`, or of `NetworkOptions`, that rules them. */
export const faultNames = {
  crash: "crashUs",
  ambush: "ambushUs",
  outage: "outageUs",
  relapse: "relapseShare",
  pause: "pauseUs",
  partition: "partitionUs",
  clog: "clogUs",
  "clock-jump": "clockJumpUs",
  "slow-disk": "slowDiskUs",
  rot: "rotUs",
  latent: "latentUs",
  "tail-rot": "tailRotShare",
  "misdirected-read": "misdirectedReadUs",
  "misdirected-write": "misdirectedWriteUs",
  superblock: "superblockUs",
  "disk-error": "diskErrorUs",
  "failed-sync": "failedSyncUs",
  "disk-full": "diskFullUs",
  "disk-loss": "diskLossUs",
  reset: "resetUs",
  stall: "stallUs",
  "start-rot": "startRotShare",
  failover: "failoverUs",
  "raise-ambush": "raiseAmbushShare",
  stop: "stopUs",
  sickness: "sicknessUs",
  handover: "handoverUs",
  /** Without them, such a seed is an ordinary one. */
  trials: "trials",
  /** Likewise. */
  machines: "machines",
  "lost-head": "lostHeadUs",
  "rebuild-gap": "rebuildGapUs",
  echo: "echoShare",
  "stale-read": "staleReadUs",
  "slot-rot": "slotRotUs",
  "zone-rot": "zoneRotUs",
  "misplaced-journal": "misplacedJournalUs",
  "same-disk": "sameDiskShare",
  "stop-rot": "stopRotShare",
  straggler: "stragglerUs",
  reboot: "rebootShare",
  "slow-sync": "slowSyncShare",
  loss: "loss",
  duplication: "duplication",
  reordering: "reordering",
  corruption: "corruption",
  /** No fault, but long. */
  night: "nightUs",
  /** Nor is this: the journal of a production file. */
  "long-journal": "longJournal",
  /** Nor that of an embedded ledger. */
  "compact-journal": "compactJournal",
  /** No fault either: without it, all members run this release from the start. */
  rollout: "rollout",
  /** Nor is this: batches whose transfers have something in common. */
  themes: "themed",
  /** Or this: requests to books. */
  books: "bookShare",
  /** Or this: copies and reads of the feed. */
  copies: "copies",
} as const;

/** Sets the fields of the kinds that are left out to 0. */
function leaveOut<T extends object>(options: T, without: readonly string[]): T {
  const fields = without.map((name) => faultNames[name as keyof typeof faultNames] as string);
  const entries = Object.entries(options).map(([field, value]) => [
    field,
    fields.includes(field) ? 0 : value,
  ]);
  return Object.fromEntries(entries) as T;
}

/** Slots, checkpoint interval and bar: small enough to wrap often, in the relations asserted. */
const journals = [
  { slotCount: 32, checkpointInterval: 4, barOps: 2 },
  { slotCount: 32, checkpointInterval: 6, barOps: 2 },
  { slotCount: 48, checkpointInterval: 12, barOps: 4 },
  { slotCount: 64, checkpointInterval: 20, barOps: 4 },
] as const;

/** The share of the seeds that have a server's journal instead, in which a follower can lag by hundreds of ops. */
const longJournalShare = { ordinary: 0.04, combined: 0.6 };
const { slotCount, checkpointInterval, barOps } = defaultPreset;
const longJournal = { slotCount, checkpointInterval, barOps };

/** Clients of such a seed ask little and often, so that it gets past a checkpoint or two in the usual time. */
const longJournalLoad = { eventsMax: 2, thinkUs: 400_000 };

/** The share of the seeds with one replica that have the journal of an embedded ledger. */
const compactJournalShare = 0.15;

/** A prepare of 255 transfers spills, and one of 2,047 takes a second stride. */
const compactJournalLoad = {
  eventsMax: 4200,
  thinkUs: 400_000,
  mix: { sizePattern: SizePattern.mostlySmall },
};

/** Sorted runs that are drawn for larger requests would have more entries than fit a block. */
const runEventsMax = 400;

/** Few, so that formatted disks are used again. */
const clientsMaxes = [2, 3, 5, 8] as const;

const second = 1_000_000;

/** Index of the stream that draws standbys: beyond those of the replicas. */
const standbyStream = 100;
/** And of the one that draws the constants of sorted runs. */
const runsStream = 101;
/** Many accounts or few, and from the next stream on how many each replica has in memory. */
const accountsStream = 102;

/** Beyond those of the replicas' accounts. */
const nightStream = 120;

/** Whether there are programs with our own client. */
const programsStream = 130;

/** How many entries of the expiry index a pulse examines. */
const pulseStream = 131;

/** Whether the journal is long. */
const journalStream = 132;

/** Whether it is compact. This index picks no seed up to 100, and none of the fixed ones of CI. */
const compactStream = 865;

/** Whether there are books. */
const booksStream = 140;

/** Whether there are copies and reads of the feed. This index picks no seed that a test or `knownSeeds` relies on. */
const copiesStream = 782;

/** A request to books adds about as many index entries as so many transfers. */
const bookEvents = 60;

/** A quarter of the seeds have them. */
function drawBookShare(random: Prng, always = false): number {
  return random.chance(0.25) || always ? random.range(5, 9) / 10 : 0;
}

/** Only one replica of this release can have that journal, so it gives way to whatever asks for more. */
function drawCompact(seed: bigint, overrides: SwarmOverrides): boolean {
  const { replicas = 1, standbys = 0, mixed, rollout, longJournal, without } = overrides;
  if (replicas + standbys > 1 || mixed || rollout || longJournal !== undefined) return false;
  if (without?.includes("compact-journal")) return false;
  return stream(seed, Stream.swarm, compactStream).chance(compactJournalShare);
}

/** Mostly so few that pulses run out of them. */
function drawPulseEntries(random: Prng): number | undefined {
  return random.chance(0.3) ? undefined : logarithmicRange(random, 1, 6);
}

/** Most seeds have none. */
function drawPrograms(random: Prng, clients: number): number {
  return random.chance(0.3) ? random.range(1, Math.min(3, clients)) : 0;
}

/** From two minutes to half an hour. */
function drawNight(random: Prng): number {
  return random.chance(0.6) ? 0 : logarithmicRange(random, 120 * second, 1800 * second);
}

/** Most clusters have none. */
function drawStandbys(seed: bigint, replicaCount: number): number {
  const random = stream(seed, Stream.swarm, standbyStream);
  return replicaCount === 1 || random.chance(0.75) ? 0 : random.range(1, 2);
}

/**
 * Small, so that entries are cut and merged through several levels within a seed. What a seed writes
 * grows with its requests, and so do the blocks: their number is bounded by the grid.
 */
function drawRuns(random: Prng, eventsMax: number, origin: CutPosition): Swarm["runs"] {
  const few = Math.max(2, Math.ceil(eventsMax / 2));
  const many = 16 + 4 * eventsMax;
  return {
    cutRows: logarithmicRange(random, 4, many),
    blockEntriesShort: logarithmicRange(random, few, many),
    blockEntriesLong: logarithmicRange(random, few, many),
    crowdedFilters: random.chance(0.5),
    origin,
  };
}

/** Without some of its faults a cluster gets on faster: the log of a seed with cuts may get longer by this factor. */
const growthMax = 4;

/**
 * The same seed with less. Sizes of the cluster and its streams of randomness stay.
 * @param endUs - How long faults struck in the whole seed: those that are left all get their turn.
 */
export function cutSwarm(swarm: Swarm, cuts: Cuts, endUs: number): Swarm {
  const { clients, ops, safety, earlier = 0, faults } = cuts;
  const { load, opsMin, safetyUs } = swarm;
  const kinds = faults?.kinds ?? messageFaultKinds;
  const without = messageFaultKinds.filter((kind) => !kinds.includes(kind));
  const clientsLeft = Math.min(load.clients, clients ?? load.clients);
  return {
    ...swarm,
    load: { ...load, clients: clientsLeft, programs: Math.min(load.programs, clientsLeft) },
    opsMin: Math.min(opsMin, ops ?? opsMin),
    opsMax: ops ?? growthMax * opsMin,
    safetyUs: Math.min(
      safetyUs,
      Math.max(0, endUs - earlier * second),
      (safety ?? safetyUs) * second,
    ),
    network: leaveOut(swarm.network, without),
    faults: leaveOut(swarm.faults, without),
  };
}

export function drawSwarm(seed: bigint, overrides: SwarmOverrides): Swarm {
  const random = stream(seed, Stream.swarm);
  const drawnReplicas = random.range(1, replicasMax);
  const replicaCount = overrides.replicas ?? drawnReplicas;
  const trials = drawTrials(seed, overrides);
  const combines = trials.some(([kind]) => kind === "combined");
  const busy = overrides.outages !== undefined;
  const calm = busy || overrides.calm === true || overrides.faults !== undefined;
  const isPlain = trials.length === 0 && !calm;
  const share = combines ? longJournalShare.combined : isPlain ? longJournalShare.ordinary : 0;
  const isLong =
    overrides.longJournal ??
    (stream(seed, Stream.swarm, journalStream).chance(share) &&
      !overrides.without?.includes("long-journal"));
  if (trials.length > 0) {
    const without = ["themes", "books", "copies"];
    const calm = { ...overrides, replicas: Math.max(3, replicaCount), calm: true, without };
    return withTrials(drawSwarm(seed, { ...calm, longJournal: isLong, trials: [] }), trials);
  }
  if (drawFillings(seed, overrides)) {
    const calm = { ...overrides, replicas: Math.max(3, replicaCount), calm: true, streams: false };
    return withFillings(drawSwarm(seed, { ...calm, fillings: false }));
  }
  const standbys = overrides.standbys ?? drawStandbys(seed, replicaCount);
  const short = journals[random.below(journals.length)]!;
  const isCompact = drawnReplicas === 1 && isPlain && !isLong && drawCompact(seed, overrides);
  const journal = isCompact ? compactPreset : isLong ? longJournal : short;
  const clientsDrawn = clientsMaxes[random.below(clientsMaxes.length)]!;
  const clientsMax =
    overrides.load?.clientsMax ?? (busy ? Math.max(...clientsMaxes) : clientsDrawn);
  const extraOps = random.below(2 * short.slotCount);
  const opsMin =
    overrides.ops ??
    (isLong
      ? checkpointInterval + 5 * (extraOps + 10)
      : (isCompact ? journal.slotCount : 2 * short.slotCount) + extraOps);

  const without = overrides.without ?? [];
  const streamsDrawn = stream(seed, Stream.socket).chance(0.2);
  const drawnLoad = drawLoad(random, clientsMax);
  const journalLoad = isCompact ? compactJournalLoad : isLong ? longJournalLoad : {};
  const fewAccounts = { ...drawnLoad, ...(busy ? busyLoad : journalLoad) };
  // With few of them all lie in the page that is always in memory.
  const many = stream(seed, Stream.swarm, accountsStream).chance(0.2);
  const { restless = false } = overrides;
  const drawnPrograms = restless
    ? 1
    : drawPrograms(stream(seed, Stream.swarm, programsStream), fewAccounts.clients);
  const bookShare =
    busy || without.includes("books")
      ? 0
      : drawBookShare(stream(seed, Stream.swarm, booksStream), overrides.books);
  const copies =
    !busy &&
    !without.includes("copies") &&
    (overrides.copies === true || stream(seed, Stream.swarm, copiesStream).chance(0.15));
  // Programs do not use books.
  const programsMax = bookShare > 0 ? 1 : drawnPrograms;
  const programs = busy || overrides.streams === false ? 0 : Math.min(drawnPrograms, programsMax);
  const accounts = (many ? 10 : 1) * fewAccounts.accounts;
  // Small pulses would take most ops after large requests.
  const pulseEntriesMax = isCompact
    ? undefined
    : drawPulseEntries(stream(seed, Stream.swarm, pulseStream));
  const themed = !without.includes("themes");
  const isNarrow = themed && !isCompact && new Themes(seed).narrow;
  const eventsMax = isNarrow ? narrowEventsMax : fewAccounts.eventsMax;
  const load = {
    ...fewAccounts,
    accounts,
    eventsMax,
    themed,
    programs,
    restless,
    pulseEntriesMax,
    bookShare,
    copies,
    ...overrides.load,
  };
  const replicas: ReplicaOptions[] = [];
  for (let index = 0; index < replicaCount + standbys; index += 1) {
    const drawn = drawReplica(stream(seed, Stream.swarm, index + 1), load.eventsMax);
    const more = stream(seed, Stream.swarm, accountsStream + 1 + index);
    const cacheAccountsBytes = accountCaches[more.below(3)]!;
    const longPrepareSize = longPrepareSizes[more.below(3)]!;
    const checksum = overrides.checksum ?? drawn.checksum;
    const grouping = drawn.grouping && !busy;
    const timing = busy ? { ...drawn.timing, writeUs: busyWriteUs } : drawn.timing;
    const pageCache = more.chance(0.4);
    const cacheFiltersBytes = filterCaches[more.below(filterCaches.length)]!;
    const memory = { ...drawn.memory, cacheAccountsBytes, cacheFiltersBytes };
    const runs = { ...drawn.runs, writeBlocks: overrides.writeBlocks ?? drawn.runs.writeBlocks };
    replicas.push({
      ...drawn,
      memory,
      runs,
      longPrepareSize,
      checksum,
      grouping,
      timing,
      pageCache,
    });
  }
  const isPlainStart = calm || isCompact || without.includes("rollout");
  const rolloutKind = overrides.mixed ? "mixed" : isPlainStart ? "none" : "drawn";
  const rollout = {
    ...drawRollout(stream(seed, Stream.rollout), rolloutKind, bookShare > 0 || copies),
    ...overrides.rollout,
  };
  const safetyUs = random.range(60, 600) * second;
  const network = drawNetwork(random, calm);
  const origin =
    calm || !isPlainRollout(rollout)
      ? positionZero
      : drawOrigin(stream(seed, Stream.rollout, 2), network.loss);
  return {
    replicaCount,
    standbys,
    streams: overrides.streams ?? (streamsDrawn || load.programs > 0),
    preset: { ...journal, clientsMax, blockSize, pageSize, formatVersion },
    runs: {
      ...drawRuns(
        stream(seed, Stream.swarm, runsStream),
        (isCompact ? runEventsMax : load.eventsMax) + (bookShare > 0 ? bookEvents : 0),
        origin,
      ),
      ...overrides.runs,
    },
    load,
    opsMin,
    opsMax: opsMin,
    safetyUs,
    nightUs:
      busy || without.includes("night") ? 0 : drawNight(stream(seed, Stream.swarm, nightStream)),
    network: { ...leaveOut(network, without), ...(busy ? busyNetwork : {}) },
    faults: leaveOut(
      calm ? { ...noFaults, ...overrides.faults } : drawFaults(seed, random, replicaCount),
      without,
    ),
    trials,
    rollout,
    replicas,
  };
}

function drawLoad(random: Prng, clientsMax: number): LoadOptions {
  return {
    clientsMax,
    clients: clientsMax + (random.chance(0.3) ? random.range(1, 2) : 0),
    programs: 0,
    accounts: random.range(2, 40),
    eventsMax: logarithmicRange(random, 1, random.chance(0.1) ? 400 : 40),
    thinkUs: logarithmicRange(random, second / 2, 30 * second),
    burst: random.chance(0.3) ? 0 : random.range(1, 9) / 10,
    retryUs: logarithmicRange(random, second / 4, 4 * second),
  };
}

/**
 * For power failures: on all disks the same few prepares are on their way nearly always, some of them of
 * several sectors.
 */
const busyWriteUs = 3000;
const busyNetwork = { delayMinUs: 50, delayMeanUs: 100 } as const;
const busyLoad = { eventsMax: 40, thinkUs: 1000, burst: 0.9, retryUs: second / 4 } as const;

const accountCaches = [0, 4 * 4096, 2 ** 30] as const;

/** No filter, one and a half, ten, or all. */
const filterCaches = [0, 6 * 2304, 40 * 2304, 2 ** 30] as const;

/** All prepares are long, those of a few events, or none. */
const longPrepareSizes = [0, 1024, 2 ** 20] as const;

function drawReplica(
  random: Prng,
  eventsMax: number,
): Omit<ReplicaOptions, "longPrepareSize" | "pageCache"> {
  const ssd = random.chance(0.7);
  const unit = ssd ? 100 : 5000;
  return {
    memory: {
      cacheGridBytes: random.below(4) * 512 * 1024,
      cacheAccountsBytes: 0,
      recentBlocks: random.below(3) * 4,
      pageCopyBytes: 1024 * 1024,
      messagesLarge: random.range(12, 16),
      repliesLarge: random.range(2, 3),
      messagesSmall: random.range(48, 96),
      // Small, since all memory is zeroed at every start. An op's rows are few where requests are small.
      opRowsMax: eventsMax > 40 ? 8192 : 2048,
      // A client has one request at a time, and a few that crashed may have left one.
      requestQueueMax: 16,
      slabSizeLog2: 12,
    },
    runs: {
      kernels: random.chance(0.5) ? portableRunKernels : runKernels(),
      writeBlocks: logarithmicRange(random, 8, 96),
      // Those of most requests; larger ones take several rounds.
      roundIds: 128,
    },
    grouping: random.chance(0.6),
    checksum: random.chance(0.02) ? "portable" : "native",
    turnUs: random.range(1, 300),
    driftPpm: random.range(-200, 200),
    skewUs: random.range(-second, second),
    timing: {
      readUs: logarithmicRange(random, unit, unit * 4),
      writeUs: logarithmicRange(random, unit, unit * 4),
      syncUs: logarithmicRange(random, unit, unit * 20),
    },
  };
}

function drawNetwork(random: Prng, calm: boolean): NetworkOptions {
  const delayMinUs = logarithmicRange(random, 50, 20_000);
  const some = (probability: number, max: number): number =>
    calm || !random.chance(probability) ? 0 : random.range(1, max) / 1000;
  return {
    delayMinUs,
    delayMeanUs: logarithmicRange(random, 20, 20_000),
    loss: some(0.5, random.chance(0.2) ? 300 : 50),
    duplication: some(0.5, 50),
    reordering: some(0.5, 200),
    corruption: some(0.3, 10),
    linkMessagesMax: random.range(8, 64),
  };
}

const noFaults: FaultOptions = {
  crashUs: 0,
  powerShare: 0,
  ambushUs: 0,
  outageUs: 0,
  downMeanUs: second,
  relapseShare: 0,
  downMax: 0,
  pauseUs: 0,
  pauseMeanUs: second,
  partitionUs: 0,
  partitionMeanUs: second,
  clogUs: 0,
  clogMeanUs: second,
  clockJumpUs: 0,
  clockJumpMaxUs: 0,
  slowDiskUs: 0,
  rotUs: 0,
  latentUs: 0,
  tailRotShare: 0,
  misdirectedReadUs: 0,
  misdirectedWriteUs: 0,
  superblockUs: 0,
  diskErrorUs: 0,
  failedSyncUs: 0,
  diskFullUs: 0,
  diskLossUs: 0,
  resetUs: 0,
  stallUs: 0,
  startRotShare: 0,
  failoverUs: 0,
  raiseAmbushShare: 0,
  stopUs: 0,
  sicknessUs: 0,
  handoverUs: 0,
  lostHeadUs: 0,
  rebuildGapUs: 0,
  echoShare: 0,
  staleReadUs: 0,
  ...noWideFaults,
};

function drawFaults(seed: bigint, random: Prng, replicaCount: number): FaultOptions {
  /** Mean time between two, or never. */
  const every = (probability: number, minSeconds: number, maxSeconds: number): number => {
    const drawn = logarithmicRange(random, minSeconds * second, maxSeconds * second);
    return random.chance(probability) ? drawn : 0;
  };
  const spare = replicaCount - quorumsFor(replicaCount).viewChange;
  return {
    crashUs: every(0.7, 3, 40),
    powerShare: random.range(0, 4) / 4,
    ambushUs: every(0.6, 0.5, 10),
    outageUs: every(0.3, 20, 200),
    downMeanUs: logarithmicRange(random, second / 10, 60 * second),
    relapseShare: random.chance(0.5) ? 0 : random.range(1, 5) / 10,
    downMax: random.chance(0.3) ? replicaCount : Math.max(1, spare),
    pauseUs: every(0.4, 3, 40),
    pauseMeanUs: logarithmicRange(random, second / 100, 10 * second),
    partitionUs: every(0.4, 5, 60),
    partitionMeanUs: logarithmicRange(random, second / 10, 90 * second),
    clogUs: every(0.4, 2, 30),
    clogMeanUs: logarithmicRange(random, second / 100, 10 * second),
    clockJumpUs: every(0.3, 5, 60),
    clockJumpMaxUs: logarithmicRange(random, second / 1000, 3600 * second),
    slowDiskUs: every(0.3, 5, 60),
    rotUs: every(0.4, 2, 20),
    latentUs: every(0.4, 2, 20),
    tailRotShare: random.chance(0.6) ? 0 : random.range(1, 5) / 10,
    misdirectedReadUs: every(0.3, 3, 30),
    misdirectedWriteUs: every(0.3, 5, 60),
    superblockUs: every(0.3, 5, 60),
    diskErrorUs: every(0.3, 10, 100),
    diskFullUs: every(0.3, 5, 60),
    diskLossUs: every(0.3, 10, 100),
    resetUs: every(0.5, 1, 20),
    failedSyncUs: every(0.3, 5, 60),
    stallUs: every(0.3, 3, 30),
    startRotShare: random.chance(0.6) ? 0 : random.range(2, 8) / 10,
    failoverUs: every(0.3, 2, 20),
    raiseAmbushShare: random.chance(0.3) ? 0 : random.range(3, 9) / 10,
    stopUs: drawStopUs(seed, replicaCount),
    ...drawSickFaults(seed, replicaCount),
    ...drawAmnesia(seed, replicaCount),
    staleReadUs: drawStaleReadUs(seed, replicaCount),
    ...drawWideFaults(seed, replicaCount),
  };
}
