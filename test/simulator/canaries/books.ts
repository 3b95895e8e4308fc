import type { Books } from "../../../src/ledger/books/books.ts";
import { none } from "../../../src/ledger/books/disk.ts";
import { groupTotals } from "../../../src/ledger/books/totals/rollups.ts";
import {
  BookStatus,
  EntryFlag,
  RecordKind,
  recordLayout,
} from "../../../src/protocol/books/format.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";
import { replacing } from "./patch.ts";

/** A state machine creates its books at their first use. */
export function bookCanary(name: string, what: string, patch: (books: Books) => void): Canary {
  return {
    name,
    what,
    replicasMin: 1,
    install({ stateMachine }) {
      let made: Books | null = null;
      Object.defineProperty(stateMachine, "madeBooks", {
        get: () => made,
        set(books: Books) {
          made = books;
          patch(books);
        },
      });
    },
  };
}

export const bookCanaries: readonly Canary[] = [
  {
    ...bookCanary(
      "retry-by-length",
      "an entry with a known key and the same length passes for a retry",
      (books) => {
        const posts = books["posts"];
        const compare = posts["compare"].bind(posts);
        posts["compare"] = function* () {
          const status = yield* compare();
          const { at, end } = posts["draft"].entry;
          return books["parts"].loaded.word(recordLayout.word.contentWords) === end - at
            ? BookStatus.exists
            : status;
        };
      },
    ),
    overrides: directed.entries,
  },
  bookCanary(
    "keys-before-request",
    "an entry does not see the keys of earlier entries in its request",
    (books) => {
      const posts = books["posts"];
      const takeKey = posts["takeKey"].bind(posts);
      posts["takeKey"] = () => replacing(books["parts"].index, "findRecent", () => none, takeKey);
    },
  ),
  {
    ...bookCanary(
      "reversal-starts-afresh",
      "a reversal ignores what partial ones have taken",
      (books) => {
        const links = books["posts"]["links"];
        const loadLeft = links["loadLeft"].bind(links);
        links["loadLeft"] = function* (row, left) {
          yield* loadLeft(row, left);
          if (left === links["draft"].link.left) yield* loadLeft(none, left);
        };
      },
    ),
    overrides: directed.entries,
  },
  {
    ...bookCanary("start-forgets-lock", "a start reopens the locked period", (books) => {
      const { directory } = books["parts"];
      const load = directory.load.bind(directory);
      directory.load = function* (index, loaded) {
        yield* load(index, loaded);
        for (const book of directory["byNumber"]) book.lockedThrough = 0;
      };
    }),
    overrides: directed.entriesWithRestarts,
  },
  bookCanary(
    "start-forgets-ledgers",
    "after a start, plain events can change the ledgers of books",
    (books) => {
      const { directory, disk } = books["parts"];
      const load = directory.load.bind(directory);
      directory.load = function* (index, loaded) {
        yield* load(index, loaded);
        disk.state.bookLedgers.clear();
      };
    },
  ),
  bookCanary(
    "settings-skip-open",
    "new settings do not reach the accounts that are open",
    (books) => {
      books["changes"]["updateAccounts"] = function* () {};
    },
  ),
  bookCanary("short-hold-waits", "a new hold does not bring the next pulse forward", (books) => {
    const booking = books["posts"]["booking"];
    const expectExpiry = booking["expectExpiry"].bind(booking);
    booking["expectExpiry"] = () => {
      if (books["parts"].disk.state.bookTimes.nextDeadline[1] === 0xffff_ffff) expectExpiry();
    };
  }),
  bookCanary(
    "backdated-day-short",
    "a balance through a day omits what was backdated to that very day",
    (books) => {
      const { tree } = books["parts"];
      const through = tree.through.bind(tree);
      tree.through = (root, day) => through(root, day - 1);
    },
  ),
  {
    ...bookCanary(
      "past-hold-ended",
      "a list of past holds omits those that have ended since",
      (books) => {
        const lists = books["reads"]["lists"];
        lists["isFollowed"] = (item) => lists["related"][item] !== none;
      },
    ),
    overrides: directed.entries,
  },
  bookCanary("write-ends-by-cache", "a write ends early if it has waited for the disk", (books) => {
    const { room, disk } = books["parts"];
    const spend = room.spend.bind(room);
    room.spend = (work) =>
      spend(books["writes"] && disk.waits > 1 ? Number.POSITIVE_INFINITY : work);
  }),
  bookCanary(
    "part-starts-afresh",
    "a hold's next part or its end ignores the parts before",
    (books) => {
      const links = books["posts"]["links"];
      const loadLeft = links["loadLeft"].bind(links);
      links["loadLeft"] = function* (row, left) {
        yield* loadLeft(row, left);
        if (left === links["draft"].link.held) yield* loadLeft(none, left);
      };
    },
  ),
  {
    ...bookCanary(
      "floor-ignores-holds",
      "a line with upTo also takes what holds reserve",
      (books) => {
        const asked = books["posts"]["draft"]["asked"];
        const workOut = asked.workOut.bind(asked);
        // Of each side's eight words, the first four are what it holds.
        asked.workOut = (entry, line, totals, branch) =>
          workOut(
            entry,
            line,
            totals
              .subarray(0, 16 * books["posts"]["draft"].count)
              .map((word, at) => (at % 8 < 4 ? 0 : word)),
            branch,
          );
      },
    ),
    overrides: directed.entries,
  },
  {
    ...bookCanary(
      "retry-compares-booked",
      "a retry is compared with the amounts that were worked out",
      (books) => {
        books["posts"]["draft"].entry["isWorkedOut"] = () => false;
      },
    ),
    overrides: directed.entries,
  },
  bookCanary("force-spreads", "force passes all settings of all accounts of its entry", (books) => {
    const posts = books["posts"];
    posts["draft"].forces = () => posts["draft"].entry.has(EntryFlag.forces);
  }),
  {
    ...bookCanary(
      "start-forgets-freezes",
      "after a start, frozenBelow misses the accounts that have not seen it",
      (books) => {
        const { directory } = books["parts"];
        const load = directory.load.bind(directory);
        directory.load = function* (index, loaded) {
          yield* load(index, loaded);
          for (const book of directory["byNumber"]) book.freezes = 0;
        };
      },
    ),
    overrides: directed.entriesWithRestarts,
  },
  bookCanary(
    "rollup-ignores-dates",
    "a rollup adds every posting to the newest day of its group",
    (books) => {
      const { tree, totals } = books["parts"].sums.rollups;
      const add = tree.add.bind(tree);
      tree.add = (root, day, change, at) =>
        add(root, Math.max(day, totals[groupTotals.lastDay]!), change, at);
    },
  ),
  bookCanary(
    "count-skips-account",
    "a count leaves the last of its accounts out of their sums",
    (books) => {
      const count = books["changes"]["count"];
      const join = count["join"].bind(count);
      count["join"] = (book, currency, loaded) => join(book, currency, loaded - +(loaded > 1));
    },
  ),
  bookCanary(
    "expiry-skips-sum",
    "a hold that expires stays in the sums of its branches",
    (books) => {
      const booking = books["posts"]["booking"];
      const write = booking.write.bind(booking);
      booking.write = (kind, ...others) => {
        if (kind === RecordKind.expiry) booking["draft"].sums = null;
        write(kind, ...others);
      };
    },
  ),
  {
    ...bookCanary("extends-before-raise", "level 4 books what only level 5 may", (books) => {
      Object.defineProperty(books["parts"], "extendsEntries", { value: true });
    }),
    overrides: directed.entriesAtLevel4,
  },
];
