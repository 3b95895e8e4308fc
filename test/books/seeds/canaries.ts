/** Bugs that the client has had, or nearly. Each replaces a method until the returned function is called. */
import { KnownChart } from "../../../src/books/charts/known-chart.ts";
import { Lane } from "../../../src/books/transport/lane.ts";
import { History } from "../../../src/client/history.ts";

export interface Canary {
  readonly what: string;
  /** The rule of the checker that must object. */
  readonly objection: RegExp;
  /** The first seed that finds it, which is tried first. */
  readonly likelySeed: number;
  install(): () => void;
}

function replace<T extends object>(target: T, methods: object): () => void {
  const originals = Object.keys(methods).map((name) => [name, target[name as keyof T]]);
  Object.assign(target, methods);
  return () => Object.assign(target, Object.fromEntries(originals));
}

const listForgetsEviction: Canary = {
  what: "a list takes its own entry for one that was booked before",
  objection: /^none:/,
  likelySeed: 4,
  install() {
    const { answer } = Lane.prototype as unknown as { answer: Lane["answer"] };
    return replace(Lane.prototype, {
      answer(this: Lane, ...given: Parameters<Lane["answer"]>) {
        const [waiters, , answered] = given;
        for (const index of answered) waiters[index]!.eviction = null;
        return answer.apply(this, given);
      },
    });
  },
};

const electionIsRestore: Canary = {
  what: "an election makes books repeat a read",
  objection: /^sent read, write:/,
  likelySeed: 1,
  install() {
    const { onReply } = History.prototype;
    const mendHistory = replace(History.prototype, {
      onReply(this: History, ...given: Parameters<History["onReply"]>) {
        if (given[0] !== this["view"]) this.epoch += 1;
        onReply.apply(this, given);
      },
    });
    const mendChart = replace(KnownChart.prototype, { continues: () => false });
    return () => {
      mendHistory();
      mendChart();
    };
  },
};

const restoreGoesUnseen: Canary = {
  what: "a restore goes unseen",
  objection: /the client notices each restore/,
  likelySeed: 1,
  install: () => replace(History.prototype, { onReply: () => {} }),
};

export const canaries: readonly Canary[] = [
  listForgetsEviction,
  electionIsRestore,
  restoreGoesUnseen,
];
