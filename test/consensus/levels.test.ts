/** When a cluster raises its format level from 8 to 9, and how members that come later follow. */
import { describe, expect, test } from "vitest";
import { changedPagesDefault, levelLatest, levelServed } from "../../src/core/format-level.ts";
import { rootSettings } from "../../src/storage/checkpoint/root.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { inspectJournal, inspectSuperblock } from "../../src/wal/inspect.ts";
import { checkpointLayout, superblockLayout } from "../../src/wal/superblock-layout.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { Command, frame, prepareHeader } from "../../src/wire/header.ts";
import { levelsHeader } from "../../src/wire/levels-message.ts";
import { writePrepareLevel } from "../../src/wire/upgrade.ts";
import { frameFrom } from "../wire/bytes.ts";
import * as make from "../wire/replica-samples.ts";
import { Cluster, fromReplica, type Node } from "./cluster.ts";
import { newClient, restore } from "./copies.ts";
import {
  allow,
  asksReady,
  expectRaised,
  heldAt,
  isUpgrade,
  journalsLevelAbove,
  levelsOf,
  pass,
  postponed,
  runLastRelease,
  upgrade,
} from "./raising.ts";

const [served, latest] = [levelServed.number, levelLatest.number];
const unknown = latest + 1;
/** In the notation of `levelsOf`. */
const [held, marked, raised] = [
  `${served}/${served}`,
  `${served}/${latest}`,
  `${latest}/${latest}`,
];
const refusal = `The data file has format version ${latest}, this program reads 1 to ${served}.`;
const followerOf = (cluster: Cluster): Node => cluster.nodes[(cluster.primary!.index + 1) % 3]!;
const notesWith = (node: Node, text: string): string[] =>
  node.notes.filter((note) => note.includes(text));

