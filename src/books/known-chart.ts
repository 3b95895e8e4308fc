/**
 * A book's chart as the library last read it. Charts only grow, and a currency keeps its position and decimals. So an
 * old chart never reads an amount wrongly. It can only lack a currency, and the caller then reads the chart again.
 */

import { shown } from "../client/fields.ts";
import type { Currencies } from "../protocol/books/decode.ts";
import type { ChartRecord } from "../protocol/books/records.ts";
import { Refused } from "../protocol/books/refused.ts";
import { Rules } from "../protocol/books/rules.ts";
import type { Currency } from "../protocol/books/texts.ts";
import { Zone } from "./calendar.ts";

export class KnownChart implements Currencies {
  readonly rules: Rules;
  readonly version: number;
  readonly currencies: readonly Currency[];
  readonly ledgers: Uint32Array;
  private readonly byCode: ReadonlyMap<unknown, Currency>;
  private madeZone: Zone | null = null;

  constructor({ chart, version, ledgers }: ChartRecord) {
    this.rules = new Rules(chart);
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
    return this.byCode.get(code) ?? this.lacks(shown(code));
  }

  numbered(number: number): Currency {
    return this.currencies[number] ?? this.lacks(`number ${number}`);
  }

  private lacks(currency: string): never {
    throw new Refused(
      "unknown_currency",
      `the chart has no currency ${currency}; add it with define()`,
    );
  }
}
