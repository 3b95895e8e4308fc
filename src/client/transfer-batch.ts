/**
 * Transfers without objects: fields are written, and results are read, in their wire layout. Integer fields of any
 * width accept numbers up to 2^53 − 1, so an amount does not need a bigint.
 *
 *     const batch = new TransferBatch();
 *     batch.next();              // a transfer whose fields are all 0
 *     batch.newId();
 *     batch.debit_account_id = 1;
 *     …
 *     const results = await client.createTransferBatch(batch);
 */

import { ErrorCodes, RequestError } from "../core/request-error.ts";
import { createResultRecord, transferRecord } from "../protocol/records.ts";
import { put32, put64, put128, read128, shown, valueError } from "./fields.ts";
import { writeNewId } from "./id.ts";
import { CreateTransferStatus, TransferFlags } from "./records.ts";
import { batchEventsMax } from "./schema.ts";

const field = transferRecord.word;
const eventWords = transferRecord.size / 4;
const resultWords = createResultRecord.size / 4;

/**
 * A batch of transfers. Its fields have the names and meanings of `Transfer`. They read and write the current transfer,
 * which `next` starts.
 */
export class TransferBatch {
  private count = 0;
  /** All words after the last started transfer are zero. */
  private readonly words: Uint32Array;
  private readonly wide: BigUint64Array;
  /** Word offset of the current transfer. */
  private at = -eventWords;
  /** Whether the current transfer's amount was set. */
  private hasAmount = false;
  /** Index of the first earlier transfer that posts a pending one and has no amount set; −1: none. */
  private lacksAmount = -1;

  /** @param capacity - Maximum number of transfers, 1 to 8,189. */
  constructor(readonly capacity: number = batchEventsMax) {
    if (!Number.isInteger(capacity) || capacity < 1 || capacity > batchEventsMax) {
      throw new RangeError(`a batch has room for 1 to ${batchEventsMax} transfers`);
    }
    this.wide = new BigUint64Array((capacity * transferRecord.size) / 8);
    this.words = new Uint32Array(this.wide.buffer);
  }

  /** Number of transfers started with `next`. */
  get length(): number {
    return this.count;
  }

  /**
   * Starts the next transfer, with all fields 0.
   * @throws {RequestError} `ERR_TOO_MUCH_DATA` when the batch is full.
   */
  next(): void {
    if (this.count === this.capacity) throw new RequestError(ErrorCodes.ERR_TOO_MUCH_DATA);
    this.lacksAmount = this.firstWithoutAmount();
    this.hasAmount = false;
    this.count += 1;
    this.at += eventWords;
  }

  /** Empties the batch for reuse. That is safe as soon as `createTransferBatch` has returned. */
  clear(): void {
    this.words.fill(0, 0, this.count * eventWords);
    this.count = 0;
    this.at = -eventWords;
    this.lacksAmount = -1;
  }

  /** Posting 0 releases the whole hold. A caller that set no amount did not intend that. */
  private firstWithoutAmount(): number {
    if (this.hasAmount || this.lacksAmount !== -1 || this.count === 0) return this.lacksAmount;
    return (this.flags & TransferFlags.post_pending_transfer) === 0 ? -1 : this.count - 1;
  }

  /** Gives the current transfer a new id, as `id()` generates them. */
  newId(): void {
    this.check();
    writeNewId(this.words, this.at + field.id);
  }

  /**
   * Used by the client: copies the transfers in their wire layout.
   * @throws {TypeError} when a posting transfer has no amount set.
   */
  copyTo(target: Uint32Array, at: number): void {
    const index = this.firstWithoutAmount();
    if (index !== -1) {
      throw new TypeError(
        `transfer ${index}: amount is missing; use amount_max to post the full pending amount`,
      );
    }
    target.set(this.words.subarray(0, this.count * eventWords), at);
  }

  get id(): bigint {
    return this.get128(field.id);
  }
  set id(value: bigint | number) {
    this.set128(field.id, value, "id");
  }

  get debit_account_id(): bigint {
    return this.get128(field.debitAccountId);
  }
  set debit_account_id(value: bigint | number) {
    this.set128(field.debitAccountId, value, "debit_account_id");
  }

  get credit_account_id(): bigint {
    return this.get128(field.creditAccountId);
  }
  set credit_account_id(value: bigint | number) {
    this.set128(field.creditAccountId, value, "credit_account_id");
  }

  get amount(): bigint {
    return this.get128(field.amount);
  }
  set amount(value: bigint | number) {
    this.set128(field.amount, value, "amount");
    this.hasAmount = true;
  }

  get pending_id(): bigint {
    return this.get128(field.pendingId);
  }
  set pending_id(value: bigint | number) {
    this.set128(field.pendingId, value, "pending_id");
  }

  get user_data_128(): bigint {
    return this.get128(field.userData128);
  }
  set user_data_128(value: bigint | number) {
    this.set128(field.userData128, value, "user_data_128");
  }

