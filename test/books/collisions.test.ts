// @module-tag quick
/** Terms have 45 bits of a hash, so two can be equal. A search among millions of texts found these pairs. */
import { expect, test } from "vitest";
import { Domain, List, TextHash, termOf } from "../../src/ledger/books/keys.ts";
import {
  BookOperation,
  blankQuery,
  decodePage,
  decodeResults,
  encodeQuery,
  Kind,
  type Line,
  type Query,
  text,
} from "../reference/books/wire.ts";
import { chartItem, entryItem, guarded, listOf, one, openRig, times } from "./items.ts";
import type { Rig } from "./rig.ts";

const { post, change, read } = BookOperation;

function termOfText(book: number, domain: number, list: number, value: string): number {
  const words = Uint32Array.from(text(value));
  return termOf(
    list,
    new TextHash().of(book, domain, { words, bytes: new Uint8Array(words.buffer) }, 0),
    0,
  );
}

function countOf(rig: Rig, kind: number, fields: Partial<Query>): number {
  const item = { kind, content: encodeQuery({ ...blankQuery, ...fields }) };
  const reply = rig.submit(read, rig.bodyOf([item]));
  return decodePage(decodeResults(reply)![0]!.content)!.count;
}

test("an account and an entry with one term stay out of each other's lists", () => {
  const [name, tag] = ["x3j7zd", "xu59n\0"];
  expect(termOfText(1, Domain.name, List.accounts, name)).toBe(
    termOfText(1, Domain.tag, List.entries, tag),
  );
  const rig = openRig();
  const items = [
    entryItem("tagged", [one], { tags: [tag] }),
    entryItem("opens", [{ ...one, debit: `0 ${name}` }]),
  ];
  expect(rig.send(post, ...items)).toEqual(["ok", "ok"]);
  expect(countOf(rig, Kind.listTotals, { name })).toBe(1);
  expect(countOf(rig, Kind.listEntries, { tags: [tag] })).toBe(1);
});

test("a list never shows another book's entry with the same term", () => {
  const [own, other] = ["xnutz\0", "x391uc\0"];
  expect(termOfText(1, Domain.tag, List.entries, own)).toBe(
    termOfText(2, Domain.tag, List.entries, other),
  );
  const rig = openRig();
  const book = "second";
  rig.submit(change, rig.bodyOf([chartItem()], { book }));
  rig.submit(post, rig.bodyOf([entryItem("other", [one], { tags: [other] })], { book }));
  rig.send(post, entryItem("own", [one], { tags: [own] }));
  expect(rig.model.booked).toHaveLength(2);
  expect(countOf(rig, Kind.listEntries, { tags: [own] })).toBe(1);
});

test("a list that was accepted is booked, although it fills the term of its branch", () => {
  const [own, other] = ["2yj2k", "ldd6l"];
  expect(termOfText(1, Domain.name, List.accounts, own)).toBe(
    termOfText(1, Domain.name, List.accounts, other),
  );
  const rig = openRig();
  const opening = (name: string): Line => ({ ...one, debit: `0 ${name}` });
  // One more, and the search for a branch gives up.
  rig.send(
    post,
    entryItem(
      "others",
      times(96, (index) => opening(`${other}:${index}`)),
    ),
  );
  const list = listOf(
    entryItem("opens", [opening(`${own}:0`), opening(`${other}:96`)]),
    entryItem("guarded", [one], guarded([one], `0 ${own}`, 1n)),
  );
  expect(rig.send(post, ...list)).toEqual(["ok", "ok"]);
});
