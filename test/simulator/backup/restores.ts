/**
 * Reads and restores a backup with the real code, and compares the results with the model. It has its own loop, so the
 * seed's time stands still meanwhile. Three depths, each ten times as costly as the one before:
 *
 *   a range's ends   have the right op for their time
 *   a plan           reads all files for a moment, and ends at the right op with the right checksum
 *   a rebuild        gives a data file on which a server answers every query as the reference ledger does
 */
import { BackupError } from "../../../src/backup/backup-error.ts";
import { type Catalog, readCatalog } from "../../../src/backup/catalog.ts";
import type { Moment } from "../../../src/backup/names.ts";
import { type Plan, planRestore, type Until } from "../../../src/backup/plan.ts";
import { rebuild } from "../../../src/backup/rebuild.ts";
import { FinalState } from "../checkers/final-state.ts";
import { Money } from "../checkers/money.ts";
import { hex } from "../checkers/prepare.ts";
import { PlaceState } from "../place.ts";
import { holdLog, StateQuery } from "../state-query.ts";
import { Cluster } from "./cluster.ts";
import type { Image } from "./data-files.ts";
import type { FileSystem } from "./file-system.ts";
import type { History, State } from "./history.ts";
import { fail, Loop, second } from "./loop.ts";
import { Process } from "./process.ts";
import { folderPath, type World } from "./world.ts";

export interface Planned extends State {
  readonly plan: Plan;
}

/** The folder, or its copy. */
export interface Site {
  readonly name: string;
  /** Those of the clusters that its files may come from, oldest first. */
  readonly histories: ReadonlySet<History>;
  /** Damage from before this time excuses nothing. */
  readonly seenUntilUs: number;
}

function asRefusal(error: unknown): BackupError {
  if (error instanceof BackupError) return error;
  throw error;
}

export class Restores {
  private constructor(
    private readonly world: World,
    private readonly site: Site,
    private readonly host: Process,
    private readonly catalog: Catalog | BackupError,
  ) {}

  static async open(world: World, site: Site, disk: FileSystem): Promise<Restores> {
    const host = new Process(new Loop(world.loop.nowUs), disk, world.random("restores"));
    host.shortShare = 0.1;
    const catalog = await host.loop.run(readCatalog({ path: folderPath, host }).catch(asRefusal));
    return new Restores(world, site, host, catalog);
  }

  get ranges(): Catalog["ranges"] {
    return this.catalog instanceof BackupError ? [] : this.catalog.ranges;
  }

  get problems(): readonly string[] {
    return this.catalog instanceof BackupError ? [this.catalog.message] : this.catalog.problems;
  }

  get text(): string {
    const ranges = this.ranges.map(
      ({ first, last }) => `ops ${first.op} to ${last.op} (${first.time} to ${last.time})`,
    );
    return [ranges.join(", ") || "nothing", ...this.problems.slice(0, 1)].join("; ");
  }

  covers(time: bigint): boolean {
    return this.ranges.some(({ first, last }) => first.time <= time && time <= last.time);
  }

  /** Whether it restores every op that the other does. */
  hasOpsOf(other: Restores): boolean {
    return other.ranges.every((range) =>
      this.ranges.some(({ first, last }) => first.op <= range.first.op && range.last.op <= last.op),
    );
  }

  /** Fails unless this op was a ledger's last at this time. */
  stateAt({ op, time }: Moment, checksum?: string): State {
    const { histories, name } = this.site;
    const history = [...histories].find(
      (one) => one.wasAt(op, time) && (checksum === undefined || one.has(op, checksum)),
    );
    if (history === undefined) {
      const right = [...histories].flatMap((one) => one.opAt(time) ?? []).join(" or ");
      fail(`wrong books: ${name} has op ${op} for ${time}, which is not the ledger's op ${right}`);
    }
    if (time > history.closedUntilNs) history.closedUntilNs = time;
    return { history, op };
  }

