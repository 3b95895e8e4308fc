/**
 * A change event as the body that TigerBeetle's job publishes, byte for byte. The value decides the JSON
 * type, not the field: below 2^53 it is a number, and from there on a string.
 */
import type { Memory } from "../../../client/fields.ts";
import { ChangeEventType } from "../../../client/records.ts";
import { putAscii, putDecimal } from "../../../formats/digits.ts";
import { changeEventRecord } from "../../../protocol/records.ts";
import { typeAt } from "./changes.ts";

const field = changeEventRecord.word;

/** A number's name, first word and length in words. */
type Member = readonly [name: string, word: number, words: number];

function userData(owner: "transfer" | "debitAccount" | "creditAccount"): Member[] {
  return [
    ["user_data_128", field[`${owner}UserData128`], 4],
    ["user_data_64", field[`${owner}UserData64`], 2],
    ["user_data_32", field[`${owner}UserData32`], 1],
  ];
}

function objectOf(name: string, members: readonly Member[], code: number, timestamp: number) {
  const steps = members.map(([key, word, words], index) => ({
    label: Buffer.from(`,${index === 0 ? `"${name}":{` : ""}"${key}":`),
    word,
    words,
  }));
  return { steps, code, timestamp };
}

function accountOf(side: "debit" | "credit") {
  const balances = ["debits_pending", "debits_posted", "credits_pending", "credits_posted"].map(
    (name, index): Member => [name, field[`${side}AccountBalances`] + 4 * index, 4],
  );
  const members: Member[] = [
    ["id", field[`${side}AccountId`], 4],
    ...balances,
    ...userData(`${side}Account`),
  ];
  return objectOf(
    `${side}_account`,
    members,
    field[`${side}AccountCode`],
    field[`${side}AccountTimestamp`],
  );
}

const transfer: Member[] = [
  ["id", field.transferId, 4],
  ["amount", field.transferAmount, 4],
  ["pending_id", field.transferPendingId, 4],
  ...userData("transfer"),
  ["timeout", field.transferTimeout, 1],
];
const objects = [
  objectOf("transfer", transfer, field.transferCode, field.transferTimestamp),
  accountOf("debit"),
  accountOf("credit"),
];

/** The longest body has about 1,450 bytes. */
export const bodySizeMax = 2048;
const out = Buffer.alloc(bodySizeMax);

function putNumber(to: number, words: Uint32Array, at: number, count: number): number {
  const isText =
    (count > 1 && words[at + 1]! >= 2 ** 21) ||
    (count > 2 && (words[at + 2]! | words[at + 3]!) !== 0);
  if (!isText) return putDecimal(out, to, words, at, count);
  return putAscii(out, putDecimal(out, putAscii(out, to, '"'), words, at, count), '"');
}

/** Valid until the next call. */
export function bodyOf(memory: Memory, at: number): Buffer {
  const { words } = memory;
  let to = putNumber(putAscii(out, 0, '{"timestamp":'), words, at + field.timestamp, 2);
  to = putAscii(out, putAscii(out, to, ',"type":"'), ChangeEventType[typeAt(memory, at)]);
  to = putNumber(putAscii(out, to, '","ledger":'), words, at + field.ledger, 1);
  for (const { steps, code, timestamp } of objects) {
    for (const step of steps) {
      out.set(step.label, to);
      to = putNumber(to + step.label.length, words, at + step.word, step.words);
    }
    to = putAscii(out, putAscii(out, to, ',"code":'), String(words[at + code]! & 0xffff));
    to = putAscii(out, putAscii(out, to, ',"flags":'), String(words[at + code]! >>> 16));
    to = putAscii(
      out,
      putNumber(putAscii(out, to, ',"timestamp":'), words, at + timestamp, 2),
      "}",
    );
  }
  return out.subarray(0, putAscii(out, to, "}"));
}
