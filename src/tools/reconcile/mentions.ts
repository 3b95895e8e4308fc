/**
 * Finds the numbers in a payment's texts, and tells whether those of two payments conflict.
 *
 * Banks assign references of their own, so two different references prove nothing by themselves. They conflict if they
 * are of one *series*: two cheque numbers, or `R-778` and `R-779`. In doubt they do, because a conflict only leaves a
 * pair to the user, while a wrong match hides a mistake.
 *
 * Invariant: both sides are read by the same rules, and an item has a bounded number of mentions.
 */
import { textOf } from "../../formats/tables/cells.ts";
import { type Group, type Item, type Mention, none, shortened, textMax } from "./items.ts";

export interface Field {
  readonly text: string;
  /** Of the column or tag, if it is meant to hold a reference. */
  readonly name?: string;
  readonly isKey?: boolean;
}

const mentionsMax = 32;
/** Of those, how many may be mere words. */
const wordsMax = 8;

const labelsByKind = {
  cheque: "cheque cheques check checks chk chq chèque chèques scheck",
  invoice: "invoice invoices inv rechnung rechnungen facture factures factura factuur",
  order: "order orders bestellung commande",
  payout: "payout payouts",
};
const labelledKinds = Object.keys(labelsByKind);
/** Also as in `Schecknr` and `checknumber`. */
const labels = new Map(
  Object.entries(labelsByKind).flatMap(([kind, words]) =>
    words
      .split(" ")
      .flatMap((word) =>
        ["", "no", "nr", "num", "number", "nummer", "id"].map((end) => [word + end, kind] as const),
      ),
  ),
);
/** May stand between a label and its numbers. */
const fillers = new Set("no nos nr n nº num number numbers id and und et".split(" "));
/** A field of this name may hold a number of any kind. */
const generalName = /^(|ref.*|voucher|doc.*|number|num|no|nr)$/;
const periodName = /^(q|fy|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)$/;

const wordPattern = /[\p{L}\p{N}]+(?:[-_/.:][\p{L}\p{N}]+)*/gu;
const dayOrAmount = /^(\d{1,4}[-/.]\d\d?[-/.]\d{1,4}|\d+[.:]\d\d)$/;
const yearOrMonth = /^((\d\d?[-/.])?(19|20)\d\d|20\d\d([-/.]\d\d?|[01]\d[0-3]\d)|\d\d?[-/.]\d\d?)$/;
/** Unrelated payments share these by chance. */
const isCommon = (number: string): boolean => dayOrAmount.test(number) || yearOrMonth.test(number);

/** Each number with the letters before it: `fee-INV-41/INV42` has `inv` with `41`, and `inv` with `42`. */
function numbersIn(word: string): [prefix: string, number: string][] {
  const found: [string, string][] = [];
  let [prefix, number] = ["", ""];
  const pieces = word.split(/([-_/.:])/);
  for (let at = 0; at < pieces.length; at += 2) {
    const piece = pieces[at]!;
    const [, letters, digits = ""] = /^(\D+)(\d*)$/.exec(piece) ?? [];
    // `41-A` and a UUID go on, although a piece begins with letters.
    const goesOn =
      number !== "" &&
      (digits === ""
        ? at === pieces.length - 1 && piece.length <= 2
        : letters !== prefix && !labels.has(letters!));
    if (letters === undefined || goesOn) {
      number += number === "" ? piece : pieces[at - 1] + piece;
      continue;
    }
    if (number !== "") found.push([prefix, number]);
    [prefix, number] = [letters, digits];
  }
  if (number !== "") found.push([prefix, number]);
  return found;
}

function kindOfField(name: string): string {
  const words = name.split(/\P{L}+|(?<=\p{Ll})(?=\p{Lu})/u).map((word) => word.toLowerCase());
  const labelled = words.map((word) => labels.get(word)).find((kind) => kind !== undefined);
  return labelled ?? (generalName.test(words[0]!) ? "" : words.join(""));
}

/** Banks change separators, and spreadsheets drop leading zeros. */
function mention(kind: string, number: string, weight: Mention["weight"]): Mention {
  const value = isCommon(number)
    ? number
    : number.replace(/[_/.:]/g, "-").replace(/(?<=^|-)0+(?=\d)/g, "");
  // V8 copies shorter slices by itself.
  return { kind, value: value.length < 13 ? value : shortened(value), weight };
}

function* mentionsInField({ text, name, isKey }: Field): Generator<Mention> {
  const words = text.slice(0, textMax).toLowerCase().match(wordPattern) ?? [];
  const isWhole = name !== undefined && words.length === 1;
  let label = "";
  /** In `cheques 501, 502`, a label also applies to later numbers of this length. */
  let listed = 0;
  for (const word of words) {
    if (!/\d/.test(word)) {
      // A provider's random id may happen to have no digit.
      if (word.includes("_")) yield { kind: "", value: shortened(word), weight: "word" };
      if (!fillers.has(word)) [label, listed] = [labels.get(word) ?? "", 0];
      continue;
    }
    for (const [prefix, number] of numbersIn(word)) {
      const weight = isKey && number.length <= 2 ? "counter" : "reference";
      const isLabelled =
        label !== "" &&
        (listed === 0 ? !dayOrAmount.test(number) : number.length === listed && !isCommon(number));
      if (prefix !== "" && !fillers.has(prefix)) {
        const kind = labels.get(prefix);
        const isPeriod = !isWhole && !kind && (isCommon(number) || periodName.test(prefix));
        if (word.length >= 3) yield mention(kind ?? prefix, number, isPeriod ? "word" : weight);
      } else if (isLabelled) {
        listed = number.length;
        yield mention(label, number, weight);
      } else if (isWhole) yield mention(kindOfField(name), number, weight);
      // A shorter one is more likely a day or a quantity.
      else if (number.length >= 3) yield mention("", number, "word");
    }
  }
}

