/** How lists show entries. */
import type { ComponentChildren as Children } from "preact";
import type { MatchedAmount } from "../../src/books/reads/matchers.ts";
import { figure, totalsOf } from "../amounts.ts";
import type { Entry, EntryState, Line, StatementRow } from "../api.ts";
import { dayText } from "../days.ts";
import { link } from "../place.ts";
import { Badge, type Tone } from "./basics.tsx";
import { type Column, Table } from "./table.tsx";

const tones: Readonly<Record<EntryState, Tone>> = {
  posted: "good",
  held: "warn",
  adjusted: "plain",
  settled: "plain",
  released: "plain",
  expired: "plain",
  partly_reversed: "bad",
  reversed: "bad",
  undone: "bad",
};

export const stateBadge = ({ state, force }: Entry) => (
  <>
    <Badge tone={tones[state]} text={state} /> {force && <Badge tone="warn" text="forced" />}
  </>
);

export const amountLine = ({ code, units, decimals }: MatchedAmount) => (
  <div key={code}>
    {figure(units, decimals)} <small>{code}</small>
  </div>
);

export const lineTotals = (lines: readonly Line[]): Children =>
  lines.length === 0 ? "–" : totalsOf(lines).map(amountLine);

export const entryColumns: readonly Column<Entry | StatementRow>[] = [
  ["Date", ({ date }) => dayText(date), "tight wide muted"],
  [
    "Entry",
    (row) => (
      <>
        <a class="memo" dir="auto" href={link("entry", { key: row.key })}>
          {row.memo?.trim() || row.key}
          {"tags" in row && row.tags?.["voucher"] && (
            <small>
              {" "}
              · <bdi>{row.tags["voucher"]}</bdi>
            </small>
          )}
        </a>
        <small class="narrow">
          {dayText(row.date)}{" "}
          {"state" in row && (row.state !== "posted" || row.force) && stateBadge(row)}
        </small>
      </>
    ),
  ],
  ["Key", ({ key }) => <code dir="auto">{key}</code>, "key wide muted"],
];

const totalColumn: Column<Entry> = ["Total", ({ lines }) => lineTotals(lines), "number"];

export function EntryTable(props: {
  entries: readonly Entry[];
  last?: readonly Column<Entry>[] | undefined;
  empty?: Children;
}) {
  const { entries, empty, last = [["State", stateBadge, "tight wide"], totalColumn] } = props;
  return <Table<Entry> rows={entries} columns={[...entryColumns, ...last]} empty={empty} />;
}
