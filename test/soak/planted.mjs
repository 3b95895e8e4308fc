// The `pacioli` command with a deliberate bug, which the soak must find. It patches the classes of an unbundled build.
// Usage: node planted.mjs DIST BUG COMMAND [OPTIONS]
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const [dist, bug] = process.argv.splice(2, 2);
const load = (path) => import(pathToFileURL(join(dist, path)));
const { Operation } = await load("protocol/operations.js");

const bugs = {
  /** A repeated lookup gets the answer that was right the time before. Only real time shows that it is wrong. */
  async "stale-read"() {
    const { prototype } = (await load("ledger/state-machine.js")).StateMachine;
    const { commit } = prototype;
    const answers = new Map();
    prototype.commit = function () {
      const length = commit.call(this);
      const { operation, bytes, byteAt, byteLength, replyBytes, replyByteAt } = this.request;
      if (operation !== Operation.lookupAccounts) return length;
      const question = bytes.subarray(byteAt, byteAt + byteLength).join();
      const before = answers.get(question);
      answers.set(question, Buffer.from(replyBytes.subarray(replyByteAt, replyByteAt + length)));
      if (before?.length === length) replyBytes.set(before, replyByteAt);
      return length;
    };
  },

  /** The primary acknowledges writes once its own disk has them. Only a failover shows it. */
  async "early-ack"() {
    const { prototype } = (await load("consensus/primary.js")).Primary;
    const { prepareHeader } = await load("wire/header.js");
    const { onDurable } = prototype;
    prototype.onDurable = function (prepare) {
      const operation = prepare.bytes[prepareHeader.at.operation];
      if ([Operation.createTransfers, Operation.postEntries, Operation.group].includes(operation)) {
        for (let op = prepare.words[prepareHeader.word.op]; op > this.state.commitMax; op -= 1) {
          const entry = this.pipeline.find(op);
          if (entry !== null) entry.ackBits = (1 << this.state.replicaCount) - 1;
        }
      }
      onDurable.call(this, prepare);
    };
  },
};

await bugs[bug]();
await load("cli/main.js");
