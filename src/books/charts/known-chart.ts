/**
 * A book's chart as the library last read it. Within one history, charts only grow, and a currency keeps its position and
 * decimals. So an old chart can only lack a currency or a rule, and the caller then reads the chart again. For restores, see
 * ../transport/channel.ts.
 */

import { shown } from "../../client/fields.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import type { Content } from "../../protocol/books/content.ts";
import type { Currencies } from "../../protocol/books/decode.ts";
import { EntryView, expectWords } from "../../protocol/books/entry.ts";
import { ExpectFlag, expectLayout } from "../../protocol/books/format.ts";
import { expectMarks } from "../../protocol/books/marks.ts";
import type { ChartRecord } from "../../protocol/books/records.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { Rules } from "../../protocol/books/rules.ts";
import type { Currency } from "../../protocol/books/texts.ts";
import { textAt } from "../../protocol/books/words.ts";
import { Zone } from "../calendar.ts";

const entry = new EntryView();

export class KnownChart implements Currencies {
  readonly rules: Rules;
  readonly version: number;
  readonly currencies: readonly Currency[];
  readonly ledgers: Uint32Array;
  private readonly byCode: ReadonlyMap<unknown, Currency>;
  /** The last that was asked for by its code. The next amount is probably in it too. */
  recent: Currency | undefined;
  private madeZone: Zone | null = null;

  /**
   * @param epoch - Of the reply that it came with.
   * @param isLasting - A restore that loses this chart also ends the client's session.
   * @param restores - Of that reply too.
   */
  constructor(
    { chart, stated = chart, version, ledgers }: ChartRecord & { stated?: Chart },
    readonly lockedThrough = 0,
    readonly epoch = 0,
    readonly isLasting = true,
    private readonly restores?: number,
  ) {
    this.rules = new Rules(stated, chart.accounts);
    this.version = version;
    this.ledgers = ledgers;
    this.currencies = Object.entries(this.rules.chart.currencies).map(
      ([code, decimals], number) => ({ code, decimals, number }),
    );
    this.byCode = new Map(this.currencies.map((currency) => [currency.code, currency]));
  }

  /** Only what needs the zone fails if this Node.js does not know it. */
  get zone(): Zone {
    this.madeZone ??= new Zone(this.rules.chart.zone);
    return this.madeZone;
  }

  currency(code: unknown): Currency {
    this.recent = this.byCode.get(code) ?? this.lacks(shown(code));
    return this.recent;
  }

  numbered(number: number): Currency {
    return this.currencies[number] ?? this.lacks(`number ${number}`);
  }

  /** Whether it is of the same history as an earlier chart. Its currencies confirm that. */
  continues({ restores, currencies }: KnownChart): boolean {
    const isKept = ({ code, decimals, number }: Currency): boolean =>
      this.currencies[number]?.code === code && this.currencies[number].decimals === decimals;
    return restores !== undefined && restores === this.restores && currencies.every(isKept);
  }

  /** Makes an entry that was encoded with another chart name its currencies as this one does. */
  adopt({ memory, at, end }: Content, other: KnownChart): void {
    entry.open(memory, at, end);
    for (let account = 0; account < entry.moves.accounts; account += 1) {
      const { code, decimals } = other.numbered(entry.moves.currency(account));
      const currency = this.currency(code);
      if (currency.decimals !== decimals) {
        throw new Refused(
          "chart_conflict",
          `${code} has ${currency.decimals} decimals since the ledger was restored; repeat the call`,
        );
      }
      entry.moves.setCurrency(account, currency.number);
    }
    this.keepSides(other.rules);
  }

  /** If a branch has become mixed since the entry was checked, its guards keep the only side that it had. */
  private keepSides(checked: Rules): void {
    const { memory, moves, expectationsAt, expectationsEnd } = entry;
    const { flags, account } = expectLayout.word;
    for (let at = expectationsAt; at < expectationsEnd; at += expectWords) {
      if ((memory.words[at + flags]! & expectMarks) !== ExpectFlag.branch) continue;
      const name = textAt(memory, moves.nameAt(memory.words[at + account]!));
      if (!this.rules.isMixed(name) || !checked.hasBranch(name) || checked.isMixed(name)) continue;
      const side = checked.onSide("credit").hasBranch(name) ? "credit" : "debit";
      memory.words[at + flags]! |= ExpectFlag[side] | ExpectFlag.guessed;
    }
  }

  private lacks(currency: string): never {
    const some = this.currencies.slice(0, 5).map(({ code }) => code);
    const message = `the chart has no currency ${currency}; write one that it has (${some.join(", ")}${this.currencies.length > 5 ? ", …" : ""}), or add it with define()`;
    throw new Refused("unknown_currency", message);
  }
}
