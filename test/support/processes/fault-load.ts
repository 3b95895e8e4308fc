/**
 * Load for clusters that fail: sessions at the level of bytes, and clients in processes of
 * their own, each with one request under way, all from one workload. Whatever is answered goes to the
 * judge; nobody gives up a request, so that in the end the fate of each is known.
 */

import { at, headerSize } from "../../interop/messages.ts";
import {
  accountCodec,
  createResultCodec,
  decodeArray,
  decodeMultiBatch,
  encodeArray,
  encodeMultiBatch,
  transferCodec,
  writeInteger,
} from "../../reference/codec.ts";
import { makeAccount, makeTransfer } from "../../reference/make.ts";
import { encodeRequest, Operation } from "../../reference/operations.ts";
import {
  type CreateResult,
  created,
  type Transfer,
  TransferFlag,
} from "../../reference/records.ts";
import type { ClientProcess } from "./client-process.ts";
import type { ClusterSession } from "./cluster-session.ts";
import type { Judge } from "./judge.ts";
import type { Workload } from "./workload.ts";

/** A session at the level of bytes, an official client, or ours. */
export type ClientKind = "session" | "official" | "own";

export interface Phase {
  stop: boolean;
}

/** Ids that are sent once for certain, far from those of the workload. */
const markerIdMin = 1n << 96n;
/** Only markers move money between these, so that nothing closes them or ends their credit. */
const [markerDebit, markerCredit] = [markerIdMin, markerIdMin + 1n];
/** A lookup asks for so many of the last transfers that were acknowledged. */
const lookupMax = 30;
/** Only for calls that are never answered. */
const callLimitMs = 600_000;
const slowPauseMs = 1000;

export class FaultLoad {
  /** Calls that were answered. */
  readonly counts = { official: 0, own: 0 };
  /** The longest time that one request waited for its answer, since the caller last reset it. Milliseconds. */
  longestWaitMs: Record<ClientKind, number> = { session: 0, official: 0, own: 0 };
  /** Clients take their time. */
  slow = false;
  private markers = 0n;

  /** @param pauseMs - Between two requests of one client. */
  constructor(
    private readonly workload: Workload,
    private readonly judge: Judge,
    private readonly pauseMs: number,
  ) {}

  /** Before everything else. */
  async prepare(session: ClusterSession): Promise<void> {
    const accounts = [makeAccount(markerDebit), makeAccount(markerCredit)];
    const operation = Operation.createAccounts;
    const body = encodeRequest(operation, [encodeArray(accountCodec, accounts)]);
    await this.request(session, operation, body);
  }

  private rest(): Promise<void> {
    return pause(this.slow ? slowPauseMs : this.pauseMs);
  }

  private answered(kind: ClientKind, sentMs: number): void {
    this.longestWaitMs[kind] = Math.max(this.longestWaitMs[kind], performance.now() - sentMs);
  }

  async runSession(session: ClusterSession, phase: Phase): Promise<void> {
    while (!phase.stop) {
      const { operation, body } = this.workload.next();
      await this.request(session, operation, body);
      await this.rest();
    }
  }

  /** One request, brought to its end and before the judge. Returns it. */
  async request(session: ClusterSession, operation: number, body: Uint8Array): Promise<Uint8Array> {
    const message = session.build(operation, body);
    const sentMs = performance.now();
    const { reply, resent } = await session.roundTrip(message);
    this.answered("session", sentMs);
    this.judge.add({ operation, body, reply, resent });
    return message;
  }

  /** A transfer of its own, for requests that must change something. */
  markerRequest(): { readonly operation: number; readonly body: Uint8Array } {
    const body = encodeArray(transferCodec, [this.marker()]);
    const operation = Operation.createTransfers;
    return { operation, body: encodeRequest(operation, [body]) };
  }

  private marker(): Transfer {
    this.markers += 1n;
    return makeTransfer(markerIdMin + this.markers, markerDebit, markerCredit, 1n);
  }

  async runClient(client: ClientProcess, kind: "official" | "own", phase: Phase): Promise<void> {
    const acknowledged: Transfer[] = [];
    while (!phase.stop) {
      const { operation, body } = this.workload.next();
      const sentMs = performance.now();
      if (operation === Operation.createAccounts) await this.clientAccounts(client, body);
      else if (operation === Operation.createTransfers) {
        acknowledged.push(...(await this.clientTransfers(client, body)));
        acknowledged.splice(0, acknowledged.length - lookupMax);
      } else await this.clientLookup(client, acknowledged);
      this.answered(kind, sentMs);
      this.counts[kind] += 1;
      await this.rest();
    }
  }

  private async clientAccounts(client: ClientProcess, body: Uint8Array): Promise<void> {
    const batch = decodeArray(accountCodec, decodeMultiBatch(accountCodec.size, body)![0]!);
    const results = await inTime(client.call("createAccounts", batch));
    this.give(Operation.createAccounts, encodeArray(accountCodec, batch), results);
  }

  /** @returns Transfers that must be found from now on. */
  private async clientTransfers(client: ClientProcess, body: Uint8Array): Promise<Transfer[]> {
    const batch = decodeArray(transferCodec, decodeMultiBatch(transferCodec.size, body)![0]!);
    // The last of the batch is new for certain: its timestamp is that of the request.
    const marker = this.marker();
    batch.push(marker);
    const results = await inTime(client.call("createTransfers", batch));
    this.give(Operation.createTransfers, encodeArray(transferCodec, batch), results);
    const last = results.at(-1)!;
    if (last.status !== created) {
      // Only the last event of an open chain fails for what stands before it.
      const previous = batch.at(-2);
      if (previous !== undefined && (previous.flags & TransferFlag.linked) !== 0) return [];
      throw new Error(`a transfer that nothing stands against was refused: ${last.status}`);
    }
    return [{ ...marker, timestamp: last.timestamp }];
  }

  private give(
    operation: number,
    batch: Uint8Array,
    results: readonly { readonly timestamp: bigint; readonly status: number }[],
  ): void {
    const complete: CreateResult[] = results.map(({ timestamp, status }) => {
      return { timestamp, status, reserved: 0 };
    });
    const body = encodeMultiBatch(createResultCodec.size, [
      encodeArray(createResultCodec, complete),
    ]);
    const reply = new Uint8Array(headerSize + body.length);
    reply.set(body, headerSize);
    writeInteger(reply, at.reply.timestamp, 8, results.at(-1)!.timestamp);
    this.judge.add({ operation, body: encodeRequest(operation, [batch]), reply, resent: true });
  }

  private async clientLookup(
    client: ClientProcess,
    acknowledged: readonly Transfer[],
  ): Promise<void> {
    if (acknowledged.length === 0) return;
    const ids = acknowledged.map(({ id }) => id);
    const found = await inTime(client.call("lookupTransfers", ids));
    const shown = (list: readonly { readonly id: bigint; readonly timestamp: bigint }[]): string =>
      list.map(({ id, timestamp }) => `${id}@${timestamp}`).join();
    if (shown(found) !== shown(acknowledged)) {
      throw new Error(
        `acknowledged transfers are missing: expected ${shown(acknowledged)}, found ${shown(found)}`,
      );
    }
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

async function inTime<T>(call: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    const error = new Error(`a client has waited ${callLimitMs} ms for an answer`);
    timer = setTimeout(() => reject(error), callLimitMs);
  });
  try {
    return await Promise.race([call, late]);
  } finally {
    clearTimeout(timer);
  }
}
