/**
 * Finds numbered vouchers that a file has twice, as when overlapping exports were pasted together. Both copies balance,
 * so no other check would notice them.
 */
import { shown } from "../../formats/tables/table.ts";
import type { JournalFile } from "./journal-file.ts";
import { isNumber, type Problem, postingsOf, type Voucher } from "./voucher.ts";

/** The line at which a copy begins. */
function copyIn(voucher: Voucher): number | undefined {
  // With continuation rows, a copy is a voucher of its own, and its key counts it.
  if (!voucher.key.endsWith("-1")) return voucher.line;
  if (voucher.rows < 4) return undefined;
  const postings = postingsOf(voucher);
  let sum = 0n;
  for (const [size, { line, units }] of postings.entries()) {
    // Adjacent equal rows are equal items of one voucher.
    if (size > 0 && sum === 0n && line > postings[size - 1]!.line + 1) {
      const repeats = postings.every((each, at) => {
        const first = postings[at % size]!;
        return (
          each.account === first.account && each.units === first.units && each.memo === first.memo
        );
      });
      if (repeats) return line;
    }
    sum += units;
  }
  return undefined;
}

/** @param vouchers - They have keys. */
export function* copiesIn(file: JournalFile, vouchers: readonly Voucher[]): Generator<Problem> {
  // In these files, a number is not what makes a voucher.
  if (file.isPaired || file.by.group || file.by.key) return;
  for (const voucher of vouchers) {
    const { number } = voucher.details;
    const line = isNumber(number) ? copyIn(voucher) : undefined;
    if (line === undefined) continue;
    const message = `the file has voucher ${shown(number)} of ${voucher.date} a second time; delete the copy, or add --book-similar to book both.`;
    yield { line, code: "repeated", message };
  }
}
