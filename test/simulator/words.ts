/**
 * Messages and requests in the words of the log: `9e0f01d3/7 create_transfers (12 events)` is the seventh request
 * of the session whose id begins so. The text is built only when needed, and its source may be damaged.
 */

import {
  Operation,
  operationEventSize,
  operationMultiBatch,
} from "../../src/protocol/operations.ts";
import { EvictionReason } from "../../src/protocol/status.ts";
import { FitnessFlag, fitnessHeader } from "../../src/wire/fitness-message.ts";
import {
  Command,
  evictionHeader,
  frame,
  groupEntry,
  prepareHeader,
  replyHeader,
  requestHeader,
} from "../../src/wire/header.ts";
import { levelsHeader } from "../../src/wire/levels-message.ts";
import { readIndexHeader } from "../../src/wire/read-index-message.ts";
import {
  blockHeader,
  commitHeader,
  getHeadersHeader,
  getPrepareHeader,
  joinViewHeader,
  prepareOkHeader,
  viewHeader,
} from "../../src/wire/replica-headers.ts";
import { upgradeBody } from "../../src/wire/upgrade.ts";
import { decodeMultiBatch, readInteger } from "../reference/codec.ts";

const headerSize = 256;

/** `createAccounts` is `create_accounts`, as in the protocol and its documentation. */
export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (capital) => `_${capital.toLowerCase()}`);
}

export function namesOf(numbers: Readonly<Record<string, number>>): ReadonlyMap<number, string> {
  return new Map(Object.entries(numbers).map(([name, number]) => [number, snakeCase(name)]));
}

const commandNames = namesOf(Command);
const operationNames = namesOf(Operation);
const fitnessFlagNames = namesOf(FitnessFlag);
const reasonNames = namesOf(EvictionReason);

export function operationName(operation: number): string {
  return operationNames.get(operation) ?? `operation ${operation}`;
}

/** `create_transfers (12 events)`. */
export function operationText(operation: number, body: Uint8Array): string {
  const name = operationName(operation);
  if (operation === Operation.upgrade && body.length === upgradeBody.size) {
    const field = (at: number): number => u32(body, at - headerSize);
    const { level, changedPagesMax } = upgradeBody.at;
    return `${name} to level ${field(level)} (${field(changedPagesMax)} changed pages)`;
  }
  const size = operationEventSize[operation]!;
  if (size === 0) return name;
  const batches = operationMultiBatch[operation] === 1 ? decodeMultiBatch(size, body) : [body];
  if (batches === null) return `${name} (malformed)`;
  const events = batches.reduce((sum, batch) => sum + batch.length / size, 0);
  return `${name} (${events === 1 ? "1 event" : `${events} events`})`;
}

/** The first digits of a session's id, which tell it from the others of a seed. */
export function sessionName(id: Uint8Array): string {
  return Buffer.from(id.subarray(0, 4)).toString("hex");
}

/** Why a session was evicted. */
export function reasonName(reason: number): string {
  return reasonNames.get(reason) ?? `reason ${reason}`;
}

/** A request as its client sends it: `9e0f01d3/7 create_transfers (12 events)`. */
export function requestText(message: Uint8Array): string {
  const { client, request, operation } = requestHeader.at;
  const name = `${sessionName(message.subarray(client))}/${u32(message, request)}`;
  return `${name} ${operationText(message[operation]!, message.subarray(headerSize))}`;
}

/** The client that uses each id, learnt from the messages that clients send. */
export class Acquaintances {
  private readonly names = new Map<string, string>();

  /** @param name - Of the client that sends this message: `c2`. */
  met(name: string, message: Uint8Array): void {
    if (message[frame.at.command] !== Command.request) return;
    this.names.set(idOf(message, requestHeader.at.client), name);
  }

  /** `c2 9e0f01d3`. */
  private client(bytes: Uint8Array, at: number): string {
    const session = sessionName(bytes.subarray(at));
    const name = this.names.get(idOf(bytes, at));
    return name === undefined ? session : `${name} ${session}`;
  }

  /** `c2 9e0f01d3/7`. */
  private request(bytes: Uint8Array, clientAt: number, requestAt: number): string {
    return `${this.client(bytes, clientAt)}/${u32(bytes, requestAt)}`;
  }

  /** Describes an op's requests and their clients, in order: `create_transfers (12 events) of c2 9e0f01d3/7`. */
  prepare(bytes: Uint8Array): string {
    const operation = bytes[prepareHeader.at.operation]!;
    if (operation === Operation.group) return this.group(bytes);
    const text = operationText(operation, bytes.subarray(headerSize));
    const { client, request } = prepareHeader.at;
    const nobody = bytes.subarray(client, client + 16).every((byte) => byte === 0);
    return nobody ? text : `${text} of ${this.request(bytes, client, request)}`;
  }

  private group(bytes: Uint8Array): string {
    const count = bytes[prepareHeader.at.requests]!;
    const texts: string[] = [];
    let bodyAt = headerSize;
    for (let left = count; left > 0; left -= 1) {
      const at = bytes.length - left * groupEntry.size;
      if (at < headerSize) return "a malformed group";
      const entry = bytes.subarray(at, at + groupEntry.size);
      const bodyEnd = bodyAt + u32(entry, groupEntry.at.bodySize);
      const operation = entry[groupEntry.at.operation]!;
      const who = this.request(entry, groupEntry.at.client, groupEntry.at.request);
      texts.push(`${operationText(operation, bytes.subarray(bodyAt, bodyEnd))} of ${who}`);
      bodyAt = bodyEnd;
    }
    return texts.join(" + ");
  }

