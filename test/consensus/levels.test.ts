/** When a cluster raises its format level, and how members that come later follow. */
import { describe, expect, test } from "vitest";
import { changedPagesDefault, levelLatest } from "../../src/core/format-level.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { rootSettings } from "../../src/storage/checkpoint/root.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { inspectJournal, inspectSuperblock } from "../../src/wal/inspect.ts";
import { checkpointLayout, superblockLayout } from "../../src/wal/superblock-layout.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { Command, frame, prepareHeader } from "../../src/wire/header.ts";
import { levelsHeader } from "../../src/wire/levels-message.ts";
import { writePrepareLevel } from "../../src/wire/upgrade.ts";
import { emptyRequest } from "../books/empty-request.ts";
import { encodeBundle } from "../reference/books/bundles.ts";
import { frameFrom } from "../wire/bytes.ts";
import * as make from "../wire/replica-samples.ts";
import { Cluster, fromReplica, type Node } from "./cluster.ts";
import { newClient, restore } from "./copies.ts";
import {
  allow,
  asksReady,
  expectRaised,
  isUpgrade,
  journalsLaterLevel,
  levelsOf,
  pass,
  postponed,
} from "./raising.ts";

const latest = levelLatest.number;
const unknown = latest + 1;
/** In the notation of `levelsOf`. */
const [marked, raised] = [`1/${latest}`, `${latest}/${latest}`];
const followerOf = (cluster: Cluster): Node => cluster.nodes[(cluster.primary!.index + 1) % 3]!;
const notesWith = (node: Node, text: string): string[] =>
  node.notes.filter((note) => note.includes(text));

