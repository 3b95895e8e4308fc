/** Checks that one ledger can hold the charts of a file. */
import { levelLatest } from "../../../core/format-level.ts";
import type { Chart } from "../../../protocol/books/chart.ts";
import { chartJson } from "../../../protocol/books/chart-notes.ts";
import { Refused } from "../../../protocol/books/refused.ts";

/** The newest chart of each book of a file, as far as it was read. */
export class ChartSizes {
  private readonly byBook = new Map<string, number>();
  private bytes = 0;

  /** @throws {Refused} */
  add(book: string, chart: Chart): void {
    const { byBook } = this;
    const bytes = Buffer.byteLength(chartJson(chart));
    this.bytes += bytes - (byBook.get(book) ?? 0);
    byBook.set(book, bytes);
    if (byBook.size <= levelLatest.booksMax && this.bytes <= levelLatest.chartsBytesMax) return;
    const all = `${byBook.size} books with ${this.bytes} bytes of charts`;
    throw new Refused("too_large", `no ledger holds ${all}`);
  }
}
