/** Compares the rows of two ledgers byte for byte, however each side divides them into pages. */
import { read128 } from "../../../client/fields.ts";
import { UserError } from "../../../core/user-error.ts";
import { formatTimestamp } from "../../../formats/timestamps.ts";
import { transferRecord } from "../../../protocol/records.ts";
import { newPage, type Page, partOf, recordWords, timestampOf } from "../history/page.ts";

export type Noun = "account" | "transfer";

export function rowText(noun: Noun, page: Page, row: number): string {
  const idAt = (word: number): bigint => read128(page.wide, (row * recordWords + word) / 2);
  const name =
    idAt(0) === 0n
      ? `the expiry of hold ${idAt(transferRecord.word.pendingId)}`
      : `${noun} ${idAt(0)}`;
  return `${name} of ${formatTimestamp(timestampOf(page, row))}`;
}

const passAdvice =
  "after a finished move use --check, and otherwise give the old cluster as --from, and as --addresses a new one that nothing else writes to";

export function difference(where: string, advice = passAdvice): UserError {
  return new UserError(`the clusters differ at ${where}; ${advice}.`);
}

/** Resolves with the number of rows. Neither side may yield an empty page. @throws {UserError} if they differ. */
export async function compareRows(
  noun: Noun,
  source: AsyncIterator<Page>,
  target: AsyncIterator<Page>,
  advice = passAdvice,
): Promise<number> {
  const none = newPage(0);
  const refill = async (rest: Page, side: AsyncIterator<Page>): Promise<Page> =>
    rest.length > 0 ? rest : ((await side.next()).value ?? none);
  let [left, right] = [none, none];
  for (let rows = 0; ;) {
    [left, right] = await Promise.all([refill(left, source), refill(right, target)]);
    if (left.length + right.length === 0) return rows;
    const count = Math.min(left.length, right.length);
    if (count === 0) throw difference(rowText(noun, left.length > 0 ? left : right, 0), advice);
    if (Buffer.compare(partOf(left, 0, count).bytes, partOf(right, 0, count).bytes) !== 0) {
      const at = left.words.findIndex((word, index) => word !== right.words[index]);
      throw difference(rowText(noun, left, Math.floor(at / recordWords)), advice);
    }
    rows += count;
    left = partOf(left, count, left.length);
    right = partOf(right, count, right.length);
  }
}
