/**
 * The balances that a file of books adds up to. They are compared with the file of accounts before an import, and with
 * the cluster after it. As replay.ts does, this keeps the accounts and the open holds in memory, and no other entries.
 */

import { forEachAccount, signOf } from "../../../books/reads/totals.ts";
import type { Channel } from "../../../books/transport/channel.ts";
import { unitsAt } from "../../../protocol/books/integers.ts";
import { accountTotals } from "../../../protocol/books/items.ts";
import { Refused } from "../../../protocol/books/refused.ts";
import type { Line, NewEntry } from "../../../protocol/books/values.ts";
import type { Written } from "../export/export-books.ts";
import { type Balances, balanceNames } from "../history/balances.ts";
import { isHoldPart, onlyAdjusts } from "./hold-parts.ts";

interface Totals extends Balances {
  /** Its open holds that have a deadline. They may expire while the import runs. */
  timedHolds: number;
}

interface Move {
  readonly debit: Totals;
  readonly credit: Totals;
  readonly units: bigint;
}

interface Hold {
  readonly moves: Move[];
  /** 1 if it has a deadline. */
  readonly timed: number;
}

/** An export writes all decimals of a currency, so the digits are its smallest units. */
const amountPattern = /^(\d{1,40})(?:\.(\d{1,18}))? (\S{1,24})$/;

const incomplete = "a line lacks its accounts or its amount";

function amountIn(amount: unknown): { code: string; units: bigint } {
  const match = typeof amount === "string" ? amountPattern.exec(amount) : null;
  if (match === null) throw new Refused("malformed", incomplete);
  const [, whole, decimals = "", code] = match;
  return { code: code!, units: BigInt(whole + decimals) };
}

const noTotals = (): Totals => ({
  debits_pending: 0n,
  debits_posted: 0n,
  credits_pending: 0n,
  credits_posted: 0n,
  timedHolds: 0,
});

export class BookTotals {
  /** By currency, space, name. */
  readonly accounts = new Map<string, Totals>();
  private readonly holds = new Map<string, Hold>();

  /** Call it with the records of one book, in order. @throws {Refused} */
  add(record: Written): void {
    if (record.type === "expiry") this.release(record.key);
    if (record.type !== "entry") return;
    const { hold, settles } = record.entry;
    const moves = record.lines.map((line) => this.moveOf(line));
    if (isHoldPart(record.entry)) this.adjust(record.entry, moves);
    else if (settles !== undefined) this.release(settles);
    if (hold === undefined) {
      for (const { debit, credit, units } of moves) {
        debit.debits_posted += units;
        credit.credits_posted += units;
      }
      return;
    }
    const timed = hold.seconds === undefined ? 0 : 1;
    this.holds.set(record.key, { moves, timed });
    reserve(moves, 1, timed);
  }

  /** The first name whose balances in the cluster are others, or null. @param channel - It has the newest chart. */
  async differenceIn(channel: Channel): Promise<string | null> {
    const unseen = new Set(this.accounts.keys());
    let different: string | null = null;
    for (const { code, number } of channel.chart!.currencies) {
      await forEachAccount(channel, { currency: number }, (name, type, words, at) => {
        const id = `${code} ${name}`;
        const totals = this.accounts.get(id);
        unseen.delete(id);
        const held = signOf(type) > 0n ? totals?.credits_pending : totals?.debits_pending;
        const isRight =
          unitsAt(words, at + accountTotals.through) === totals?.debits_posted &&
          unitsAt(words, at + accountTotals.through + 4) === totals.credits_posted &&
          (totals.timedHolds > 0 || unitsAt(words, at + accountTotals.held) === held);
        if (!isRight) different ??= id;
      });
    }
    const [id = null] = different === null ? unseen : [different];
    return id?.slice(id.indexOf(" ") + 1) ?? null;
  }

  private openHold(key: string): Hold {
    const hold = this.holds.get(key);
    if (hold !== undefined) return hold;
    throw new Refused("malformed", "this record ends or changes a hold that is not open");
  }

  /** The hold keeps the part's differences as further moves, so that its end frees what is left. */
  private adjust(part: NewEntry, booked: readonly Move[]): void {
    const hold = this.openHold(part.settles!);
    const moves = onlyAdjusts(part) ? (part.lines ?? []).map((line) => this.moveOf(line)) : booked;
    const sign = part.action === "increase" ? 1n : -1n;
    const differences = moves.map((move) => ({ ...move, units: sign * move.units }));
    reserve(differences, 1, hold.timed);
    hold.moves.push(...differences);
  }

  private release(key: string): void {
    const hold = this.openHold(key);
    this.holds.delete(key);
    reserve(hold.moves, -1, hold.timed);
  }

  private moveOf({ debit, credit, amount }: Line): Move {
    if (typeof debit !== "string" || typeof credit !== "string")
      throw new Refused("malformed", incomplete);
    const { code, units } = amountIn(amount);
    return {
      debit: this.totalsOf(`${code} ${debit}`),
      credit: this.totalsOf(`${code} ${credit}`),
      units,
    };
  }

  private totalsOf(id: string): Totals {
    const known = this.accounts.get(id);
    if (known !== undefined) return known;
    const totals = noTotals();
    this.accounts.set(id, totals);
    return totals;
  }
}

function reserve(moves: readonly Move[], sign: 1 | -1, timed: number): void {
  for (const { debit, credit, units } of moves) {
    debit.debits_pending += BigInt(sign) * units;
    credit.credits_pending += BigInt(sign) * units;
    debit.timedHolds += sign * timed;
    credit.timedHolds += sign * timed;
  }
}

/**
 * Plain accounts have no names, so two sides are equal if each set of four balances is equally frequent in both. Empty
 * accounts do not count: a snapshot may end between an account and the entry that opens it.
 */
export class BalanceCounts {
  private readonly surplus = new Map<string, number>();

  get areEqual(): boolean {
    return this.surplus.size === 0;
  }

  add(balances: Balances, side: 1 | -1): void {
    const values = balanceNames.map((name) => balances[name]);
    if (values.every((value) => value === 0n)) return;
    const id = values.join();
    const count = (this.surplus.get(id) ?? 0) + side;
    if (count === 0) this.surplus.delete(id);
    else this.surplus.set(id, count);
  }
}