  /** A reported moment: often the end of a range, the time of an op, or the nanosecond before it. */
  drawMoment({ first, last }: Catalog["ranges"][number]): Until {
    const random = this.world.random("restores");
    const op = random.chance(0.15) ? first.op : random.range(first.op, last.op);
    const { history } = this.stateAt(last);
    const near = history.timeOf(op) - BigInt(random.below(2));
    const time = random.chance(0.3) ? last.time : near;
    // A restore takes a time before the first request for a mistyped date.
    const isEmpty = history.timeOf(history.opAt(time) ?? last.op) < 1_000_000_000n;
    return time < first.time || isEmpty || random.chance(0.3) ? { op } : { time };
  }

  /**
   * @param until - A reported moment. Null: the latest, which it may refuse if `mayRefuse`.
   * @returns Null for a refusal that has an excuse.
   */
  async plan(until: Until | null, mayRefuse = false): Promise<Planned | null> {
    const { catalog, host, site, world } = this;
    const wanted =
      until === null ? "its latest moment" : "op" in until ? `op ${until.op}` : `${until.time}`;
    host.damagedFiles.length = 0;
    const plan =
      catalog instanceof BackupError
        ? catalog
        : await host.loop.run(planRestore(catalog, until, () => {}).catch(asRefusal));
    if (plan instanceof BackupError) {
      const isExcused = host.damagedFiles.some(({ damagedUs }) => damagedUs! >= site.seenUntilUs);
      if (isExcused) world.reach("refusal excused by damage");
      if (isExcused || mayRefuse) return null;
      fail(`${site.name} reports ${this.text}, but refuses ${wanted}: ${plan.message}`);
    }
    const { op, checksum } = plan.last;
    const target = until ?? { time: this.ranges.at(-1)!.last.time };
    if ("op" in target && op !== target.op)
      fail(`wrong books: ${site.name} has op ${op} for ${wanted}`);
    const time = "time" in target ? target.time : plan.time;
    world.reach("moment planned");
    world.note("ok", "planned", `${wanted} of ${site.name}: op ${op}`);
    return { ...this.stateAt({ op, time }, hex(new Uint8Array(checksum.slice().buffer), 0)), plan };
  }

  async rebuild({ plan }: Planned, replica: number | "alone"): Promise<Image> {
    const path = "/restored";
    await this.host.loop.run(rebuild({ plan, path, replica, onProgress: () => {} }));
    return this.host.dataFiles.get(path)!;
  }

  /** Starts a server on the rebuilt file. It may expire holds by itself, and the model follows that. */
  async compare(planned: Planned): Promise<void> {
    const { world } = this;
    const { loop } = this.host;
    const who = `op ${planned.op} from ${this.site.name}`;
    const image = await this.rebuild(planned, "alone");
    const history = planned.history.fork(planned.op);
    if (history.expiredHolds > 0) world.reach("expired holds rebuilt");
    const cluster = new Cluster(world, loop, history, [image], world.random("restores"));
    try {
      const place = cluster.places[0]!;
      const limitUs = loop.nowUs + 30 * second;
      for (let rested = -1; place.state !== PlaceState.up || rested !== place.parts!.replica.op;) {
        if (loop.nowUs > limitUs) fail(`a server on ${who} does not come to rest`);
        rested = place.parts?.replica.commitMin ?? -1;
        await loop.run(loop.sleep(second / 10));
      }
      const later = history.prepares.slice(planned.op).flatMap(({ requests }) => requests);
      if (place.parts!.replica.op !== history.head || later.some(({ client }) => client !== "")) {
        fail(`wrong books: a server on ${who} has ${place.parts!.replica.op} ops`);
      }
      holdLog(place);
      const query = new StateQuery(place, () => loop.queue.runNext());
      new FinalState(history.ledger, new Money(fail), fail).compare(who, query.run.bind(query));
      world.reach("moment rebuilt");
    } finally {
      cluster.end();
    }
  }

  /** Checks the ends of all ranges, and plans so many moments. @returns The last plan. */
  async sample(count: number): Promise<Planned | null> {
    const { ranges, world } = this;
    for (const { first, last } of ranges) {
      this.stateAt(first);
      this.stateAt(last);
    }
    if (count > 0 && ranges.length > 1) world.reach("several ranges");
    let planned: Planned | null = null;
    for (let left = count; left > 0 && ranges.length > 0; left -= 1) {
      const range = ranges[world.random("restores").below(ranges.length)]!;
      planned = (await this.plan(this.drawMoment(range))) ?? planned;
    }
    return planned;
  }
}
