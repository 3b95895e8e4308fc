/** Bugs in what levels 6 and 7 add to books: lists, branches and sides. */

import { Branch } from "../../../src/ledger/books/branch.ts";
import { Phase } from "../../../src/ledger/books/entry-list.ts";
import { BookStatus, queryRowMax, recordLayout } from "../../../src/protocol/books/format.ts";
import * as directed from "../seeds/directed.ts";
import { bookCanary } from "./books.ts";
import type { Canary } from "./canary.ts";

export const markCanaries: readonly Canary[] = [
  bookCanary(
    "list-books-its-beginning",
    "a list books its first entries although a later one is refused",
    (books) => {
      const list = books["posts"]["list"];
      const open = list.open.bind(list);
      const verdict = list.verdict.bind(list);
      const stop = list.stop.bind(list);
      // Each entry is booked as soon as it passes. The reply is what it should be.
      list.open = () => {
        if (!open()) return false;
        list["phase"] = Phase.booking;
        list["workLeft"] = books["parts"].room.workLeft;
        books["posts"]["draft"].planned.areBooked = true;
        return true;
      };
      list.verdict = (status) => {
        if (list.isBooking && status !== BookStatus.ok) list["phase"] = Phase.judging;
        return verdict(status);
      };
      list.stop = (item, status) => {
        if (list.isBooking) list["phase"] = Phase.judging;
        stop(item, status);
      };
    },
  ),
  bookCanary("list-judged-apart", "an entry of a list does not see the earlier ones", (books) => {
    books["posts"]["draft"].planned.add = () => {};
  }),
  {
    ...bookCanary("list-shares-room", "each entry of a list counts on the same room", (books) => {
      books["parts"].room.reserve = () => {};
    }),
    overrides: directed.entries,
  },
  {
    ...bookCanary(
      "moment-splits-list",
      "a read at a past moment sees a part of a list",
      (books) => {
        const page = books["reads"]["page"];
        const { loaded, disk } = books["parts"];
        const begin = page.begin.bind(page);
        page.begin = function* () {
          yield* begin();
          if (`${page.knownAt}` === `${disk.state.bookTimes.lastRecord}`) return;
          yield* page["times"].seekTime(page.knownAt, queryRowMax);
          yield* loaded.load(page["times"].row, 1);
          page.cells = page["times"].row;
          page.postings = loaded.row(recordLayout.word.postingsBefore);
        };
      },
    ),
    overrides: directed.entries,
  },
  {
    ...bookCanary(
      "branch-misses-opened",
      "a branch misses an account that an earlier entry of the list has opened",
      (books) => {
        books["posts"]["draft"].planned.openedIn = () => [];
      },
    ),
    overrides: directed.entries,
  },
  {
    ...bookCanary(
      "branch-ignores-holds",
      "a branch ignores the holds of accounts that the entry does not name",
      (books) => {
        const draft = books["posts"]["draft"];
        const addBranch = draft.addBranch.bind(draft);
        draft.addBranch = () => {
          const branch = addBranch();
          branch.addOther = (account, at, totals, totalsAt) => {
            // Of each side's eight words, the first four are what it holds.
            const own = totals.subarray(totalsAt, totalsAt + 16);
            const unheld = own.map((word, index) => (index % 8 < 4 ? 0 : word));
            Branch.prototype.addOther.call(branch, account, at, unheld, 0);
          };
          return branch;
        };
      },
    ),
    overrides: directed.entries,
  },
  {
    ...bookCanary("marks-before-raise", "level 5 books what only level 6 may", (books) => {
      Object.defineProperty(books["parts"], "marksEntries", { value: true });
    }),
    overrides: directed.entriesAtLevel5,
  },
  {
    ...bookCanary("guard-passes-backwards", "a guard without a side works backwards", (books) => {
      books["posts"]["rules"]["backwards"].passes = () => false;
    }),
    overrides: directed.entries,
  },
  bookCanary("guard-misses-holds", "a guard misses holds at level 7, as at level 6", (books) => {
    Object.defineProperty(books["parts"], "countsAllHolds", { value: false });
  }),
];
