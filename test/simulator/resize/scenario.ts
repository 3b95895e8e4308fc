/**
 * One seed of `simulate --resize`. A ledger lives through several clusters, under load, crashes and cut links:
 *
 *   serve ▶ stop some replicas and resize from their files │ lose a file and promote the standby ▶ serve ▶ …
 *
 * One model spans all of them, so an op that any replica has executed must stay. The operator is careless: a resize is
 * tried with any set of files, while the other replicas keep running. It may refuse, but must not lose an op. It
 * may change the format too, and the power may fail while it retires the old files.
 *
 * Disks are not damaged. test/restore/reformat.test.ts kills the real command between its steps.
 */
import type { NewFormat } from "../../../src/backup/reformat.ts";
import { quorumsFor } from "../../../src/consensus/membership/quorums.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { reachesOf } from "../../../src/tools/restore/choose.ts";
import type { FileSource } from "../../../src/tools/restore/file-source.ts";
import { riskOfLoss } from "../../../src/tools/restore/resize.ts";
import { startClients } from "../backup/clients.ts";
import type { Image } from "../backup/data-files.ts";
import { History } from "../backup/history.ts";
import { fail, second } from "../backup/loop.ts";
import { journals, type World } from "../backup/world.ts";
import { FinalState } from "../checkers/final-state.ts";
import { Money } from "../checkers/money.ts";
import { type Place, PlaceState } from "../place.ts";
import { holdLog, StateQuery } from "../state-query.ts";
import { exponential } from "../streams.ts";
import type { Counts } from "../trace.ts";
import { anyOf } from "../workload/mix.ts";
import { Files } from "./files.ts";
import { Members } from "./members.ts";

const situations = [
  "grown",
  "shrunk",
  "resized at checkpoint 0",
  "resized with uncommitted ops",
  "resized while others ran",
  "resized from several journals",
  "resize refused",
  "same size",
  "new cluster id",
  "larger journal",
  "smaller journal",
  "other sessions",
  "new format during a merge",
  "power cut left a file retired",
  "power cut left a file in service",
  "standby promoted",
  "standby took the primary's index",
  "promoted standby lacked ops",
  "replaced by an empty file",
] as const;

const patienceUs = 120 * second;

export class ResizeScenario {
  readonly reached: Counts = Object.fromEntries(situations.map((name) => [name, 0]));
  private readonly history = new History();
  private readonly files: Files;
  private readonly random: Prng;
  private current: Members | null = null;

  constructor(private readonly world: World) {
    this.files = new Files(world);
    this.random = world.random("course");
    // So small that a few hundred rows make runs, filters and merges.
    if (this.random.chance(0.4)) world.runs = { cutRows: 12, blockEntriesLong: 16 };
  }

  get committedOps(): number {
    return this.history.head;
  }

  private get cluster(): Members {
    return this.current!;
  }

  run(): Promise<void> {
    return this.world.loop.run(this.course()).finally(() => this.current?.end());
  }

  private async course(): Promise<void> {
    const { random, world } = this;
    const { replicaCount } = world.format;
    const images: Image[] = [];
    while (images.length < replicaCount)
      images.push(await this.files.format(images.length, replicaCount));
    await this.begin(images);
    for (let steps = random.range(3, 6); steps > 0; steps -= 1) {
      await this.disturb();
      if (this.cluster.voters.length > 1 && random.chance(0.45)) await this.replaceFile();
      else await this.resize();
    }
    await this.heal();
    await this.compare();
  }

  /** Adds a new standby, whose empty file has the root of the new size. */
  private async begin(images: readonly Image[]): Promise<void> {
    const { world, history } = this;
    const count = images.length;
    const all = count === 1 ? images : [...images, await this.files.format(count, count)];
    this.current = new Members(world, world.loop, history, all, world.random("cluster"), count);
    if (history.head > 0 && this.random.chance(0.7)) {
      // Without load, no later checkpoint spares the standby the prepares of the old cluster.
      const { head } = history;
      await this.untilAll("execute the old log", ({ replica }) => replica.commitMin >= head);
    }
    startClients(world, this.current);
  }