describe("a cluster", () => {
  test("rises by itself with two ops, and its checkpoints record that", () => {
    const cluster = new Cluster(3, { standbyCount: 1 });
    pass(cluster, 3);
    for (const node of cluster.nodes) {
      // The other op is the first pulse of every log.
      expect(node.replica.op).toBe(3);
      expect(notesWith(node, "format level")).toEqual([
        `running at format level ${served} from op 1`,
        `running at format level ${latest} from op 3`,
      ]);
      expect(notesWith(node, "format version").at(-1)).toBe(
        `data file raised to format version ${latest}: earlier releases cannot open it any more`,
      );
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
    ["a follower postpones", 2, { max: served }, `--level-max=${served}`],
    ["a standby lacks the level", 3, { supported: served }, "an earlier release"],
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
    expect(new Set(levelsOf(cluster).split(" "))).toEqual(new Set([held]));
    expect(notesWith(cluster.primary!, "waits")).toEqual([
      `format level ${latest} waits for replica ${index} (${reason})`,
    ]);
    allow(odd);
    expectRaised(cluster);
  });

  test("with a member of 0.6.0 stays at its level, and all write the same checkpoints", () => {
    const setUp = (node: Node): void => {
      if (node.index === 2) runLastRelease(node);
    };
    const cluster = new Cluster(3, { setUp });
    const old = cluster.nodes[2]!;
    expectRaised(cluster, served);
    cluster.primary!.restart();
    expectRaised(cluster, served);
    expect(cluster.primary).toBe(old);
    allow(old);
    expectRaised(cluster);
    old.stop();
    runLastRelease(old);
    expect(() => old.start()).toThrow(refusal);
  });

  test("takes 0.6.0 back in full, just after its successor has agreed to the raise", () => {
    const cluster = postponed();
    const returned = cluster.nodes[0]!;
    let agreed = false;
    cluster.loses = (_from, to, bytes) => {
      agreed ||= asksReady(bytes);
      return agreed && to === returned.index;
    };
    allow(...cluster.nodes);
    expect(cluster.until(() => agreed)).toBe(true);
    runLastRelease(returned);
    returned.restart();
    cluster.loses = () => false;
    for (let turn = 0; turn < 3 && cluster.primary !== returned; turn += 1) {
      cluster.askTimes(3);
      cluster.primary!.restart();
      cluster.askTimes(3);
    }
    pass(cluster, 3);
    expect(cluster.primary).toBe(returned);
    expect(cluster.level([0, 1, 2])).toBe(true);
    expect(cluster.nodes.some((node) => journalsLevelAbove(served, node))).toBe(false);
    allow(returned);
    expectRaised(cluster);
  });

  test.each([3, served])(
    "whose files remember level %i stays at 8 until it is asked",
    (levelMax) => {
      const cluster = new Cluster(3, { format: { levelMax }, ...heldAt(levelMax) });
      cluster.askTimes(2);
      upgrade(...cluster.nodes);
      cluster.ask();
      pass(cluster, 3);
      expect(levelsOf(cluster)).toBe(`${held} ${held} ${held}`);
      allow(...cluster.nodes);
      expectRaised(cluster);
    },
  );

  test("does not add up members that allowed the raise at different times", () => {
    const setUp = (node: Node): void => {
      if (node.index === 2) node.levels = { max: served };
    };
    const cluster = new Cluster(3, { setUp });
    const [leaving, primary, other] = cluster.nodes as [Node, Node, Node];
    pass(cluster, 2);
    expect(cluster.primary).toBe(primary);
    expect(primary.replica.levels.reportOf(leaving.index)?.max).toBe(latest);
    leaving.levels = { supported: served };
    leaving.restart();
    allow(other);
    pass(cluster, 5);
    expect(levelsOf(cluster)).toBe(`${held} ${held} ${held}`);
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
    expect(levelsOf(cluster)).toBe(`${marked} ${marked} ${marked} ${held}`);
    cluster.loses = () => false;
    expectRaised(cluster);
  });

  test("stays at its level when a view change truncates the upgrade, and tries again", () => {
    const cluster = new Cluster(3);
    cluster.loses = (_from, _to, bytes) => isUpgrade(bytes);
    expect(cluster.until(() => cluster.primary?.replica.headLevel === latest)).toBe(true);
    const former = cluster.primary!;
    former.stop();
    expect(journalsLevelAbove(served, former)).toBe(true);
    cluster.loses = () => false;
    cluster.askTimes(3);
    former.levels = { max: served };
    former.start();
    expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
    expect(levelsOf(cluster)).toBe(`${marked} ${marked} ${marked}`);
    expect(former.replica.headLevel).toBe(served);
    allow(former);
    expectRaised(cluster);
  });

  test("commits an upgrade that a new primary inherits, and logs no second one", () => {
    const cluster = new Cluster(3);
    cluster.loses = (_from, _to, bytes) => {
      if (isUpgrade(bytes)) cluster.lost.add(Command.prepareOk);
      return false;
    };
    expect(cluster.until(() => cluster.primary?.replica.headLevel === latest)).toBe(true);
    cluster.primary!.restart();
    expect(cluster.until(() => cluster.primary?.replica.view === 2)).toBe(true);
    pass(cluster, 2);
    cluster.loses = () => false;
    cluster.lost.clear();
    pass(cluster, 3);
    expect(levelsOf(cluster)).toBe(`${raised} ${raised} ${raised}`);
    expect(cluster.primary!.replica.op).toBe(3);
  });

  test("keeps its level when all members restart with a lower maximum", () => {
    const cluster = new Cluster(3);
    expectRaised(cluster);
    for (const node of cluster.nodes) {
      node.levels = { max: served };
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
    expect([...upgrades]).toEqual([5]);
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

describe("a file of an earlier version in a raised cluster", () => {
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
      node.levels = { max: served };
      node.start();
    }
    expectRaised(cluster);
    expect(notesWith(replaced, "moving to").length > 0).toBe(ops > 0);
    expect(cluster.until(() => !replaced.replica.superblock.recovering)).toBe(true);
  });

  test("is made ready by the logs that it receives as a new primary", () => {
    const cluster = new Cluster(3, heldAt(7));
    const [other, primary, next] = cluster.nodes as [Node, Node, Node];
    cluster.ask();
    for (const node of cluster.nodes) node.stop();
    upgrade(other, primary);
    cluster.askTimes(2);
    cluster.primary!.stop();
    cluster.lost.add(Command.levels).add(Command.view);
    upgrade(next);
    expect(cluster.until(() => cluster.primary === next)).toBe(true);
    expect(levelsOf(cluster)).toBe(`${held} ${held}`);
  });

  test.each([4, 14])("is restored from a copy with %i ops", (ops) => {
    const cluster = new Cluster(3);
    pass(cluster, 1);
    cluster.askTimes(ops - 3);
    for (const node of cluster.nodes) node.stop();
    const source = cluster.nodes[1]!.io;
    for (const node of cluster.nodes) {
      expect(restore(node, source).op).toBe(ops);
      node.levels = { max: served };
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
    node.levels = { supported: served };
    node.mayEnd = true;
    node.start();
    pass(cluster, 1);
    expect(node.ended).toBe(refusal);
    expect(node.io.writes).toBe(writes);
  });
});

describe("a single server", () => {
  test.each([
    ["rises to the latest level", undefined, undefined, raised],
    ["stays where its start holds it", undefined, served, held],
    ["stays where its file holds it", served, undefined, held],
    ["rises if its start allows more than its file", served, latest, raised],
    ["rises no further than its release", served, unknown, raised],
  ])("%s", (_, levelMax, max, expected) => {
    const cluster = new Cluster(1, { format: { levelMax }, levels: { max } });
    cluster.ask();
    expect(levelsOf(cluster)).toBe(expected);
    // The upgrade and the pulse that it makes due precede the first request, whose op is its session.
    expect(cluster.client.session).toBe(3);
    expect(cluster.nodes[0]!.notes).toEqual([]);
  });

  test("stays raised although its file remembers less, and inspect shows the level before a checkpoint has it", () => {
    const cluster = postponed(1, { format: { levelMax: served } });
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
    expect(current).toMatchObject({ fileVersion: latest, levelMax: served, checkpointLevel: 1 });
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
      const cluster = new Cluster(1, heldAt(1));
      cluster.askTimes(2);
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
      node.levels = { max: served };
      node.start();
      expectRaised(cluster);
    },
  );
});