  get user_data_64(): bigint {
    return this.get64(field.userData64);
  }
  set user_data_64(value: bigint | number) {
    this.set64(field.userData64, value, "user_data_64");
  }

  get user_data_32(): number {
    return this.get32(field.userData32);
  }
  set user_data_32(value: number) {
    this.set32(field.userData32, value, "user_data_32");
  }

  get timeout(): number {
    return this.get32(field.timeout);
  }
  set timeout(value: number) {
    this.set32(field.timeout, value, "timeout");
  }

  get ledger(): number {
    return this.get32(field.ledger);
  }
  set ledger(value: number) {
    this.set32(field.ledger, value, "ledger");
  }

  get code(): number {
    return this.get32(field.code) & 0xffff;
  }
  set code(value: number) {
    this.check16(value, "code");
    this.set32(field.code, ((this.flags << 16) | value) >>> 0, "code");
  }

  get flags(): number {
    return this.get32(field.code) >>> 16;
  }
  set flags(value: number) {
    this.check16(value, "flags");
    this.set32(field.code, ((value << 16) | this.code) >>> 0, "flags");
  }

  get timestamp(): bigint {
    return this.get64(field.timestamp);
  }
  set timestamp(value: bigint | number) {
    this.set64(field.timestamp, value, "timestamp");
  }

  private check(): void {
    if (this.count === 0) throw new RangeError("next() begins a transfer; call it first");
  }

  private get32(at: number): number {
    this.check();
    return this.words[this.at + at]!;
  }

  private set32(at: number, value: number, name: string): void {
    this.check();
    if (!put32(this.words, this.at + at, value)) this.refuse(value, name, 32);
  }

  private get64(at: number): bigint {
    this.check();
    return this.wide[(this.at + at) / 2]!;
  }

  private set64(at: number, value: bigint | number, name: string): void {
    this.check();
    if (typeof value === "number") this.setNumber(at, value, name, 64);
    else if (!put64(this.wide, (this.at + at) / 2, value)) this.refuse(value, name, 64);
  }

  private get128(at: number): bigint {
    this.check();
    return read128(this.wide, (this.at + at) / 2);
  }

  private set128(at: number, value: bigint | number, name: string): void {
    this.check();
    if (typeof value === "number") {
      this.setNumber(at, value, name, 128);
      this.words[this.at + at + 2] = 0;
      this.words[this.at + at + 3] = 0;
    } else if (!put128(this.wide, (this.at + at) / 2, value)) {
      this.refuse(value, name, 128);
    }
  }

  /** The lower two words of a field. */
  private setNumber(at: number, value: number, name: string, bits: number): void {
    if (!Number.isSafeInteger(value) || value < 0) this.refuse(value, name, bits);
    this.words[this.at + at] = value;
    this.words[this.at + at + 1] = value / 0x1_0000_0000;
  }

  private check16(value: number, name: string): void {
    if (typeof value !== "number" || (value & 0xffff) !== value) this.refuse(value, name, 16);
  }

  private refuse(value: unknown, name: string, bits: number): never {
    const place = `transfer ${this.count - 1}: ${name}`;
    if (bits < 64 || typeof value !== "number") throw valueError(place, value, bits)!;
    const allowed = "a whole number from 0 to 2^53 - 1, or a bigint";
    throw new RangeError(`${place} must be ${allowed}, got ${shown(value)}`);
  }
}

/** The result of each transfer of a batch, in order. */
export class CreateResults {
  private readonly words: Uint32Array;
  /**
   * Number of transfers whose status is neither `created` nor `exists`. A resent chain returns `exists` for its first
   * transfer and `linked_event_failed` for the others. Those count as refused here, although the whole chain was
   * executed earlier.
   */
  readonly refused: number;

  constructor(
    words: Uint32Array,
    at: number,
    readonly length: number,
  ) {
    this.words = words.slice(at, at + length * resultWords);
    let refused = 0;
    for (let index = 0; index < length; index += 1) {
      const status = this.status(index);
      if (status !== CreateTransferStatus.created && status !== CreateTransferStatus.exists) {
        refused += 1;
      }
    }
    this.refused = refused;
  }

  /** @throws {RangeError} when there is no such transfer. */
  status(index: number): CreateTransferStatus {
    return this.word(index, createResultRecord.word.status);
  }

  /** Nanoseconds since the Unix epoch. */
  timestamp(index: number): bigint {
    const low = this.word(index, createResultRecord.word.timestamp);
    const high = this.word(index, createResultRecord.word.timestamp + 1);
    return (BigInt(high) << 32n) | BigInt(low);
  }

  private word(index: number, at: number): number {
    const word = this.words[index * resultWords + at];
    if (word === undefined) throw new RangeError(`there is no result ${index} of ${this.length}`);
    return word;
  }
}
