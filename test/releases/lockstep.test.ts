/**
 * A released level never changes. The same requests must give the same replies and the same checkpoints as they did in
 * the release, down to the address of each block. Replicas of one version all share a change of layout, so only these
 * tests and mixed clusters can notice it.
 *
 * If a test here fails, do not update its digest: put the change behind a property of a new level.
 */
import { expect, test } from "vitest";
import {
  type FormatSettings,
  formatLevel,
  levelLatest,
  settingsOf,
} from "../../src/core/format-level.ts";
import { StateMachine } from "../../src/ledger/state-machine.ts";
import { BookStatus, ItemKind } from "../../src/protocol/books/format.ts";
import { FeedKind, FeedStart } from "../../src/protocol/feed.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { Kind } from "../reference/books/wire.ts";
import { Operation } from "../reference/operations.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { digestOf, releasedLedger, transcript } from "./lockstep.ts";
import { BookRequests, plainRequestsFirst } from "./lockstep-books.ts";
import { lockstepRequests, narrowRequests } from "./lockstep-requests.ts";
import { lastRelease, releasedLevel } from "./modules.ts";

/** The digest of each released level's transcript. To pin a new level, add it with "" and copy from the failure. */
const pinned: readonly (readonly [level: number, digest: string])[] = [
  [1, "fe433753ab7b0351f948150941220d9c"],
  [2, "916938a85b83d264bd52f9254a495873"],
  [3, "cdd6de71f0f60f11f5a9f00114413464"],
  [4, "47d852f98a28aa8534ff65ffd113c09a"],
  [5, "d5cadddbd20ad7224110425b87ab70af"],
  [6, "4b1779edbdd547292f4ec649fa372c87"],
  [7, "e208bd5a783d9055eeddddc6abfe4ef0"],
  [8, "7f6499e173f92678f8a6792fe51bc851"],
  [9, "c43900e593134b5aaabded1e8c445b28"],
];
/** Of the requests that only level 4 knows. */
const pinnedBooks = "ba82c52d5412d4877cec05f283831fec";

const requests = lockstepRequests(1, 300);

/** Each level begins amid the holds and merges of the one before. The budget makes pages be written early. */
function upgradesTo(level: number): Map<number, FormatSettings> {
  const upgrades = new Map<number, FormatSettings>();
  for (let number = 2; number <= level; number += 1) {
    upgrades.set(30 + 25 * number, settingsOf(formatLevel(number)!, 8));
  }
  return upgrades;
}

test("the requests reach what level 1 fixes", () => {
  let engine!: StorageEngine;
  let merges = 0;
  const lines = transcript(requests, {
    onEngine: (opened) => {
      engine = opened;
    },
    onMerge: () => {
      merges += 1;
    },
  });
  const { pagesMoved, tables } = engine.summary();
  expect(merges).toBeGreaterThan(20);
  expect(pagesMoved).toBeGreaterThan(0);
  expect(tables.filter(({ rows }) => rows === 0)).toEqual([]);
  for (const operation of Object.values(Operation).filter((number) => number >= 128)) {
    const answered = new RegExp(`operation ${operation}, reply of \\d{3,} bytes`);
    const sparse = [129, 130, 138, 139].includes(operation);
    const pattern = sparse ? new RegExp(`operation ${operation},`) : answered;
    expect(lines.join("\n")).toMatch(pattern);
  }
});

test("level 1 has its pinned digest across restarts", () => {
  const lines = transcript(requests, { restartCheckpoints: 11 });
  expect([1, digestOf(lines.join("\n"))]).toEqual(pinned[0]);
});

test.each(pinned)("level %d has its pinned digest", (level, digest) => {
  const options = { upgrades: upgradesTo(level) };
  expect(digestOf(transcript(requests, options).join("\n"))).toBe(digest);
});

test.each(pinned)("level %d keeps the limits that no transcript reaches", (level) => {
  const { transfersMax, accountsMax, gridBlocksMax, pulseEntriesMax } = formatLevel(level)!;
  expect([transfersMax, accountsMax, gridBlocksMax, pulseEntriesMax]).toEqual(
    level === 1
      ? [2 ** 31 - 2, 2 ** 31 - 2, 2 ** 28 - 1, 0]
      : [2 ** 40, 2 ** 36, 2 ** 32 - 1, 65_536],
  );
});

