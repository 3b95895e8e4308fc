/** Bundles (docs/protocol/books.md) on the reference model. */
import type { ReferenceBooks } from "./books.ts";
import { type Present, readFault } from "./reads.ts";
import {
  BookOperation,
  bodyOf,
  cellsOf,
  decode,
  decodeBookRequest,
  decodeResults,
  demand,
  rowsMax,
  spanOf,
  wordsOf,
} from "./wire.ts";
import { Write } from "./writes.ts";

export const BundleOperation = { write: 246, read: 247 } as const;

export interface Section {
  readonly operation: number;
  readonly follows?: boolean;
  readonly body: Uint8Array;
}

const omitted: Section = { operation: 0, body: new Uint8Array(0) };

/** For requests and replies. */
export function encodeBundle(sections: readonly Section[]): Uint8Array {
  const table = sections.map(
    ({ operation, follows, body }) =>
      body.length / 128 + 2 ** 16 * operation + (follows ? 2 ** 24 : 0),
  );
  const bodies = sections.map(({ body }) => body);
  return new Uint8Array(Buffer.concat([bodyOf([sections.length, ...table]), ...bodies]));
}

export function decodeBundle(body: Uint8Array): Section[] | null {
  return decode(wordsOf(body), (reader) => {
    const table = reader.list(511, () => reader.word(2 ** 25 - 1));
    demand(body.length % 128 === 0 && table.length > 0 && table[0]! < 2 ** 24);
    demand(reader.take(31 - (table.length % 32)).every((word) => word === 0));
    return table.map((word) => ({
      operation: (word >>> 16) % 256,
      follows: word >= 2 ** 24,
      body: bodyOf(reader.take(32 * (word % 2 ** 16))),
    }));
  });
}

export function isValidBundle(operation: number, body: Uint8Array): boolean {
  const sections = decodeBundle(body);
  const requests = sections?.map((section) => decodeBookRequest(section.body));
  if (sections === null || !requests?.every((request) => request?.book)) return false;
  if (requests.flatMap((request) => request!.items).length > 4096) return false;
  if (operation === BundleOperation.read)
    return sections.every((each) => each.operation === BookOperation.read && !each.follows);
  const writes: number[] = [BookOperation.post, BookOperation.change];
  const rows = requests.reduce((sum, request) => sum + request!.rows, cellsOf(1 + sections.length));
  return rows <= rowsMax && sections.every((each) => writes.includes(each.operation));
}

export const bundleSpan = (body: Uint8Array): number =>
  decodeBundle(body)!.reduce(
    (sum, each) => sum + 1 + spanOf(decodeBookRequest(each.body)!.items),
    0,
  );

export function writeBundle(books: ReferenceBooks, body: Uint8Array, end: bigint): Uint8Array {
  if (books.level < 6 || !isValidBundle(BundleOperation.write, body))
    throw new RangeError("invalid bundle");
  const sections = decodeBundle(body)!;
  const booked = new Set<string>();
  let time = end - BigInt(bundleSpan(body));
  let cellsLeft = 1919 - cellsOf(1 + sections.length);
  let workLeft = 4 * rowsMax;
  let [hasEnded, isComplete] = [false, true];
  const replies = sections.map(({ operation, follows, body }) => {
    const request = decodeBookRequest(body)!;
    time += BigInt(1 + spanOf(request.items));
    if (hasEnded || (follows && !isComplete)) {
      books.count(hasEnded ? "bundle cut short" : "section held back");
      return omitted;
    }
    const write = new Write(books, request, time, cellsLeft);
    const reply = write.run(operation);
    const statuses = decodeResults(reply)!.map(({ status }) => status);
    if (statuses.includes("ok")) booked.add(request.book);
    isComplete = statuses.length === request.items.length && !statuses.includes("outdated");
    cellsLeft -= reply.length / 128;
    workLeft -= 4 * request.rows - write.room.work;
    hasEnded = cellsLeft === 0 || workLeft <= 0;
    return { operation, body: reply };
  });
  if (booked.size > 1) books.count("bundle of several books");
  return encodeBundle(replies);
}

/** Why the reply is wrong, or null. Where it ends depends on the caches. The pages must not fill a whole reply. */
export function readBundleFault(
  books: ReferenceBooks,
  body: Uint8Array,
  reply: Uint8Array,
  present: Present = books,
): string | null {
  const [sections, replies] = [decodeBundle(body)!, decodeBundle(reply)];
  if (replies?.length !== sections.length) return "read_bundle has a malformed reply";
  const answered = replies.filter((each) => each.body.length > 0).length;
  for (const [index, { operation, body }] of replies.slice(0, answered || 1).entries()) {
    if (operation !== BookOperation.read) return `read_bundle omits section ${index}`;
    const fault = readFault(books, sections[index]!.body, body, present);
    if (fault !== null) return `section ${index}: ${fault}`;
  }
  return null;
}