  /** A whole message: its command, and what it is about. */
  message(bytes: Uint8Array): string {
    const command = bytes[frame.at.command]!;
    const name = commandNames.get(command) ?? `command ${command}`;
    const about = this.about(command, bytes);
    return about === "" ? name : `${name} ${about}`;
  }

  private about(command: number, bytes: Uint8Array): string {
    const view = `view ${u32(bytes, frame.at.view)}`;
    const op = (at: number): string => `op ${u64(bytes, at)}`;
    switch (command) {
      case Command.request:
        return requestText(bytes);
      case Command.reply: {
        const { client, request, operation } = replyHeader.at;
        const who = this.request(bytes, client, request);
        return `${who} ${operationName(bytes[operation]!)} ${op(replyHeader.at.op)}`;
      }
      case Command.eviction:
        return `${this.client(bytes, evictionHeader.at.client)} for ${reasonName(bytes[evictionHeader.at.reason]!)}`;
      case Command.prepare:
        return `${op(prepareHeader.at.op)} ${this.prepare(bytes)}, ${view}`;
      case Command.prepareOk:
        return `${op(prepareOkHeader.at.op)}, ${view}`;
      case Command.commit:
        return `${op(commitHeader.at.commit)}, ${view}`;
      case Command.joinView: {
        const { op: head, commitMax, logView, present, nack } = joinViewHeader.at;
        const log = `head ${op(head)} of view ${u32(bytes, logView)}`;
        const opsOf = (at: number): string => opsText(u64(bytes, head), u32(bytes, at));
        const ops = `has ${opsOf(present)}, denies ${opsOf(nack)}`;
        return `${view}, ${log}, committed ${u64(bytes, commitMax)}, ${ops}`;
      }
      case Command.view:
        return `${view}, head ${op(viewHeader.at.op)}, checkpoint ${op(viewHeader.at.checkpointOp)}`;
      case Command.exitView:
      case Command.getView:
        return view;
      case Command.getHeaders:
        return `ops ${u64(bytes, getHeadersHeader.at.opMin)} to ${u64(bytes, getHeadersHeader.at.opMax)}`;
      case Command.headers: {
        const count = bytes.length / headerSize - 1;
        return count < 1 ? "" : `${count} down from ${op(headerSize + prepareHeader.at.op)}`;
      }
      case Command.getPrepare:
        return op(getPrepareHeader.at.op);
      case Command.block:
        return `${u64(bytes, blockHeader.at.address)}${bytes.length === headerSize ? ": not there" : ""}`;
      case Command.readIndex:
        return bytes[readIndexHeader.at.answer] === 0
          ? "question"
          : `answer ${op(readIndexHeader.at.op)}`;
      case Command.levels:
        return levelsText(bytes);
      case Command.fitness:
        return u32(bytes, frame.at.size) > 256
          ? "presence of clients"
          : `${view}, ${fitnessText(bytes)}`;
      default:
        return "";
    }
  }
}

/** `question, at 1, allows 2, file version 1`. */
function levelsText(bytes: Uint8Array): string {
  const { answer, ready, level, max, fileVersion } = levelsHeader.at;
  const question = bytes[ready] === 0 ? "question" : `get ready for ${bytes[ready]}`;
  const kind = bytes[answer] === 0 ? question : "answer";
  return `${kind}, at ${bytes[level]}, allows ${bytes[max]}, file version ${u32(bytes, fileVersion)}`;
}

/** `disk 300 ms, lost 0 ms, lag 2, reaches r0 r2, votes may_lead`. */
function fitnessText(bytes: Uint8Array): string {
  const field = (name: keyof typeof fitnessHeader.at): number => u32(bytes, fitnessHeader.at[name]);
  const members = Array.from({ length: 32 }, (_, member) => member);
  const reached = members.filter((member) => (field("reaches") >>> member) & 1);
  const flags = [...fitnessFlagNames].filter(([flag]) => field("flags") & flag);
  return [
    `disk ${field("diskMs")} ms, lost ${field("lostMs")} ms, lag ${field("lag")}`,
    `reaches ${reached.map((member) => `r${member}`).join(" ") || "none"}`,
    flags.map(([, name]) => name).join(" ") || "no flags",
  ].join(", ");
}

/** Describes a set whose bit i refers to op `head` − i: `1–3 and 5`. */
function opsText(head: number, bits: number): string {
  const ranges: string[] = [];
  for (let index = 31; index >= 0; index -= 1) {
    const last = index;
    while (index >= 0 && ((bits >>> index) & 1) === 1) index -= 1;
    if (index === last) continue;
    const [from, to] = [head - last, head - index - 1];
    ranges.push(from === to ? `${from}` : `${from}–${to}`);
  }
  return ranges.length === 0 ? "none" : ranges.join(" and ");
}

function idOf(bytes: Uint8Array, at: number): string {
  return Buffer.from(bytes.subarray(at, at + 16)).toString("latin1");
}

function u32(bytes: Uint8Array, at: number): number {
  return Number(readInteger(bytes, at, 4));
}

function u64(bytes: Uint8Array, at: number): number {
  return Number(readInteger(bytes, at, 8));
}
