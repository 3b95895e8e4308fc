/**
 * Change events as the AMQP 0-9-1 frames of `basic.publish`: method, properties and body. amqplib's `publish` encodes
 * the properties anew and makes a system call for each message, which costs several times as much as all other work.
 * Here each type of event has a template, and only its numbers are filled in. A body fits the smallest legal frame.
 */
import type { Memory } from "../../../client/fields.ts";
import { ChangeEventType } from "../../../client/records.ts";
import { changeEventRecord } from "../../../protocol/records.ts";
import { bodyOf, bodySizeMax } from "./body.ts";
import { timestampAt, typeAt } from "./changes.ts";

const field = changeEventRecord.word;
const Frame = { method: 1, properties: 2, body: 3, end: 0xce } as const;
const [classBasic, methodPublish, mandatory, persistent] = [60, 40, 1, 2];
/** Content type, headers, delivery mode, timestamp and application. */
const propertyFlags = 0xb048;
const templateSizeMax = 1024;

export interface Route {
  readonly channel: number;
  readonly exchange: string;
  readonly routingKey: string;
}

/** A message up to its body, and where its numbers end. */
function templateOf({ channel, exchange, routingKey }: Route, type: ChangeEventType) {
  const bytes = Buffer.alloc(templateSizeMax);
  let size = 0;
  function number(width: number, value = 0): number {
    if (value !== 0) bytes.writeUIntBE(value, size, width);
    size += width;
    return size;
  }
  function text(value: string, lengthWidth = 1): void {
    number(lengthWidth, Buffer.byteLength(value));
    size += bytes.write(value, size);
  }
  function header(name: string, tag: string, width: number): number {
    text(name);
    size += bytes.write(tag, size);
    return number(width);
  }
  function beginFrame(kind: number): number {
    number(1, kind);
    number(2, channel);
    return number(4);
  }
  const setLength = (start: number) => bytes.writeUInt32BE(size - start, start - 4);

  const method = beginFrame(Frame.method);
  for (const value of [classBasic, methodPublish, 0]) number(2, value);
  text(exchange);
  text(routingKey);
  number(1, mandatory);
  setLength(method);
  number(1, Frame.end);

  const properties = beginFrame(Frame.properties);
  for (const value of [classBasic, 0]) number(2, value);
  const bodySize = number(8);
  number(2, propertyFlags);
  text("application/json");
  // The widths are TigerBeetle's, because typed consumers cast them.
  const table = number(4);
  header("event_type", "S", 0);
  text(ChangeEventType[type], 4);
  const ledger = header("ledger", "l", 8);
  const code = header("transfer_code", "I", 4);
  const debitCode = header("debit_account_code", "I", 4);
  const creditCode = header("credit_account_code", "I", 4);
  setLength(table);
  number(1, persistent);
  const seconds = number(8);
  text("tigerbeetle");
  setLength(properties);
  number(1, Frame.end);

  beginFrame(Frame.body);
  return {
    bytes: bytes.subarray(0, size),
    ends: { bodySize, ledger, code, debitCode, creditCode, seconds },
  };
}

/** @param events - Where they begin, in words. */
export function framesOf(route: Route, memory: Memory, events: readonly number[]): Buffer {
  const { words } = memory;
  const templates: ReturnType<typeof templateOf>[] = [];
  const out = Buffer.allocUnsafe(events.length * (templateSizeMax + bodySizeMax));
  let to = 0;
  for (const at of events) {
    const type = typeAt(memory, at);
    templates[type] ??= templateOf(route, type);
    const { bytes, ends } = templates[type];
    const body = bodyOf(memory, at);
    bytes.writeUInt32BE(body.length, ends.bodySize - 4);
    bytes.writeUInt32BE(words[at + field.ledger]!, ends.ledger - 4);
    bytes.writeUInt32BE(words[at + field.transferCode]! & 0xffff, ends.code - 4);
    bytes.writeUInt32BE(words[at + field.debitAccountCode]! & 0xffff, ends.debitCode - 4);
    bytes.writeUInt32BE(words[at + field.creditAccountCode]! & 0xffff, ends.creditCode - 4);
    bytes.writeUIntBE(Number(timestampAt(memory, at) / 1_000_000_000n), ends.seconds - 6, 6);
    bytes.writeUInt32BE(body.length, bytes.length - 4);
    out.set(bytes, to);
    out.set(body, to + bytes.length);
    to = out.writeUInt8(Frame.end, to + bytes.length + body.length);
  }
  return out.subarray(0, to);
}
