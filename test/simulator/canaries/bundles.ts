/** Bugs in the execution of bundles. */
import { bookCanary } from "./books.ts";
import type { Canary } from "./canary.ts";

export const bundleCanaries: readonly Canary[] = [
  {
    name: "section-overtakes",
    what: "a section is executed although the one that it follows has left items",
    replicasMin: 1,
    install({ stateMachine }) {
      Object.defineProperty(stateMachine["bundle"], "isComplete", { get: () => true, set() {} });
    },
  },
  bookCanary(
    "bundle-ends-by-cache",
    "a bundle of writes ends after a wait for the disk",
    (books) => {
      const { disk } = books["parts"];
      Object.defineProperty(books, "isTired", {
        get: () => books["bundleWork"] === Infinity || disk.waits > 0,
      });
    },
  ),
];
