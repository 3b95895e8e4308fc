/** Watches one start of a replica, and tells the judge what it does. The replica behaves as it would unwatched. */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { LogEnds } from "../../src/consensus/view/log-ends.ts";
import { headerWords } from "../../src/core/limits.ts";
import { u64ReadNumber } from "../../src/core/u128.ts";
import { headerOp } from "../../src/wal/headers.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { pingHeader, pongHeader, prepareOkHeader } from "../../src/wire/replica-headers.ts";
import { checksumNumber } from "../simulator/checkers/disk-facts.ts";
import type { OwnMessages } from "../simulator/checkers/own-messages.ts";
import type { Fact, Judge } from "./judge.ts";

interface Watchers {
  readonly judge: Judge;
  readonly messages: OwnMessages;
  /** Must pass the fact on to the judge. */
  readonly note: (fact: Fact) => void;
  /** An update of the superblock has become durable. */
  readonly onSuperblock: () => void;
}

export function follow(
  { replica, journal, superblock }: ReplicaParts,
  { judge, messages, note, onSuperblock }: Watchers,
): void {
  const index = replica.replica;
  messages.started();
  before(superblock, "updateRecovered", (_, logView) => messages.regainsVote(logView));
  before(journal, "writePrepare", ({ words }) =>
    note({ kind: "prepared", header: words.slice(0, headerWords) }),
  );
  before(replica, "replaceLog", (_, words, at) => {
    const [{ view }, head] = [replica, words.slice(at, at + headerWords)];
    if (replica.isPrimary) note({ kind: "chose log", view, head });
  });
  before(replica, "commitNext", () => {
    const op = replica.commitMax + 1;
    const checksum = checksumNumber(journal.headers, journal.headerAt(op));
    note({ kind: "committed", promised: { op, view: replica.view, checksum } });
  });
  before(replica, "markExecuted", (words) =>
    judge.executes(index, headerOp(words, 0), checksumNumber(words, 0)),
  );
  let echo = 0;
  before(replica.watch, "onPong", ({ words }) => {
    echo = checksumNumber(words, pongHeader.word.monotonic);
  });
  // The clock gets every pong that counts.
  before(replica.clock, "onPong", () => messages.countsPong(echo));
  before(replica["peers"]["bus"], "sendToReplica", (_, message) => {
    const { bytes, words } = message;
    const command = bytes[frame.at.command];
    if (command === Command.ping) {
      messages.pinged(checksumNumber(words, pingHeader.word.monotonic));
    } else if (command === Command.joinView) {
      const [ends, view] = [new LogEnds(replica.replicaCount, index), words[frame.word.view]!];
      ends.learn(message);
      note({ kind: "reported", replica: index, view, end: ends.list[index]! });
    } else if (command === Command.prepareOk && superblock.syncing) {
      const committed = Math.max(judge.committed.length - 1, superblock.checkpointOp + 1);
      judge.syncs.acknowledges(index, u64ReadNumber(words, prepareOkHeader.word.op), committed);
    }
  });
  const adopt = superblock["adopt"].bind(superblock);
  superblock["adopt"] = () => {
    adopt();
    onSuperblock();
  };
}

type Method = (...args: never[]) => unknown;

/** Lets `watch` see each call of a method before it runs. */
function before<Name extends string, Owner extends Record<Name, Method>>(
  owner: Owner,
  name: Name,
  watch: (...args: Parameters<Owner[Name]>) => void,
): void {
  const method: Method = owner[name];
  const watched = (...args: Parameters<Owner[Name]>): unknown => {
    watch(...args);
    return Reflect.apply(method, owner, args);
  };
  Object.assign(owner, { [name]: watched });
}