describe("a cluster", () => {
  test("rises by itself with one op, and its checkpoints record that", () => {
    const cluster = new Cluster(3, { standbyCount: 1 });
    pass(cluster, 3);
    for (const node of cluster.nodes) {
      // The other op is the first pulse of every log.
      expect(node.replica.op).toBe(2);
      expect(notesWith(node, "format")).toEqual([
        `data file raised to format version ${latest}: earlier releases cannot open it any more`,
        `running at format level ${latest} from op 1`,
      ]);
    }
    expectRaised(cluster);
    const { replica } = cluster.nodes[0]!;
    expect(rootSettings(replica.superblock.storageRoot)?.changedPagesMax).toBe(changedPagesDefault);
    const report = {
      levelMin: 1,
      supported: latest,
      max: latest,
      level: latest,
      fileVersion: latest,
    };
    expect(replica.levels.reportOf(3)).toEqual(report);
  });

  test.each([
    ["a follower postpones", 2, { max: 1 }, "--level-max=1"],
    ["a standby has only level 1", 3, { supported: 1 }, "no answer: down, or an earlier release"],
    ["a follower is down", 2, null, "no answer: down, or an earlier release"],
    ["a standby is down", 3, null, "no answer: down, or an earlier release"],
  ])("waits while %s", (_, index, levels, reason) => {
    const setUp = (node: Node): void => {
      if (node.index === index) node.levels = levels ?? {};
    };
    const cluster = new Cluster(3, { standbyCount: 1, setUp });
    const odd = cluster.nodes[index]!;
    if (levels === null) odd.stop();
    cluster.askTimes(2);
    pass(cluster, 12);
    expect(levelsOf(cluster)).toMatch(/^(1\/1 ?)+$/);
    expect(notesWith(cluster.primary!, "waits")).toEqual([
      `format level ${latest} waits for replica ${index} (${reason})`,
    ]);
    allow(odd);
    expectRaised(cluster);
  });

  test.each([
    ["request to a book", Operation.postEntries, emptyRequest()],
    [
      "bundle",
      Operation.writeBundle,
      encodeBundle([{ operation: Operation.postEntries, body: emptyRequest() }]),
    ],
  ])("lets a %s wait while the raise is in progress", (_, operation, body) => {
    const cluster = postponed();
    const request = cluster.client.request(operation, body);
    cluster.primary!.receive(request, fromReplica);
    expect(cluster.evictions.splice(0)).toMatchObject([{ reason: 4 }]);
    cluster.loses = (_from, _to, bytes) => isUpgrade(bytes);
    allow(...cluster.nodes);
    expect(
      cluster.until(
        () => levelsOf(cluster) === `${marked} ${marked} ${marked}` && cluster.primary !== null,
      ),
    ).toBe(true);
    cluster.primary!.receive(request, fromReplica);
    cluster.loses = () => false;
    cluster.askAgain();
    expect(cluster.evictions).toEqual([]);
  });

  test("rises only as far as its most cautious member allows, and further later", () => {
    const cluster = postponed();
    const [cautious, ...others] = cluster.nodes as [Node, Node, Node];
    allow(...others);
    cautious.levels = { supported: 2 };
    cautious.restart();
    expectRaised(cluster, 2);
    allow(cautious);
    expectRaised(cluster);
    cautious.stop();
    cautious.levels = { supported: 2 };
    cautious.mayEnd = true;
    cautious.start();
    pass(cluster, 1);
    expect(cautious.ended).toBe(
      `The data file has format version ${latest}, this program reads 1 to 2.`,
    );
  });

  test("whose files were formatted for level 1 rises only on request", () => {
    const cluster = new Cluster(3, { format: { levelMax: 1 } });
    pass(cluster, 3);
    expect(levelsOf(cluster)).toBe("1/1 1/1 1/1");
    allow(...cluster.nodes);
    expectRaised(cluster);
  });

  test("does not add up members that allowed the raise at different times", () => {
    const setUp = (node: Node): void => {
      if (node.index === 2) node.levels = { max: 1 };
    };
    const cluster = new Cluster(3, { setUp });
    const [leaving, primary, other] = cluster.nodes as [Node, Node, Node];
    pass(cluster, 2);
    expect(cluster.primary).toBe(primary);
    expect(primary.replica.levels.reportOf(leaving.index)?.max).toBe(latest);
    leaving.levels = { supported: 1 };
    leaving.restart();
    allow(other);
    pass(cluster, 5);
    expect(levelsOf(cluster)).toBe("1/1 1/1 1/1");
  });

  test("does not count an answer from before a lost connection, or to an earlier question", () => {
    const cluster = new Cluster(3);
    const held = new Map<number, Uint8Array>();
    cluster.loses = (from, to, bytes) => {
      const isAnswer = bytes[frame.at.command] === Command.levels && bytes[levelsHeader.at.answer];
      if (isAnswer && to === 1) held.set(from, bytes);
      return Boolean(isAnswer);
    };
    cluster.askTimes(2);
    const primary = cluster.nodes[1]!;
    expect(cluster.primary).toBe(primary);
    const deliver = (from: number): void => primary.receive(held.get(from)!, fromReplica);
    const isRaising = (): boolean => primary.replica.superblock.busy;

    deliver(0);
    primary.replica.onPeerLost(0);
    deliver(2);
    expect(isRaising()).toBe(false);

    const stale = held.get(0)!;
    pass(cluster, 1);
    primary.receive(stale, fromReplica);
    deliver(2);
    expect(isRaising()).toBe(false);
    deliver(0);
    expect(isRaising()).toBe(true);
  });

  test("logs no upgrade until every file is ready", () => {
    const cluster = new Cluster(3, { standbyCount: 1 });
    cluster.loses = (_from, to, bytes) => to === 3 && asksReady(bytes);
    cluster.askTimes(2);
    pass(cluster, 3);
    expect(levelsOf(cluster)).toBe(`${marked} ${marked} ${marked} 1/1`);
    cluster.loses = () => false;
    expectRaised(cluster);
  });

  test("stays at its level when a view change truncates the upgrade, and tries again", () => {
    const cluster = new Cluster(3);
    cluster.loses = (_from, _to, bytes) => isUpgrade(bytes);
    expect(cluster.until(() => cluster.primary?.replica.headLevel === latest)).toBe(true);
    const former = cluster.primary!;
    former.stop();
    expect(journalsLaterLevel(former)).toBe(true);
    cluster.loses = () => false;
    cluster.askTimes(3);
    former.levels = { max: 1 };
    former.start();
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    expect(levelsOf(cluster)).toBe(`${marked} ${marked} ${marked}`);
    expect(former.replica.headLevel).toBe(1);
    allow(former);
    expectRaised(cluster);
  });

  test("commits an upgrade that a new primary inherits, and logs no second one", () => {
    const cluster = new Cluster(3);
    cluster.lost.add(Command.prepareOk);
    expect(cluster.until(() => cluster.primary?.replica.headLevel === latest)).toBe(true);
    cluster.primary!.restart();
    expect(cluster.until(() => cluster.primary?.replica.view === 2)).toBe(true);
    pass(cluster, 2);
    cluster.lost.clear();
    pass(cluster, 3);
    expect(levelsOf(cluster)).toBe(`${raised} ${raised} ${raised}`);
    expect(cluster.primary!.replica.op).toBe(2);
  });

  test("keeps its level when all members restart with a lower maximum", () => {
    const cluster = new Cluster(3);
    expectRaised(cluster);
    for (const node of cluster.nodes) {
      node.levels = { max: 1 };
      node.restart();
    }
    expectRaised(cluster);
  });

  test("has one upgrade in flight at a time", () => {
    const cluster = new Cluster(3);
    pass(cluster, 1);
    // Its prepare shows the next primary that the raise is committed.
    cluster.ask();
    const next = followerOf(cluster);
    next.levels = { changedPagesMax: 50 };
    next.restart();
    cluster.primary!.restart();
    cluster.lost.add(Command.prepareOk);
    const upgrades = new Set<number>();
    cluster.loses = (_from, _to, bytes) => {
      if (isUpgrade(bytes)) upgrades.add(bytes[prepareHeader.at.op]!);
      return false;
    };
    pass(cluster, 4);
    expect(cluster.primary).toBe(next);
    expect([...upgrades]).toEqual([4]);
  });

  test("changes the budget when its primary was given another one, and not back", () => {
    const cluster = new Cluster(3, { levels: { changedPagesMax: 100 } });
    const budgets = (): number[] =>
      cluster.nodes.map(({ parts }) => parts!.storage.settings.changedPagesMax);
    expectRaised(cluster);
    expect(budgets()).toEqual([100, 100, 100]);
    const next = followerOf(cluster);
    next.levels = { changedPagesMax: 50 };
    next.restart();
    pass(cluster, 2);
    expect(budgets()).toEqual([100, 100, 100]);
    cluster.primary!.restart();
    expectRaised(cluster);
    expect(cluster.primary).toBe(next);
    expect(notesWith(next, "limited to 200KiB")).toHaveLength(1);
    for (const node of cluster.nodes) {
      node.levels = {};
      node.restart();
    }
    expectRaised(cluster);
    expect(budgets()).toEqual([50, 50, 50]);
  });
});

