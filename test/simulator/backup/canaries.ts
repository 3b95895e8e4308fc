/** Deliberate bugs in src/backup that the seeds must find. Each replaces one method while a seed runs. */

import { BulkWriter } from "../../../src/backup/bulk-writer.ts";
import { LogCopy } from "../../../src/backup/copy-log.ts";
import { Health } from "../../../src/backup/health.ts";
import { JoinRound } from "../../../src/backup/join.ts";
import { parseSegmentName } from "../../../src/backup/names.ts";
import { Replicas } from "../../../src/backup/replicas.ts";
import { removeStored } from "../../../src/backup/stored-files.ts";
import { Upkeep } from "../../../src/backup/upkeep.ts";
import type { Canary } from "../canaries/canary.ts";
import * as directed from "../seeds/directed.ts";

interface BackupCanary
  extends Pick<Canary, "name" | "what" | "objection" | "replicasMin" | "overrides"> {
  /** @returns A function that removes the bug. */
  install(): () => void;
}

export function patch<Owner, Key extends keyof Owner>(
  owner: Owner,
  key: Key,
  change: (original: Owner[Key]) => Owner[Key],
): () => void {
  const original = owner[key];
  owner[key] = change(original);
  return () => {
    owner[key] = original;
  };
}

export const backupCanaries: readonly BackupCanary[] = [
  {
    name: "sync-before-last-bytes",
    what: "a file is synced before its last bytes are written",
    objection: /a lost moment/,
    replicasMin: 1,
    install: () =>
      patch(
        BulkWriter.prototype,
        "flush",
        (flush) =>
          async function (this: BulkWriter) {
            await this["handle"].sync();
            await flush.call(this);
            this["handle"].sync = async () => {};
          },
      ),
  },
  {
    name: "claim-while-lagging",
    what: "a lagging backup claims the primary's present time",
    objection: /wrong books/,
    replicasMin: 1,
    install: () =>
      patch(
        LogCopy.prototype,
        "save",
        (save) =>
          function (this: LogCopy, claim, ...rest) {
            return save.call(this, claim && { ...claim, op: Math.min(claim.op, this.op) }, ...rest);
          },
      ),
  },
  {
    name: "claim-without-quorum",
    what: "the claim of a primary that was replaced counts",
    replicasMin: 3,
    install: () =>
      patch(
        Replicas.prototype,
        "poll",
        (poll) =>
          function (this: Replicas) {
            this["confirm"] = (claimed) => {
              this["claims"].delete(claimed.link);
              if (claimed.claim!.op >= claimed.knownOp)
                this.confirmed = { ...claimed, claim: claimed.claim! };
            };
            return poll.call(this);
          },
      ),
  },
  {
    name: "gap-without-proof",
    what: "any ledger may continue the folder after a gap",
    replicasMin: 1,
    install: () =>
      patch(
        Upkeep.prototype,
        "bridge",
        (bridge) =>
          function (this: Upkeep) {
            return bridge.call(this, null);
          },
      ),
  },
  {
    name: "keep-too-little",
    what: "pruning removes moments after its cutoff",
    replicasMin: 1,
    overrides: directed.prunedBackup,
    install: () =>
      patch(
        Upkeep.prototype,
        "run",
        (run) =>
          function (this: Upkeep) {
            const { keepMs } = this["options"];
            Object.assign(this["options"], { keepMs: keepMs && keepMs >> 1 });
            return run.call(this);
          },
      ),
  },
  {
    name: "parts-go-first",
    what: "segments are removed before the joined one is durable",
    objection: /a lost moment/,
    replicasMin: 1,
    install: () =>
      patch(
        JoinRound.prototype,
        "join",
        (join) =>
          function (this: JoinRound, periodMs) {
            const write = this["write"];
            const { folder } = this["catalog"];
            this["write"] = async (parts) => {
              const { rename } = folder.host.files;
              folder.host.files.rename = async (from, to) => {
                if (parseSegmentName(to.slice(folder.path.length + 1))?.first === parts[0]!.first)
                  for (const { name } of parts) await removeStored(folder, name);
                await rename(from, to);
              };
              await write.call(this, parts);
              folder.host.files.rename = rename;
            };
            return join.call(this, periodMs);
          },
      ),
  },
  {
    name: "never-scrub",
    what: "a following backup does not read its files again",
    replicasMin: 1,
    overrides: directed.rottingBackup,
    install: () => patch(Health.prototype, "keepScrubbing", () => async () => {}),
  },
];