/** The earlier fields win if there are too many. */
export function mentionsIn(fields: readonly Field[]): readonly Mention[] {
  const found: Mention[] = [];
  let words = 0;
  for (const field of fields) {
    if (!/[\d_]/.test(field.text)) continue;
    for (const each of mentionsInField(field)) {
      if (found.length < mentionsMax && (each.weight !== "word" || words++ < wordsMax))
        found.push(each);
    }
  }
  // `push` leaves room to grow.
  return found.length === 0 ? none : found.slice();
}

interface Column {
  readonly at: number;
  readonly name: string;
  readonly role: string | undefined;
  readonly known: string | undefined;
}

/** A column of texts is searched even if another has taken its role, such as a Payee beside a Description. */
export const roleOf = ({ role, known }: Column): string | undefined =>
  role ?? (known === "memo" || known === "id" || known === "reference" ? known : undefined);

export function mentionsInRow(
  columns: readonly Column[],
  cells: readonly unknown[],
): readonly Mention[] {
  const fields: Field[] = [];
  for (const column of columns) {
    const { at, name } = column;
    const role = roleOf(column);
    if (role === "memo") fields.push({ text: textOf(cells[at]) });
    else if (role === "id") fields.unshift({ text: textOf(cells[at]), name: "id" });
    else if (role === "reference") {
      const isLabelled = labelledKinds.includes(kindOfField(name));
      fields.unshift({ text: textOf(cells[at]), name: isLabelled ? name : "" });
    }
  }
  return mentionsIn(fields);
}

export const fullKey = ({ kind, value }: Mention): string => `${kind} ${value}`;

/** Leaves the kind out if the number is telling enough, so that `CHK1042` finds a plain `1042`. */
export function shortKey(mention: Mention): string {
  const { kind, value } = mention;
  const isTelling = labelledKinds.includes(kind)
    ? value.length >= 3
    : kind === "" || (value.length >= 5 && !isCommon(value));
  return isTelling ? value : fullKey(mention);
}

export const isReference = ({ weight }: Mention): boolean => weight !== "word";
/** Whether it is more than a date or an amount. */
export const isSpecific = (mention: Mention): boolean =>
  isReference(mention) || !isCommon(mention.value);

/** A series that begins with `?` is presumed: a plain number may be of any kind whose numbers are as long. */
export function seriesOf({ kind, value, weight }: Mention): string[] {
  const series: string[] = [];
  if (weight === "word") return series;
  // Most values are only digits, and need none of the patterns below.
  const isPlain = !/\D/.test(value);
  if (!isPlain && dayOrAmount.test(value)) return series;
  if (kind !== "" && weight === "reference")
    series.push(isPlain ? kind : `${kind}${value.replace(/[^-]+/g, "")}`);
  if (value.length <= 2) return kind === "" ? series : [...series, `${kind} short`];
  for (const each of labelledKinds) {
    if ((kind === "" || kind === each) && (isPlain || /^[\d-]+$/.test(value)))
      series.push(`?${each} ${isPlain ? value.length : value.replace(/\d/g, "0")}`);
  }
  return series;
}

function valuesBySeries({ mentions }: Item): Map<string, string[]> {
  const values = new Map<string, string[]>();
  for (const each of mentions) {
    for (const series of seriesOf(each))
      if (values.get(series)?.push(each.value) === undefined) values.set(series, [each.value]);
  }
  return values;
}

/**
 * Whether a row and an entry have numbers of one series, and share none of them.
 * @param group - One of its sides has exactly one item.
 * @param presumes - False if the group has better evidence than a presumed series.
 */
export function hasConflict({ rows, entries }: Group, presumes = true): boolean {
  const [one, others] = rows.length === 1 ? [rows[0]!, entries] : [entries[0]!, rows];
  if (one.mentions.length === 0) return false;
  const own = valuesBySeries(one);
  const conflicts = (other: Item): boolean =>
    [...valuesBySeries(other)].some(([series, theirs]) => {
      const [ours, isPresumed] = [own.get(series), series.startsWith("?")];
      if (ours === undefined || (isPresumed && !presumes)) return false;
      // A number that the other side has in any place is explained, so nothing needs to be presumed of it.
      const has = ({ references, mentions }: Item, number: string): boolean =>
        isPresumed &&
        (references.includes(number) || mentions.some(({ value }) => value === number));
      return (
        !ours.some((value) => theirs.includes(value) || has(other, value)) &&
        !theirs.some((value) => has(one, value))
      );
    });
  return own.size > 0 && others.some(conflicts);
}