describe("a version 1 file in a raised cluster", () => {
  // Without `levels` messages, the file learns the level from the log.
  test.each([
    ["by log repair", 0, true],
    ["by log repair, without levels messages", 0, false],
    ["by state sync, without levels messages", 40, false],
  ])("follows %s, whatever its maximum", (_, ops, talks) => {
    const cluster = new Cluster(3, { standbyCount: 1 });
    pass(cluster, 1);
    cluster.askTimes(2 + ops);
    if (!talks) cluster.lost.add(Command.levels);
    const replaced = followerOf(cluster);
    for (const node of [replaced, cluster.nodes[3]!]) {
      node.stop();
      node.makeFile(node === replaced);
      node.levels = { max: 1 };
      node.start();
    }
    expectRaised(cluster);
    expect(notesWith(replaced, "moving to").length > 0).toBe(ops > 0);
    expect(cluster.until(() => !replaced.replica.superblock.recovering)).toBe(true);
  });

  test("is made ready by the logs that it receives as a new primary", () => {
    const setUp = (node: Node): void => {
      if (node.index === 2) node.levels = { max: 1 };
    };
    const cluster = new Cluster(3, { setUp });
    const [, primary, next] = cluster.nodes as [Node, Node, Node];
    cluster.ask();
    next.stop();
    const earlier = next.io.afterKill(1);
    allow(next);
    expect(cluster.until(() => levelsOf(cluster) === `${raised} ${raised} ${raised}`)).toBe(true);
    primary.stop();
    next.stop();
    next.io = earlier;
    cluster.lost.add(Command.levels).add(Command.view);
    next.start();
    expect(cluster.until(() => cluster.primary === next)).toBe(true);
    expect(levelsOf(cluster)).toBe(`${raised} ${raised}`);
  });

  test.each([3, 14])("is restored from a copy with %i ops", (ops) => {
    const cluster = new Cluster(3);
    pass(cluster, 1);
    cluster.askTimes(ops - 2);
    for (const node of cluster.nodes) node.stop();
    const source = cluster.nodes[1]!.io;
    for (const node of cluster.nodes) {
      expect(restore(node, source).op).toBe(ops);
      node.levels = { max: 1 };
      node.start();
      expect(node.replica.superblock.fileVersion).toBe(latest);
    }
    newClient(cluster);
    expectRaised(cluster);
  });
});

