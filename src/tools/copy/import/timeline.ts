/**
 * Gives each row of a file its timestamp. The ledger needs them unique and ascending, but records from elsewhere have
 * rows that share a second or a day. Such a row gets the next free nanosecond, so the order of the file is kept.
 *
 * The result depends only on the files and the options, so every pass and every `--resume` gets the same timestamps.
 */

import { textOf } from "../../../formats/tables/cells.ts";
import { CellError, shown } from "../../../formats/tables/table.ts";
import { readTime, TimeError, type TimeRules } from "../../../formats/timestamps.ts";

/** What the timestamps of transfers must respect. */
export interface Openings<Row> {
  /** Of all accounts, ascending. */
  readonly timestamps: readonly bigint[];
  /** The timestamp of the row's younger account. */
  openedFor(row: Row): bigint;
}

export class Timeline<Row> {
  /** Rows that did not get exactly the time that they state. */
  moved = 0;
  /** The timestamp of the row before. */
  last = 0n;
  /** The same, before it gave way to other rows. */
  private reached = 0n;
  /** The first of the accounts' timestamps that is not before `last`. */
  private openingAt = 0;
  /** Neighbouring rows mostly share their text, or in an export their second. Each is parsed once. */
  private parsed = { text: "", ns: 0n };

  /** @param isExact - The file is an export, whose timestamps are never moved. */
  constructor(
    private readonly rules: TimeRules,
    private readonly isExact: boolean,
    private readonly openings?: Openings<Row>,
  ) {}

  /** @param extraNs - What a time in microseconds lacks. @throws {CellError} */
  place(row: Row, cell: unknown, extraNs: bigint): bigint {
    const stated = this.startOf(cell) + extraNs;
    if (stated < 0n || stated >= 2n ** 63n) {
      throw new CellError("timestamp", `${shown(cell)} is not between 1970 and 2262; correct it.`);
    }
    if (this.isExact && stated <= this.last) {
      throw new CellError(
        "timestamp",
        "the row is not later than the one before; use the original export, or add --edited if this is intended.",
      );
    }
    this.last = this.isExact ? stated : this.nextFree(row, cell, stated);
    if (this.last !== stated) this.moved += 1;
    return this.last;
  }

  private nextFree(row: Row, cell: unknown, stated: bigint): bigint {
    // A date alone may mean any moment of its day.
    const mayBe = (time: bigint): boolean =>
      typeof cell !== "bigint" && time <= this.read(textOf(cell), true);
    if (stated >= this.reached) this.reached = stated;
    else if (!mayBe(this.reached)) {
      throw new CellError(
        "timestamp",
        "the row is earlier than the one before; sort the rows by time, oldest first.",
      );
    }
    let time = this.reached > this.last ? this.reached : this.last + 1n;
    if (this.openings === undefined) return time;
    const { timestamps } = this.openings;
    const skipAccounts = (): void => {
      for (
        ;
        this.openingAt < timestamps.length && timestamps[this.openingAt]! <= time;
        this.openingAt += 1
      ) {
        if (timestamps[this.openingAt] === time) time += 1n;
      }
    };
    skipAccounts();
    const opened = this.openings.openedFor(row);
    if (opened > time && mayBe(opened)) {
      this.reached = time = opened;
      skipAccounts();
    }
    return time;
  }

  private startOf(cell: unknown): bigint {
    if (typeof cell === "bigint") return cell;
    const whole = textOf(cell);
    const exported = /^(.{13}:\d\d:\d\d)\.(\d{9})Z$/.exec(whole);
    const text = exported === null ? whole : `${exported[1]}Z`;
    if (text !== this.parsed.text) this.parsed = { text, ns: this.read(text, false) };
    return this.parsed.ns + BigInt(exported?.[2] ?? 0);
  }

  private read(text: string, isEnd: boolean): bigint {
    try {
      return readTime(text, { zone: this.rules.zone, dateOrder: this.rules.dateOrder, isEnd });
    } catch (error) {
      throw error instanceof TimeError
        ? new CellError("timestamp", `the value ${shown(text)} ${error.message}.`)
        : error;
    }
  }
}
