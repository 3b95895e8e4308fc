/** Mistakes about what is on stable storage, and when. */

import { largeMessageSize } from "../../../src/bus/message-pool.ts";
import type { IoBuffer } from "../../../src/io/io.ts";
import { frame } from "../../../src/wire/header.ts";
import { memoryBuffer } from "../../wal/memory-file-io.ts";
import * as directed from "../seeds/directed.ts";
import { type Canary, later } from "./canary.ts";

export const ackBeforeDurable: Canary = {
  name: "ack-before-durable",
  what: "a prepare counts as durable as soon as its write was submitted",
  replicasMin: 1,
  install(parts, context) {
    const { journal } = parts;
    const writePrepare = journal.writePrepare.bind(journal);
    const spare: IoBuffer[] = [];
    journal.writePrepare = (buffer, onDurable) => {
      // A copy, since the message is free for others as soon as the op was executed.
      const copy = spare.pop() ?? memoryBuffer(largeMessageSize);
      copy.bytes.set(buffer.bytes.subarray(0, buffer.words[frame.word.size]!));
      writePrepare(copy, () => spare.push(copy));
      later(context, onDurable);
    };
  },
};

export const trustPageCache: Canary = {
  name: "trust-page-cache",
  what: "a start reads from memory what a failed sync did not save",
  replicasMin: 1,
  overrides: directed.failedSyncs,
  install(_parts, { place }) {
    place.disk.dropPages = () => {};
  },
};

export const skipCheckpointSync: Canary = {
  name: "skip-checkpoint-sync",
  what: "the superblock moves to a checkpoint whose blocks were not synced",
  replicasMin: 1,
  install(parts, context) {
    parts.storage.grid.sync = (onSynced) => later(context, onSynced);
  },
};

export const skipStoredReplies: Canary = {
  name: "skip-kept-replies",
  what: "a checkpoint does not write the stored replies",
  replicasMin: 1,
  install(parts, context) {
    parts.replies.write = (_slot, _buffer, _at, onWritten) => later(context, onWritten);
  },
};

export const unsyncedReplies: Canary = {
  name: "unsynced-replies",
  what: "a checkpoint leaves its stored replies to the storage's sync, which may be over",
  replicasMin: 1,
  install({ checkpointer }, context) {
    const io = { sync: () => later(context, () => checkpointer["onRepliesSynced"](0)) };
    Object.assign(checkpointer, { options: { ...checkpointer["options"], io } });
  },
};

export const stopSkipsReplies: Canary = {
  name: "stop-skips-replies",
  what: "the final checkpoint of a clean stop does not write the stored replies",
  replicasMin: 1,
  install({ checkpointer }) {
    const hurry = checkpointer.hurry.bind(checkpointer);
    checkpointer.hurry = () => {
      if (!checkpointer.isFinishing)
        checkpointer["replySlotsNext"] = checkpointer["replySlotsCount"];
      hurry();
    };
  },
};

export const believeRottenPrepare: Canary = {
  name: "believe-rotten-prepare",
  what: "a prepare that is read back from the journal is not verified",
  replicasMin: 3,
  install({ journal }) {
    journal["reads"]["intact"] = () => true;
  },
};