describe("a level that the release does not support", () => {
  const rootLevelAt = 64 + checkpointLayout.word.storageRoot + 24;
  const forgeries: Record<string, (cluster: Cluster, from: number) => Uint8Array> = {
    levels: ({ nodes }, from) => {
      const range = { supported: unknown, max: unknown, level: unknown, fileVersion: unknown };
      return make.levels(range, from, nodes[0]!.format.cluster).bytes;
    },
    prepare: ({ nodes }, from) =>
      make.upgrade(9, ({ bytes, words }) => {
        words.set(nodes[0]!.format.cluster, frame.word.cluster);
        bytes[frame.at.replica] = from;
        writePrepareLevel(bytes, unknown);
      }).bytes,
    checkpoint: (cluster, from) => {
      let view = frameFrom(new Uint8Array(4));
      cluster.loses = (_from, _to, bytes) => {
        view = frameFrom(bytes);
        return true;
      };
      cluster.nodes[from]!.replica.answers.sendView(-1, null);
      view.words[rootLevelAt] = unknown;
      sealHeader(view.bytes, view.words, 0);
      return view.bytes;
    },
  };

  test.each(Object.keys(forgeries))("in a peer's %s stops the replica", (name) => {
    const cluster = postponed();
    const node = followerOf(cluster);
    node.mayEnd = true;
    const { writes } = node.io;
    node.receive(forgeries[name]!(cluster, cluster.primary!.index), fromReplica);
    node.io.run();
    expect(node.ended).toBe(
      `the cluster runs at format level ${unknown}, but this release supports only levels 1 to ${latest}: start a newer release.`,
    );
    expect(node.io.writes).toBe(writes);
  });

  test.each(["levels", "prepare"])("in a stranger's %s is ignored", (name) => {
    const cluster = new Cluster(3);
    const node = cluster.nodes[0]!;
    node.mayEnd = true;
    cluster.cutBetween(0, 2);
    cluster.askTimes(2);
    node.receive(forgeries[name]!(cluster, 2), fromReplica);
    cluster.askTimes(2);
    expect(node.ended).toBe(null);
  });

  test("in a standby's report stops no voting replica", () => {
    const cluster = new Cluster(3, { standbyCount: 1 });
    pass(cluster, 1);
    const node = followerOf(cluster);
    node.mayEnd = true;
    node.receive(forgeries["levels"]!(cluster, 3), fromReplica);
    expect(node.ended).toBe(null);
    node.receive(forgeries["levels"]!(cluster, cluster.primary!.index), fromReplica);
    expect(node.ended).not.toBe(null);
  });

  test("that a peer only offers changes nothing", () => {
    const cluster = new Cluster(3);
    cluster.loses = (_from, _to, bytes) => {
      if (bytes[frame.at.command] !== Command.levels) return false;
      bytes[levelsHeader.at.supported] = unknown;
      bytes[levelsHeader.at.max] = unknown;
      return false;
    };
    expectRaised(cluster);
  });

  test("in its own file keeps it from opening", () => {
    const cluster = new Cluster(3);
    expectRaised(cluster);
    const node = followerOf(cluster);
    node.stop();
    const { writes } = node.io;
    node.levels = { supported: 1 };
    node.mayEnd = true;
    node.start();
    pass(cluster, 1);
    expect(node.ended).toBe(`The data file has format version ${latest}, this program reads 1.`);
    expect(node.io.writes).toBe(writes);
  });
});

