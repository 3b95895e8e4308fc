/**
 * Bugs in how a view change or a restart decides what the log is. Most lose an acknowledged op only after a second
 * failure.
 */
import { Status } from "../../../src/consensus/replica-state.ts";
import { LogDecision } from "../../../src/consensus/view/new-log.ts";
import { frame } from "../../../src/wire/header.ts";
import { type Canary, inChoice } from "./canary.ts";
import { replacing } from "./patch.ts";

const leadWhileWriting: Canary = {
  name: "lead-while-writing",
  what: "a view begins while its primary is still writing repaired prepares",
  replicasMin: 3,
  install({ replica, journal }) {
    const { takingOver, primary } = replica;
    const hasPrepare = journal.hasPrepare.bind(journal);
    const hasOrWrites = (op: number): boolean => hasPrepare(op) || journal.isWriting(op);
    const hasAll = takingOver["hasAll"].bind(takingOver);
    takingOver["hasAll"] = () => replacing(journal, "hasPrepare", hasOrWrites, hasAll);
    // The assertion in `begin` shares the bug, so that a checker has to find it.
    const begin = primary.begin.bind(primary);
    primary.begin = () => replacing(journal, "hasPrepare", hasOrWrites, begin);
  },
};

const countOldJoin: Canary = {
  name: "count-old-join",
  what: "a log offered for an older view counts in the current view",
  replicasMin: 3,
  install({ replica }) {
    const { viewChange } = replica;
    const onJoinView = viewChange.onJoinView.bind(viewChange);
    viewChange.onJoinView = (message) => {
      const view = Math.max(message.words[frame.word.view]!, replica.view);
      replacing(message.words, frame.word.view, view, () => onJoinView(message));
    };
  },
};

const dropUnheld = inChoice(
  "drop-unheld",
  "an op that no offered log holds is dropped without a nack quorum",
  (log) => {
    const decide = log.decide.bind(log);
    log.decide = (ends, nackQuorum) => {
      if (decide(ends, nackQuorum) === LogDecision.decided) return LogDecision.decided;
      const nacks = ends.map((end) => end.nack);
      for (const end of ends) end.nack = ~end.present;
      const decision = decide(ends, ends.filter((end) => end.known).length);
      for (const [index, end] of ends.entries()) end.nack = nacks[index]!;
      return decision;
    };
  },
);

const commitChosenLog: Canary = {
  name: "commit-chosen-log",
  what: "a new primary treats the whole chosen log as committed",
  replicasMin: 3,
  install({ replica }) {
    const log = replica.viewChange["newLog"];
    const decide = log.decide.bind(log);
    log.decide = (ends, nackQuorum) => {
      const decision = decide(ends, nackQuorum);
      if (decision === LogDecision.decided) log.commitMax = log.op;
      return decision;
    };
  },
};

const offerPreviousView: Canary = {
  name: "offer-previous-view",
  what: "a replica offers the previous view as its log view",
  replicasMin: 3,
  install({ replica }) {
    const ownLog = replica.viewChange["ownLog"];
    const describe = ownLog.describe.bind(ownLog);
    ownLog.describe = (end) => {
      describe(end);
      end.logView = replica.view - 1;
    };
  },
};

const skipRecordedHeaders: Canary = {
  name: "skip-recorded-headers",
  what: "restart ignores the headers recorded in the superblock",
  replicasMin: 3,
  install({ replica, journal }) {
    const installHeader = journal.installHeader.bind(journal);
    journal.installHeader = (words, at) => {
      if (replica.status !== Status.recovering) installHeader(words, at);
    };
  },
};

const logByOp: Canary = {
  name: "log-by-op",
  what: "the longest log wins, whatever its log view",
  objection: /has it in its newest log/,
  replicasMin: 3,
  install({ replica }) {
    // The replica would stop by itself before the checker sees its choice.
    replica.anchor["stopIf"] = () => true;
    const log = replica.viewChange["newLog"];
    const decide = log.decide.bind(log);
    log.decide = (ends, nackQuorum) => {
      const known = ends.filter((end) => end.known);
      const longest = known.sort((a, b) => b.op - a.op || b.logView - a.logView)[0]!;
      const logViews = known.map((end) => end.logView);
      for (const end of known) if (end.logView > longest.logView) end.logView = -1;
      const decision = decide(ends, nackQuorum);
      for (const [index, end] of known.entries()) end.logView = logViews[index]!;
      return decision;
    };
  },
};

const countOldVote: Canary = {
  name: "count-old-vote",
  what: "a vote to leave an older view counts in the current view",
  objection: /voted to leave view/,
  replicasMin: 3,
  install({ replica }) {
    const { viewChange } = replica;
    const onExitView = viewChange.onExitView.bind(viewChange);
    viewChange.onExitView = (message) => {
      const view = Math.max(message.words[frame.word.view]!, replica.view);
      replacing(message.words, frame.word.view, view, () => onExitView(message));
    };
  },
};

const keepOldJoins: Canary = {
  name: "keep-old-joins",
  what: "entering a view keeps the logs offered for earlier views",
  replicasMin: 3,
  install({ replica }) {
    replica.viewChange["ends"].clear = () => {};
  },
};

const headFromFollower: Canary = {
  name: "head-from-backup",
  what: "a replica with an uncertain head accepts a follower's log",
  objection: /may have lost acknowledged ops/,
  replicasMin: 3,
  install({ replica }) {
    const { questions } = replica;
    questions.mayTakePassedOn = (words) => questions.isAnswer(words);
  },
};

const rebuiltByHeaders: Canary = {
  name: "rebuilt-by-headers",
  what: "a replacement votes once it has the headers, without the prepares",
  objection: /regains its vote, but its disk lacks/,
  replicasMin: 3,
  install({ replica, journal }) {
    const { viewChange } = replica;
    const finish = viewChange["finishRecovery"].bind(viewChange);
    viewChange["finishRecovery"] = () =>
      replacing(journal, "hasPrepare", journal.hasHeader, finish);
  },
};

export const logChoiceCanaries: readonly Canary[] = [
  leadWhileWriting,
  countOldJoin,
  dropUnheld,
  commitChosenLog,
  offerPreviousView,
  skipRecordedHeaders,
  logByOp,
  countOldVote,
  keepOldJoins,
  headFromFollower,
  rebuiltByHeaders,
];
