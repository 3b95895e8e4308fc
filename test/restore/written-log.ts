/** Writes a log as a primary would, but at chosen times: groups, pulses and level raises without waiting for a clock. */
import { join } from "node:path";
import { readCatalog } from "../../src/backup/catalog.ts";
import { formatOf } from "../../src/backup/identity.ts";
import { type Plan, planRestore } from "../../src/backup/plan.ts";
import { positionOf } from "../../src/backup/prepares.ts";
import { type ReplayPlan, withReplay } from "../../src/backup/rebuild.ts";
import { writeOwnPrepare } from "../../src/consensus/log/own-prepares.ts";
import {
  changedPagesDefault,
  type FormatSettings,
  formatLevel,
  levelLatest,
  settingsOf,
} from "../../src/core/format-level.ts";
import { headerSize, messageSizeMax } from "../../src/core/limits.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Operation, pulseExpiryMax } from "../../src/protocol/operations.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import { SpooledLog } from "../../src/tools/restore/undo/spooled-log.ts";
import { WatchedLedger } from "../../src/tools/restore/undo/watched-ledger.ts";
import { headerMessageSize, scratchMemory } from "../../src/wal/headers.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { expiryLeadNs, noExpiry } from "../../src/wire/expiry.ts";
import { frame, groupEntry, prepareHeader } from "../../src/wire/header.ts";
import { timestampDelta } from "../reference/operations.ts";
import { temporaryFolder } from "../support/processes/server.ts";

export interface Request {
  readonly operation: number;
  readonly body: Uint8Array;
  /** In a group: its number in a window of client 1, which began with number 1. */
  readonly inWindow?: number;
}

export class LogWriter {
  /** The next op begins after this. */
  clock = 1_700_000_000_000_000_000n;
  level = 1;
  private readonly memory = scratchMemory(messageSizeMax);

  constructor(
    private readonly ledger: WatchedLedger,
    private readonly log: SpooledLog,
  ) {}

  get wantsPulse(): boolean {
    return this.ledger.wantsPulse(this.clock);
  }

  pulse(stepRows = noExpiry): Promise<void> {
    this.clock += BigInt(1 + pulseExpiryMax);
    this.begin(null, stepRows);
    return this.append();
  }

  raise(): Promise<void> {
    this.clock += 1n;
    this.level += 1;
    this.begin(settingsOf(formatLevel(this.level)!, changedPagesDefault));
    return this.append();
  }

  /** One op. Returns the timestamp of each request. */
  async submit(requests: readonly Request[], stepRows = noExpiry): Promise<bigint[]> {
    if (stepRows > 0) this.clock += BigInt(expiryLeadNs);
    const { bytes, words } = this.memory;
    const times = requests.map(({ operation, body }) => {
      this.clock += BigInt(1 + timestampDelta(operation, body));
      return this.clock;
    });
    this.begin(null, stepRows);
    let size = headerSize;
    for (const { body } of requests) {
      bytes.set(body, size);
      size += body.length;
    }
    bytes[prepareHeader.at.requests] = requests.length;
    if (requests.length === 1) {
      bytes[prepareHeader.at.operation] = requests[0]!.operation;
      words[prepareHeader.word.client] = 1;
      words[prepareHeader.word.request] = Number(requests[0]!.operation !== Operation.register);
      words[frame.word.release] = ownRelease;
    } else {
      bytes[prepareHeader.at.operation] = Operation.group;
      for (const [index, { operation, body, inWindow }] of requests.entries()) {
        const entry = words.subarray(size / 4, (size + groupEntry.size) / 4).fill(0);
        const { word } = groupEntry;
        for (const at of [word.client, word.session, word.request]) entry[at] = index + 1;
        if (inWindow !== undefined) {
          for (const at of [word.client, word.keepFrom]) entry[at] = 1;
          entry[word.request] = inWindow;
          entry[word.previous] = inWindow - 1;
        }
        entry[word.release] = ownRelease;
        entry[word.bodySize] = body.length;
        entry[word.operation] = operation;
        size += groupEntry.size;
      }
    }
    words[frame.word.size] = size;
    await this.append();
    return times;
  }

  private begin(upgrade: FormatSettings | null, stepRows = noExpiry): void {
    const { op, checksum } = this.log.last;
    const fields = {
      ...{ cluster: new Uint32Array(4), view: 0, replica: 0, op: op + 1, commit: op },
      level: this.level,
      timestamp: new Uint32Array(BigUint64Array.of(this.clock).buffer),
      parent: checksum,
      checkpointId: this.ledger.replay.nextCheckpointId(),
    };
    writeOwnPrepare(this.memory, fields, upgrade, stepRows);
  }

  private append(): Promise<void> {
    const { bytes, words } = this.memory;
    sealHeader(bytes, words, 0);
    const prepare = { bytes: bytes.subarray(0, headerMessageSize(words, 0)), words };
    this.log.append(prepare);
    return this.ledger.execute(prepare);
  }
}

/** The plan that restores a new ledger's op 0. */
export async function emptyPlan(): Promise<Plan> {
  const home = temporaryFolder();
  const ledger = await openLedger(join(home, "books"));
  await ledger.backup(join(home, "backup"));
  await ledger.close();
  return planRestore(await readCatalog(join(home, "backup")), { op: 0 }, () => {});
}

export async function writeLog(
  empty: Plan,
  write: (writer: LogWriter) => Promise<void>,
): Promise<ReplayPlan> {
  const home = temporaryFolder();
  const plan = { ...empty, level: levelLatest.number };
  const log = new SpooledLog(
    join(home, "log"),
    formatOf(plan.catalog.identity),
    positionOf(plan.base.state.words),
  );
  await withReplay({ plan, path: join(home, "primary"), onProgress() {} }, (replay) =>
    write(new LogWriter(new WatchedLedger(replay), log)),
  );
  return { ...plan, log, last: log.last };
}