describe("a single server", () => {
  test.each([
    ["formatted by this release", undefined, undefined, raised],
    ["formatted by this release and postponed", undefined, 1, "1/1"],
    ["formatted for level 1", 1, undefined, "1/1"],
    ["formatted by the first release", 0, undefined, "1/1"],
    ["asked for level 2", 0, 2, "2/2"],
    ["formatted for level 2", 2, undefined, "2/2"],
    ["asked for level 3", 2, 3, "3/3"],
    ["asked for a level beyond the release", 1, unknown, raised],
  ])("%s", (_, levelMax, max, expected) => {
    const cluster = new Cluster(1, { format: { levelMax }, levels: { max } });
    cluster.ask();
    expect(levelsOf(cluster)).toBe(expected);
    // The upgrade and the pulse that it makes due precede the first request, whose op is its session.
    expect(cluster.client.session).toBe(expected === "1/1" ? 1 : 3);
    expect(cluster.nodes[0]!.notes).toEqual([]);
  });

  test("stays raised without being asked again, and inspect shows the level before a checkpoint has it", () => {
    const cluster = postponed(1, { format: { levelMax: 0 } });
    const node = cluster.nodes[0]!;
    allow(node);
    cluster.ask();
    node.stop();
    const reader = {
      read: (target: Uint8Array, length: number, at: number) => {
        target.set(node.io.peek(at, length));
        return true;
      },
    };
    const current = inspectSuperblock(reader).current!;
    expect(current).toMatchObject({ fileVersion: latest, levelMax: 0, checkpointLevel: 1 });
    expect(inspectJournal(reader, new DataFileLayout(node.format), current).level).toBe(latest);
    node.levels = {};
    node.start();
    expectRaised(cluster);
    expect(inspectSuperblock(reader).current!.checkpointLevel).toBe(latest);
  });

  test("is unharmed by a second upgrade to its level", () => {
    const cluster = new Cluster(1);
    cluster.askTimes(2);
    const { replica, parts } = cluster.nodes[0]!;
    const { settings } = parts!.storage;
    replica.primary["prepareOwn"](settings);
    expectRaised(cluster);
    expect(parts!.storage.settings).toEqual(settings);
    expect(cluster.nodes[0]!.notes).toEqual([]);
  });

  test("stops before it executes an op at another level than the op names", () => {
    const cluster = new Cluster(1);
    cluster.askTimes(2);
    const node = cluster.nodes[0]!;
    node.mayEnd = true;
    node.replica["position"].headLevel = 1;
    expect(() => cluster.ask()).toThrow("the client is answered");
    expect(node.ended).toContain(
      `op 5 was prepared at format level 1, but this replica is at level ${latest}`,
    );
  });

  test.each([false, true])(
    "raises a superblock that is older than its journal; restored: %s",
    (restores) => {
      const cluster = postponed(1);
      const node = cluster.nodes[0]!;
      const superblocks = node.io.peek(0, new DataFileLayout(node.format).headerRingAt);
      allow(node);
      cluster.ask();
      node.stop();
      node.io.poke(0, superblocks);
      if (restores) {
        restore(node, node.io);
        const versionAt = superblockLayout.at.formatVersion;
        expect(node.io.peek(0, 4096)[versionAt], "before it starts").toBe(latest);
        newClient(cluster);
      }
      node.levels = { max: 1 };
      node.start();
      expectRaised(cluster);
    },
  );
});
