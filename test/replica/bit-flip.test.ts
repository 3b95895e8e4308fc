/**
 * Bits flip in the file of a stopped replica, in any byte. `inspect` names each place. A start
 * refuses and names it too; or it heals the place; or what it serves is right in every query and
 * every repeated reply, until a request needs the place: then it stops, and names it. Bytes that nobody reads are
 * tried as well: `file-map.ts` says which they are, and why.
 *
 * PACIOLI_TABLE=1 prints how many flips each kind of place took.
 */
import { afterAll, describe, expect, test } from "vitest";
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { sectorSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { IntegrityCheck } from "../../src/storage/checkpoint/integrity-check.ts";
import { BlockType, blockName } from "../../src/storage/format.ts";
import type { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { Scrubber } from "../../src/storage/scrubber.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { inspectSuperblock } from "../../src/wal/inspect.ts";
import { encodeArray, idCodec } from "../reference/codec.ts";
import { encodeRequest, executeRequest, Operation } from "../reference/operations.ts";
import { ReusedMemory, ReusingIo } from "../support/reused-memory.ts";
import { everyNth, sized, sweep } from "../support/sweeps.ts";
import type { MemoryFileIo } from "../wal/memory-file-io.ts";
import { verifyDataFile } from "../wal/verify-file.ts";
import { CrashRun } from "./crash-run.ts";
import {
  blockKindNames,
  blocksOf,
  deadKinds,
  type Fate,
  mapFile,
  PartsRead,
  type Region,
  readerOf,
} from "./file-map.ts";
import { Harness, TestTime, tinyFormat, tinyRuns } from "./harness.ts";
import { JudgementError } from "./judge.ts";
import { Log } from "./log.ts";

/** Larger blocks than in crash tests: each of them is flipped, and read for every flip. */
const runs = { ...tinyRuns, cutRows: 300, blockEntriesShort: 600, blockEntriesLong: 400 };

const reused = new ReusedMemory();
const layout = new DataFileLayout(tinyFormat);

/** A file at rest, and what a replica must make of it. */
class Specimen {
  readonly image: MemoryFileIo;
  readonly regions: readonly Region[];
  readonly opLast: number;
  readonly checkpointOp: number;
  private readonly run: CrashRun;
  /** Several blocks of a run can share a grid block. By the name of each: that of the first, which `inspect` uses. */
  private readonly firstNames = new Map<string, string>();

  /**
   * @param rounds - Of requests, before a clean stop.
   * @param last - Clients, by their place, that then ask for something, one after the other.
   */
  constructor(seed: number, rounds: number, eventsMax: number, last: readonly number[]) {
    let image: MemoryFileIo | null = null;
    this.run = new CrashRun({
      seed,
      crashes: 0,
      roundsLast: rounds,
      eventsMax,
      runs,
      wrap: (io) => {
        image = io;
        return Object.assign(io, { beforeCrash: () => {} });
      },
    });
    const harness = this.run.run();
    // The log should end four ops above a checkpoint, however many requests were reads.
    const end = () => (harness.replica.op + last.length) % tinyFormat.checkpointInterval;
    while (last.length > 0 && end() !== 4) this.ask(harness, 1, [0]);
    this.ask(harness, eventsMax, last);
    harness.stop();
    this.image = image!;
    this.opLast = harness.replica.commitMin;
    this.checkpointOp = harness.parts.superblock.checkpointOp;
    const blocks: BlockRequest[] = [];
    const atStart = new PartsRead();
    const whenAsked = new PartsRead();
    let starts = true;
    const opened = this.start(this.image.clone(seed), ({ storage }) => {
      const { grid } = storage;
      const readPart = grid.readPart.bind(grid);
      grid.readPart = (completion, buffer, bufferAt, address, partAt, length) => {
        (starts ? atStart : whenAsked).add(address, partAt, length);
        readPart(completion, buffer, bufferAt, address, partAt, length);
      };
      // What the checkpoint refers to, before replay goes beyond it.
      const open = storage.open.bind(storage);
      storage.open = (root, onDone) => {
        open(root, (error) => {
          blocks.push(...blocksOf(storage.state));
          for (const part of storage.state.indexes.indexes.flatMap((index) => index.runs)) {
            const { run } = part;
            const nameOf = (block: number): string =>
              blockName(run.refs.address(block), BlockType.run, run.index, block, 1);
            for (let block = 0; block < part.blocks; block += 1)
              this.firstNames.set(nameOf(block), nameOf(run.firstSheet(block)));
          }
          onDone(error);
        });
      };
    });
    expect(opened.open()).toBe(true);
    starts = false;
    expect(this.served(opened)).toBe(true);
    this.regions = mapFile(this.image, opened.parts, blocks, atStart, whenAsked);
  }

  private ask(harness: Harness, events: number, clients: readonly number[]): void {
    const { judge, workload } = this.run;
    for (const index of clients) {
      const { operation, body } = workload.createTransfers(events);
      harness.deliver(this.run.clients[index]!.request(operation, body));
      harness.settle();
      judge.takeReplies(harness, this.run.clients);
    }
    judge.verify(harness);
  }

  /** A replica that stops names the run block that it needed, which may be any in the damaged grid block. */
  withFirstName(cause: string | null): string {
    const name = /grid block \d+ \([^)]*\)/;
    return (cause ?? "served").replace(name, (found) => this.firstNames.get(found) ?? found);
  }

  flipped(flips: readonly Flip[]): MemoryFileIo {
    const disk = this.image.clone(flips[0]!.at);
    for (const { at, bit } of flips) disk.flip(at, bit);
    return disk;
  }

  /** A replica over the disk, not opened; it prepares nothing by itself. */
  start(disk: MemoryFileIo, onComposed: (parts: ReplicaParts) => void = () => {}): Harness {
    return new Harness(disk, new Log(), new TestTime(), {
      reused,
      runs,
      onComposed: (parts) => {
        parts.stateMachine.transferDue = () => false;
        onComposed(parts);
      },
    });
  }

  /** An open replica at rest. */
  openClone(): { readonly harness: Harness; readonly disk: MemoryFileIo } {
    const disk = this.image.clone(1);
    const harness = this.start(disk);
    expect(harness.open()).toBe(true);
    harness.settle();
    return { harness, disk };
  }

  /**
   * Asks an open replica for everything: false when it stopped instead of answering. Throws if an
   * answer is wrong.
   */
  served(harness: Harness): boolean {
    expect(harness.replica.commitMin).toBe(this.opLast);
    try {
      this.run.judge.compareState(harness);
      this.run.judge.verifyRepeats(harness, this.run.clients);
      this.compareLookups(harness);
    } catch (error) {
      if (error instanceof JudgementError || harness.fatal === null) throw error;
      expect(String(error)).toContain(harness.fatal);
    }
    return harness.fatal === null;
  }

  /** Looks every id up that a transfer may have. */
  private compareLookups(harness: Harness): void {
    const { judge, workload } = this.run;
    const ids = Array.from({ length: workload["nextTransfer"] }, (_, index) => BigInt(index));
    for (let from = 0; from < ids.length; from += lookupMax) {
      const events = encodeArray(idCodec, ids.slice(from, from + lookupMax));
      const body = encodeRequest(Operation.lookupTransfers, [events]);
      const found = harness.query(Operation.lookupTransfers, body);
      const expected = executeRequest(judge.state.reference, Operation.lookupTransfers, body, 0n);
      if (Buffer.compare(found, expected) !== 0) throw new JudgementError("transfers by id differ");
    }
  }
}

/** Ids that are looked up at a time. */
const lookupMax = 4000;

/** What `inspect integrity` says of the file: the names of all damaged places. */
function inspect(disk: MemoryFileIo): string[] {
  return verifyDataFile(readerOf(disk)).map(({ place }) => place);
}

/** The same for the grid. */
function inspectGrid(disk: MemoryFileIo): string[] {
  reused.begin();
  const { current } = inspectSuperblock(readerOf(disk));
  const check = new IntegrityCheck(
    {
      io: new ReusingIo(disk, reused),
      file: 0,
      gridAt: layout.gridAt,
      gridBlocksMax: Math.floor((disk.sizeBytes - layout.gridAt) / layout.blockSize),
      cluster: layout.options.cluster,
      runs: { ...runs, barOps: layout.options.barOps },
    },
    current!.storageRoot,
  );
  let names: string[] | null = null;
  check.run(
    () => {},
    ({ damaged, problems }) => {
      names = [...damaged.map(({ name }) => name), ...problems];
    },
  );
  disk.run();
  return names!;
}

/** One bit of a region. */
interface Flip {
  readonly region: Region;
  readonly at: number;
  readonly bit: number;
}

/** Tries flips in regions of one kind; throws unless the regions' fate is what follows. */
function tryFlips(specimen: Specimen, flips: readonly Flip[]): void {
  const { fate } = flips[0]!.region;
  const disk = specimen.flipped(flips);
  const places = [...new Set(flips.map(({ region }) => region.place))].sort();
  const names = flips[0]!.at < layout.gridAt ? inspect(disk) : inspectGrid(disk);
  expect(names.sort()).toEqual(fate === "dead" ? [] : places);
  const harness = specimen.start(disk);
  if (harness.open()) {
    expect(fate).not.toBe("refuses");
    const served = specimen.served(harness);
    if (fate !== "stops") expect(served).toBe(true);
    else expect(specimen.withFirstName(harness.fatal)).toContain(places[0]);
    if (fate === "heals") expect(inspect(disk)).toEqual([]);
  } else {
    expect(fate).toBe("refuses");
    const cause = specimen.withFirstName(harness.error ?? harness.fatal);
    expect(cause.toLowerCase()).toContain(places[0]!.toLowerCase());
  }
}

/**
 * In how many regions of a kind a bit is flipped before one start. Who refuses or stops names the first damage, so
 * each is tried alone. Harmless flips are harmless together as well, which is more than alone, and `inspect` names
 * each of them; of the superblock two copies must be left.
 */
function regionsTogether({ kind, fate }: Region): number {
  if (fate === "refuses" || fate === "stops") return 1;
  return kind === "superblock copy" ? 2 : 8;
}

/** Flips of one kind of region. */
interface Tally {
  readonly fate: Fate;
  readonly bytes: number;
  flips: number;
}

const tallies = new Map<string, Tally>();

/** How many places of each region of a kind are tried: of its edges, and anywhere in it. */
type Effort = readonly [kind: string, edgesMax: number, anywhere: number];

/** Of the places and regions of each kind, the sample tries one in so many, and always some. */
const part = 8;

function tryKinds(specimen: Specimen, efforts: readonly Effort[], random: Prng): void {
  for (const [kind, edgesAll, anywhereAll] of efforts) {
    const edgesMax = sized(Math.ceil(edgesAll / part), edgesAll);
    const anywhere = sized(Math.ceil(anywhereAll / part), anywhereAll);
    const ofKind = specimen.regions.filter((region) => region.kind === kind);
    const regions = everyNth(part, ofKind);
    const bytes = ofKind.reduce((sum, { from, to }) => sum + to - from, 0);
    const rounds: Flip[][] = [];
    for (const region of regions) {
      const places = new Set([region.from, region.to - 1]);
      const edges = [...region.edges];
      while (edges.length > edgesMax) edges.splice(random.below(edges.length), 1);
      for (const edge of edges) places.add(edge);
      for (let count = 0; count < anywhere; count += 1) {
        places.add(random.range(region.from, region.to - 1));
      }
      for (const [round, at] of [...places].entries()) {
        rounds[round] ??= [];
        rounds[round].push({ region, at, bit: random.below(8) });
      }
      const tally = tallies.get(kind) ?? { fate: region.fate, bytes, flips: 0 };
      expect(tally.fate).toBe(region.fate);
      tally.flips += places.size;
      tallies.set(kind, tally);
    }
    for (const flips of rounds) {
      const together = regionsTogether(flips[0]!.region);
      for (let from = 0; from < flips.length; from += together) {
        tryFlips(specimen, flips.slice(from, from + together));
      }
    }
  }
}

const superblock: readonly Effort[] = [["superblock copy", 34, 24]];
const journal: readonly Effort[] = [
  ["redundant header", 2, 2],
  ["prepare in the log", 24, 16],
  ["empty prepare slot", 6, 2],
  ["header of an older prepare", 3, 2],
  ["body of an older prepare", 2, 2],
  ["padding of a prepare", 0, 1],
];
const replies: readonly Effort[] = [
  ["reply that a client may ask for", 24, 24],
  ["reply that the log makes again", 16, 8],
  ["empty reply slot", 2, 6],
  ["padding of a reply", 1, 2],
];
/** Of runs there are many blocks, all alike. */
const grid: readonly Effort[] = blockKindNames.map((kind) =>
  /run|filters/.test(kind) ? [kind, 2, 1] : [kind, 34, 30],
);
const dead: readonly Effort[] = Object.keys(deadKinds).map((kind) => [kind, 1, 1]);
const all = [...superblock, ...journal, ...replies, ...grid, ...dead];

describe("a flipped bit", sweep, () => {
  /**
   * With checkpoints, a full journal, and a log above the checkpoint; with replies that nothing but
   * their zone has (three clients fall silent), and with one that the log has as well. The log is
   * too short for the replay to freeze the next checkpoint.
   */
  const old = new Specimen(3, 73, 280, [3, 1, 2, ...Array<number>(8).fill(0), 3]);
  /** Its replay needs no filter of account ids, unlike that of `old`. */
  const unfiltered = new Specimen(6, 73, 280, [3, 1, 2, ...Array<number>(8).fill(0), 3]);
  /** A few ops after it was formatted. */
  const young = new Specimen(2, 1, 10, []);
  const random = new Prng(1);

  test("has its place in one region, and regions of every kind are tried", () => {
    const kinds = new Set<string>();
    for (const { regions, image } of [old, unfiltered, young]) {
      let end = 0;
      for (const { kind, fate, from, to } of regions) {
        expect(from).toBe(end);
        end = to;
        kinds.add(kind);
        expect(kind in deadKinds).toBe(fate === "dead");
      }
      expect(end).toBe(image.sizeBytes);
    }
    expect([...kinds].sort()).toEqual(all.map(([kind]) => kind).sort());
    expect(old.opLast).toBe(old.checkpointOp + 4);
    expect(young.checkpointOp).toBe(0);
    const needed = old.regions.filter(({ kind }) => kind === "reply that a client may ask for");
    expect(needed.length).toBeGreaterThanOrEqual(3);
    const rows = old.regions.filter(({ place }) => /\(transfers rows/.test(place));
    expect(rows[0]?.place, "a packed block").toContain("(transfers rows 0–1019)");
    expect(needed.some(({ from, to }) => to - from > sectorSize)).toBe(true);
  });

  test("in a superblock copy is healed", () => tryKinds(old, superblock, random));
  test("in the journal is healed, or the start refuses and names the slot", () => {
    tryKinds(old, journal, random);
  });
  test("in the client replies does no harm, or the start refuses and names the slot", () => {
    tryKinds(old, replies, random);
  });
  test("in the grid makes the start refuse, or stops who reads it, and the block is named", () => {
    tryKinds(old, grid, random);
    const ofFilters = grid.filter(([kind]) => kind.includes("filters"));
    tryKinds(unfiltered, ofFilters, random);
  });
  test("in bytes that nobody reads does no harm", () => tryKinds(old, dead, random));
  test("in a file that was formatted a moment ago is no different", () => {
    tryKinds(
      young,
      all.map(([kind]) => [kind, 1, 1]),
      random,
    );
  });

  test("was tried often enough", () => {
    let flips = 0;
    for (const tally of tallies.values()) flips += tally.flips;
    expect(flips).toBeGreaterThan(sized(200, 2200));
  });

  test("in the grid of a running replica is found by the scrubber, and never served", () => {
    const { state, grid: blocks } = old.openClone().harness.parts.storage;
    const live = blocksOf(state).filter(({ ref }) => !blocks.isUnwritten(ref[0]!));
    let stopped = 0;
    for (const { ref, type, table, first, count } of everyNth(part, live)) {
      const address = ref[0]!;
      const name = blockName(address, type, table, first, count);
      for (let flip = 0; flip < 2; flip += 1) {
        const { harness, disk } = old.openClone();
        disk.flip(layout.blockAt(address) + random.below(layout.blockSize), random.below(8));
        expect(scrub(harness, disk)).toEqual([name]);
        if (old.served(harness)) continue;
        expect(old.withFirstName(harness.fatal)).toContain(name);
        stopped += 1;
      }
    }
    const regions = old.regions.filter(({ kind }) => blockKindNames.includes(kind));
    expect(live.length).toBe(new Set(regions.map(({ place }) => place)).size);
    expect(stopped).toBeGreaterThan(0);
  });

  test("in the grid is told by a replica without others, each once, and it goes on", () => {
    const { harness, disk } = old.openClone();
    const { storage, replica } = harness.parts;
    const live = blocksOf(storage.state).filter(({ ref }) => !storage.grid.isUnwritten(ref[0]!));
    for (const { ref } of live.slice(0, 2)) disk.flip(layout.blockAt(ref[0]!) + 5000, 3);
    const told = (): string[] => harness.notes.filter((note) => note.includes("is damaged"));
    const pass = 500 + 4 * (live.length + 2 * layout.slotCount);
    for (let tick = 0; tick < 3 * pass; tick += 1) {
      (harness.time as TestTime).now += 10_000_000n;
      replica.tick();
      disk.run();
    }
    expect(told().length).toBe(2);
    expect(told()[0]).toMatch(/^grid block \d+ \(.*no other replica has a copy.*Do not restart/);
    expect(harness.fatal).toBeNull();
  });
});

/** Names of the damaged blocks that a pass over the grid finds. */
function scrub(harness: Harness, disk: MemoryFileIo): string[] {
  const names: string[] = [];
  const scrubber = new Scrubber(harness.parts.storage, ({ name }) => names.push(name));
  scrubber.begin(1);
  while (scrubber.running) {
    scrubber.read(1);
    disk.run();
  }
  return names;
}

afterAll(() => {
  if (process.env["PACIOLI_TABLE"] === undefined) return;
  const lines = [...tallies].map(([kind, { fate, bytes, flips }]) => {
    return `| ${kind} | ${bytes} | ${flips} | ${fate === "dead" ? `dead: ${deadKinds[kind]}` : fate} |`;
  });
  console.log(["| Place | Bytes | Flips | The start |", ...lines].join("\n"));
});