  /** Leaves its last faults in effect. */
  private async disturb(): Promise<void> {
    const { cluster, random, world } = this;
    for (let faults = random.below(5); faults > 0; faults -= 1) {
      await world.loop.sleep(exponential(random, second));
      const place = (random.chance(0.3) && cluster.primary) || anyOf(random, cluster.places);
      const durationUs = exponential(random, 2 * second);
      if (random.chance(0.5)) {
        world.countFault("crash", place.name);
        cluster.crash(place, random.chance(0.5), durationUs);
      } else {
        this.isolate(place, durationUs);
      }
      if (random.chance(0.6)) cluster.rushUntilOp = this.history.head + random.range(1, 40);
      await world.loop.sleep(exponential(random, second / 10));
    }
  }

  private isolate({ index, name }: Place, durationUs: number): void {
    const { network, callbacks, places } = this.cluster;
    const links = [...places.keys()].flatMap((other) => [
      [index, other] as const,
      [other, index] as const,
    ]);
    this.world.countFault("partition", name);
    callbacks.after(durationUs, network.cutLinks(links));
  }

  private async resize(): Promise<void> {
    const { cluster, files, history, random, world } = this;
    const sure = anyOf(random, cluster.places);
    const given = cluster.places.filter((place) => place === sure || random.chance(0.65));
    const images = new Map<FileSource, Image>();
    if (random.chance(0.5)) await this.untilInFlight();
    const isMerging = sure.parts?.storage.summary().indexes.some(({ merges }) => merges > 0);
    for (const place of given) {
      const image = cluster.stop(place, random.chance(0.5));
      images.set(await files.open(place.name, image), image);
      await world.loop.sleep(exponential(random, 300));
    }
    const sources = [...images.keys()];
    for (const source of sources) source.markLog(sources);
    const reaches = reachesOf(sources);
    const op = Math.max(...reaches.map((reach) => reach.op));
    // Any of them must do, also one that takes most of its log from the others.
    const able = sources.filter((one, at) => reaches[at]!.op === op && one.incompleteness === null);
    if (able.length === 0 || riskOfLoss(sources, op) !== null) {
      this.reach("resize refused");
      for (const place of given) cluster.start(place);
      return;
    }
    if (random.chance(0.25)) return this.interrupt(given, [...images.values()]);
    if (cluster.voters.some((place) => !given.includes(place))) {
      this.reach("resized while others ran");
      await world.loop.sleep(3 * second);
    }
    if (op < history.head)
      fail(`the resize ends at op ${op}, but op ${history.head} was committed`);
    const source = anyOf(random, able);
    const { log } = reaches[sources.indexOf(source)]!;
    if (!source.hasAlone(log)) this.reach("resized from several journals");
    if (op > history.head) this.reach("resized with uncommitted ops");
    if (source.content.checkpointOp === 0) this.reach("resized at checkpoint 0");
    const before = cluster.voters.length;
    const format = random.chance(0.65) ? this.drawFormat() : undefined;
    if (format !== undefined && isMerging) this.reach("new format during a merge");
    const count = anyOf(
      random,
      (before > 4 ? [1, 2, 2, 3, 3, 4] : [1, 2, 3, 3, 4, 5, 5, 6]).filter(
        (size) => size !== before || format !== undefined,
      ),
    );
    const change = count > before ? "grown" : "shrunk";
    this.reach(
      count === before ? "same size" : change,
      `to ${count}, from op ${op} of ${source.path}`,
    );
    cluster.end();
    await this.begin(await files.resize(images.get(source)!, source, log, count, history, format));
    if (random.chance(0.5)) await this.heal();
  }

  private drawFormat(): NewFormat {
    const { random } = this;
    const old = this.world.format;
    const journal = anyOf(random, journals);
    const cluster = random.chance(0.6) ? old.cluster.map(() => random.u32()) : old.cluster;
    const clientsMax = random.range(2, 6);
    if (cluster !== old.cluster) this.reach("new cluster id");
    if (clientsMax !== old.clientsMax) this.reach("other sessions");
    if (journal.slotCount > old.slotCount) this.reach("larger journal");
    if (journal.slotCount < old.slotCount) this.reach("smaller journal");
    return { ...journal, cluster, clientsMax };
  }

  /**
   * The power fails before the new files have their names, and so takes them along. The old files that can still serve
   * start again by themselves, and the operator brings the others back later.
   */
  private async interrupt(given: readonly Place[], images: readonly Image[]): Promise<void> {
    const { cluster, files, random, world } = this;
    const cutAt = random.below(given.length);
    const retirement = { replicaCount: 3, successors: 0b111 };
    const retired = new Map<Place, Image>();
    world.countFault("crash", "of the resize");
    for (const [at, place] of given.entries()) {
      const cutUs = at === cutAt ? exponential(random, 6000) : undefined;
      const image = at > cutAt ? images[at]! : await files.retire(images[at]!, retirement, cutUs);
      const isRetired = await files.isRetired(image);
      if (at < cutAt && !isRetired) fail(`${place.name} can serve after its retirement`);
      if (at === cutAt) this.reach(`power cut left a file ${isRetired ? "retired" : "in service"}`);
      if (isRetired) retired.set(place, image);
      else cluster.startOn(place, image);
    }
    await world.loop.sleep(exponential(random, second));
    for (const [place, image] of retired) cluster.startOn(place, await files.retire(image, null));
    await this.heal();
    await this.resize();
  }