test("level 3 has its pinned digest for rows that are packed", () => {
  let engine!: StorageEngine;
  const lines = transcript(narrowRequests(), {
    restartCheckpoints: 2,
    upgrades: new Map([[3, settingsOf(formatLevel(3)!)]]),
    onEngine: (opened) => {
      engine = opened;
    },
  });
  const sizes = [engine.transfers, engine.balances].map(({ refs }) => {
    const firsts = Array.from({ length: refs.length }, (_, sheet) => refs.firstOf(sheet));
    return [...new Set(firsts.map((first) => refs.sheetsFrom(first)))].sort();
  });
  expect(sizes).toEqual([
    [1, 2, 4],
    [1, 2, 3, 4, 6],
  ]);
  expect(digestOf(lines.join("\n"))).toBe("b9451eb1e7ed8759352f16c02a53e230");
});

nightlyTest("the last release gives the digest that is pinned for its level", () => {
  const level = releasedLevel[lastRelease];
  const options = { code: releasedLedger(lastRelease), upgrades: upgradesTo(level) };
  expect(pinned).toContainEqual([level, digestOf(transcript(requests, options).join("\n"))]);
});

test("books, the feed and copies have their pinned digest at level 4, across restarts", () => {
  const upgrades = new Map([[plainRequestsFirst - 5, settingsOf(formatLevel(4)!, 8)]]);
  const books = new BookRequests();
  const merged = new Set<number>();
  let engine!: StorageEngine;
  const lines = transcript(books.all(), {
    upgrades,
    restartCheckpoints: 17,
    onEngine: (opened) => {
      engine = opened;
    },
    onMerge: (id) => merged.add(id),
  });
  expect(digestOf(lines.join("\n"))).toBe(pinnedBooks);

  // The requests reach what the level fixes.
  const { kinds, statuses, oldestFirst, newestFirst, feedKinds } = books.reached;
  const later: number[] = [ItemKind.entryBy, ItemKind.count, ItemKind.readSums];
  const itemKinds = Object.values(ItemKind).filter((kind) => !later.includes(kind));
  expect(kinds).toEqual(new Set([...itemKinds, ...Object.values(FeedStart)]));
  const ofLevel4 = Object.values(BookStatus).filter((status) => status < BookStatus.exceedsHold);
  expect(statuses.size).toBe(ofLevel4.length);
  const lists = [Kind.listEntries, Kind.listNames, Kind.listRecords, Kind.listPostings];
  expect(oldestFirst).toEqual(new Set([...lists, Kind.listTotals]));
  expect(newestFirst).toEqual(new Set(lists));
  const feedKindsOfLevel4 = Object.values(FeedKind).filter((kind) => kind !== FeedKind.balances);
  expect(feedKinds).toEqual(new Set(feedKindsOfLevel4));
  for (const operation of [Operation.pulse, 240, 241, 242, 243, 244, 245])
    expect(lines.join("\n")).toContain(`operation ${operation},`);
  expect(merged).toEqual(new Set(engine.indexes.group.indexes.keys()));
  expect(engine.summary().tables.filter(({ rows }) => rows === 0)).toEqual([]);
});

test("a changed layout shows", () => {
  class OtherSnapshot extends StateMachine {
    override snapshot(target: Uint32Array, at: number): void {
      super.snapshot(target, at);
      target[at + this.snapshotWords - 1] = 1;
    }
  }
  const code = { StorageEngine, StateMachine: OtherSnapshot };
  const lines = transcript(requests.slice(0, 20), { code });
  const unchanged = transcript(requests.slice(0, 20));
  const changed = lines.filter((line, index) => line !== unchanged[index]);
  expect(changed).not.toEqual([]);
  expect(changed.filter((line) => !line.startsWith("root"))).toEqual([]);
});

nightlyTest("restarts do not show at the latest level", () => {
  const options = { upgrades: upgradesTo(levelLatest.number) };
  expect(transcript(requests, { ...options, restartCheckpoints: 9 })).toEqual(
    transcript(requests, options),
  );
});
