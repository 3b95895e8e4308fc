/** Mistakes about copies and the feed. */
import type { ReadFeed } from "../../../src/ledger/feed/read-feed.ts";
import { TransferFlag } from "../../../src/protocol/records.ts";
import { bookCanary } from "./books.ts";
import type { Canary } from "./canary.ts";
import { replacing } from "./patch.ts";

const common = { replicasMin: 1, overrides: { copies: true } };

function feedCanary(name: string, what: string, patch: (feed: ReadFeed) => void): Canary {
  return { ...bookCanary(name, what, (books) => patch(books["feed"] as ReadFeed)), ...common };
}

export const copyCanaries: readonly Canary[] = [
  {
    ...common,
    name: "pulse-during-copy",
    what: "holds expire by the clock while a copy is unfinished",
    install({ stateMachine }) {
      Object.defineProperty(stateMachine["state"], "awaitsCopies", { get: () => false, set() {} });
    },
  },
  {
    ...common,
    name: "start-finishes-copy",
    what: "a replica that loads a checkpoint forgets that a copy is unfinished",
    install({ stateMachine }) {
      const restore = stateMachine.restore.bind(stateMachine);
      stateMachine.restore = (source, at) => {
        const isSound = restore(source, at);
        stateMachine["state"].awaitsCopies = false;
        return isSound;
      };
    },
  },
  {
    ...common,
    name: "copied-expiry-keeps-hold",
    what: "a copied expiry is answered, and releases nothing",
    install({ stateMachine }) {
      const copies = stateMachine["creates"]["copies"];
      const copyExpiry = copies["copyExpiry"].bind(copies);
      copies["copyExpiry"] = (row) =>
        replacing(
          copies["expiry"],
          "expire",
          () => {},
          () => copyExpiry(row),
        );
    },
  },
  {
    ...common,
    name: "copy-before-expiry",
    what: "a copied transfer may be older than the last expiry",
    install({ stateMachine }) {
      const copies = stateMachine["creates"]["copies"];
      const checkTime = copies["checkTime"].bind(copies);
      copies["checkTime"] = (event, flags) => checkTime(event, flags | TransferFlag.imported);
    },
  },
  feedCanary(
    "feed-ties-by-last-kind",
    "of two events of one time, the feed shows the higher kind first",
    (feed) => {
      const earliest = feed["earliest"].bind(feed);
      feed["earliest"] = () => {
        const sources = feed["sources"];
        feed["sources"] = sources.toReversed();
        const first = earliest();
        feed["sources"] = sources;
        return first;
      };
    },
  ),
];