  private async untilInFlight(): Promise<void> {
    for (let tries = 0; tries < 2000; tries += 1) {
      if ((this.cluster.primary?.parts?.replica.op ?? 0) > this.history.head) return;
      await this.world.loop.sleep(500);
    }
  }

  private async replaceFile(): Promise<void> {
    const { cluster, files, random, world } = this;
    const { voters, places } = cluster;
    const standby = places.at(-1)!;
    const holders = random.chance(0.5) ? await this.commitOnBareQuorum() : null;
    const lost = (random.chance(0.4) && cluster.primary) || anyOf(random, holders ?? voters);
    const wasPrimary = lost === cluster.primary;
    world.countFault("lost file", lost.name);
    cluster.stop(lost, true);
    if (random.chance(0.5)) await world.loop.sleep(exponential(random, second));
    if (random.chance(0.2)) {
      this.reach("replaced by an empty file");
      cluster.startOn(lost, await files.format(lost.index, voters.length, true));
    } else {
      this.reach("standby promoted", `to ${lost.name}`);
      if (wasPrimary) this.reach("standby took the primary's index");
      if ((standby.parts?.replica.op ?? 0) < this.history.head)
        this.reach("promoted standby lacked ops");
      cluster.startOn(
        lost,
        await files.promote(cluster.stop(standby, random.chance(0.5)), lost.index),
      );
      cluster.startOn(standby, await files.format(standby.index, voters.length));
    }
    if (holders !== null) {
      // If the replacement voted already, it could elect a primary that lacks those ops.
      cluster.network.restoreLinks();
      for (const place of holders) if (place !== lost) this.isolate(place, 5 * second);
      await world.loop.sleep(5 * second);
    }
    await this.disturb();
    await this.heal();
  }

  /** Cuts off the standby and as many replicas as commits can do without. @returns The others. */
  private async commitOnBareQuorum(): Promise<Place[]> {
    const { cluster, random, world } = this;
    const { voters, places } = cluster;
    await this.heal();
    const holders = new Set([cluster.primary ?? voters[0]!]);
    while (holders.size < quorumsFor(voters.length).replication) holders.add(anyOf(random, voters));
    for (const place of places) if (!holders.has(place)) this.isolate(place, 10 * second);
    await world.loop.sleep(2 * second);
    return [...holders];
  }

  /** Every member executes a new op, and every replica has its vote. */
  private heal(): Promise<void> {
    const { head } = this.history;
    this.cluster.network.restoreLinks();
    return this.untilAll(
      "catch up",
      ({ replica, superblock }) => replica.commitMin > head && !superblock.recovering,
    );
  }

  private async untilAll(
    what: string,
    holds: (parts: NonNullable<Place["parts"]>) => boolean,
  ): Promise<void> {
    const { loop } = this.world;
    for (const limitUs = loop.nowUs + patienceUs; ; await loop.sleep(second / 10)) {
      const late = this.cluster.places.find(
        ({ state, parts }) => state !== PlaceState.up || !holds(parts!),
      );
      if (late === undefined) return;
      if (loop.nowUs > limitUs) fail(`${late.name} does not ${what}`);
    }
  }

  private async compare(): Promise<void> {
    const { cluster, history, world } = this;
    world.clientsRest = true;
    await world.loop.sleep(3 * second);
    await this.untilAll(
      "come to rest",
      ({ replica }) => replica.op === history.head && replica.commitMin === history.head,
    );
    for (const place of cluster.places) holdLog(place);
    const place = anyOf(this.random, cluster.places);
    const query = new StateQuery(place, () => world.loop.queue.runNext());
    new FinalState(history.ledger, new Money(fail), fail).compare(
      place.name,
      query.run.bind(query),
    );
  }

  private reach(situation: (typeof situations)[number], detail = ""): void {
    this.reached[situation]! += 1;
    this.world.note("seed", situation, detail);
  }
}
