/** Listens in on a replica's parts: nothing that they do is changed. */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { headerOp } from "../../src/wal/headers.ts";
import { frame } from "../../src/wire/header.ts";
import type { Place } from "./place.ts";
import { watched } from "./watched.ts";

export interface Observer {
  /** @param words - The same prepare, and whatever follows it in its buffer. */
  onPrepareWritten(op: number, prepare: Uint8Array, words: Uint32Array): void;
  onExecuted(op: number, prepare: Uint8Array): void;
  onCheckpoint(op: number): void;
  /** While it opens, it has gone on to a newer checkpoint of the cluster's, without a restart. */
  onMovedOn(op: number): void;
  /** A checkpoint was frozen: the engine's state is that of it alone. */
  onFrozen(op: number): void;
}

export function observe(place: Place, parts: ReplicaParts, observer: Observer): void {
  const { journal, replica, storage, superblock } = parts;
  const { generation } = place;
  const lives = (): boolean => place.generation === generation;

  journal.writePrepare = watched(journal.writePrepare, {
    before: (buffer) => {
      const size = buffer.words[frame.word.size]!;
      const prepare = buffer.bytes.subarray(0, size);
      observer.onPrepareWritten(headerOp(buffer.words, 0), prepare, buffer.words);
    },
  });

  // More than watching: a dead process does not continue after its op.
  const { executor } = replica;
  const execute = executor.execute.bind(executor);
  executor.execute = (prepare, committed, onDone, ...rest) => {
    const executed = (): void => {
      const size = prepare.words[frame.word.size]!;
      observer.onExecuted(headerOp(prepare.words, 0), prepare.bytes.subarray(0, size));
    };
    const done = execute(
      prepare,
      committed,
      () => {
        if (!lives()) return;
        executed();
        onDone();
      },
      ...rest,
    );
    if (done) executed();
    return done;
  };

  storage.freeze = watched(storage.freeze, {
    after: (_result, op) => {
      // A full grid stops the replica instead.
      if (!storage.grid.halted) observer.onFrozen(op);
    },
  });

  superblock.updateSync = watched(superblock.updateSync, {
    done: () => () => {
      if (replica.fetching !== null) observer.onMovedOn(superblock.checkpointOp);
    },
  });

  superblock.updateCheckpoint = watched(superblock.updateCheckpoint, {
    done: (op) => () => observer.onCheckpoint(op),
  });
}
