// @module-tag quick
/** The tables of docs/protocol are those of the code: layouts, numbers, names and times. */

import { expect, test } from "vitest";
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import * as timeouts from "../../src/consensus/timeouts.ts";
import type { Layout } from "../../src/core/layout.ts";
import { tickMs } from "../../src/core/limits.ts";
import {
  Operation,
  OperationKind,
  operationEventSize,
  operationFromClients,
  operationKind,
  operationMultiBatch,
  operationResultSize,
} from "../../src/protocol/operations.ts";
import {
  AccountFilterFlag,
  AccountFlag,
  accountBalanceRecord,
  accountFilterRecord,
  accountRecord,
  ChangeEventType,
  changeEventRecord,
  changeEventsFilterRecord,
  createResultRecord,
  errorResultRecord,
  QueryFilterFlag,
  queryFilterRecord,
  TransferFlag,
  transferRecord,
} from "../../src/protocol/records.ts";
import {
  AccountStatus,
  EvictionReason,
  TransferStatus,
  transferStatusTransient,
} from "../../src/protocol/status.ts";
import { checkpointLayout } from "../../src/wal/superblock-layout.ts";
import { backupHeader, stateBody } from "../../src/wire/backup-message.ts";
import {
  Command,
  evictionHeader,
  frame,
  groupEntry,
  pingClientHeader,
  pongClientHeader,
  prepareHeader,
  replyHeader,
  requestHeader,
} from "../../src/wire/header.ts";
import { presenceHeader } from "../../src/wire/presence-message.ts";
import { readIndexHeader } from "../../src/wire/read-index-message.ts";
import * as replica from "../../src/wire/replica-headers.ts";
import { statusHeader } from "../../src/wire/status-message.ts";
import { pagesIn } from "./pages.ts";

/** Tables of a section, given by its number: rows of cells, without their marks. */
function tablesOf(name: string, section: string): string[][][] {
  const [page] = pagesIn(`docs/protocol/${name}.md`);
  const parts = page!.prose.split(/^#+ (?=\d)/m);
  const text = parts.find((part) => /^[\d.]*\d/.exec(part)?.[0] === section) ?? "";
  const blocks = text.split(/\n{2,}/).filter((block) => block.startsWith("|"));
  return blocks.map((block) =>
    block
      .trimEnd()
      .split("\n")
      .slice(2)
      .map((line) =>
        line
          .split("|")
          .slice(1, -1)
          .map((cell) => cell.trim().replaceAll("`", "")),
      ),
  );
}

/** As the protocol writes a name of the code. */
const named = (name: string): string =>
  name.replace(/[A-Z]|(?<=[a-z])\d+/g, (part) => `_${part.toLowerCase()}`);

const numberIn = (cell: string | undefined): number => Number(cell?.replaceAll(",", ""));

test.each<[string, string, ...Layout<string>[]]>([
  ["wire", "3", frame],
  ["wire", "4.1", pingClientHeader],
  ["wire", "4.2", pongClientHeader],
  ["wire", "4.3", requestHeader],
  ["wire", "4.4", replyHeader],
  ["wire", "4.5", evictionHeader],
  ["wire", "11", statusHeader],
  ["wire", "12", backupHeader, stateBody],
  ["operations", "5.1", accountRecord],
  ["operations", "5.2", transferRecord],
  ["operations", "5.3", createResultRecord],
  ["operations", "5.4", errorResultRecord],
  ["operations", "5.5", accountBalanceRecord],
  ["operations", "5.6", accountFilterRecord],
  ["operations", "5.7", queryFilterRecord],
  ["operations", "5.8", changeEventsFilterRecord],
  ["operations", "5.9", changeEventRecord],
  ["replication", "2.2", prepareHeader, groupEntry],
  ["replication", "2.3", replica.pingHeader],
  ["replication", "2.4", replica.pongHeader],
  ["replication", "2.5", replica.prepareOkHeader],
  ["replication", "2.6", replica.commitHeader],
  ["replication", "2.8", replica.joinViewHeader],
  ["replication", "2.9", replica.viewHeader],
  ["replication", "2.10", replica.getViewHeader],
  ["replication", "2.11", replica.getHeadersHeader],
  ["replication", "2.12", replica.getPrepareHeader],
  ["replication", "2.13", replica.getReplyHeader],
  ["replication", "2.14", replica.blockRequest, replica.blockHeader],
  ["replication", "2.16", readIndexHeader],
  ["replication", "2.18", presenceHeader],
  ["replication", "7", checkpointLayout],
])("%s.md §%s has the layout of the code", (page, section, ...layouts) => {
  const isLayout = (rows: string[][]): boolean => /^\d+$/.test(rows[0]![0]!) && rows[0]!.length > 2;
  const tables = tablesOf(page, section).filter(isLayout).slice(0, layouts.length);
  expect(tables.map((rows) => rows.map((row) => row.slice(0, 3)))).toEqual(
    layouts.map(({ fields }) =>
      fields.map(({ at, size, name }) => [`${at}`, `${size}`, named(name)]),
    ),
  );
});

test.each<[string, string, number, Readonly<Record<string, number>>]>([
  ["wire", "3.1", 0, Command],
  ["wire", "4.5", 1, EvictionReason],
  ["operations", "5.1", 1, AccountFlag],
  ["operations", "5.2", 1, TransferFlag],
  ["operations", "5.6", 1, AccountFilterFlag],
  ["operations", "5.7", 1, QueryFilterFlag],
  ["operations", "5.9", 1, ChangeEventType],
  ["operations", "6.1", 0, AccountStatus],
  ["operations", "6.2", 0, TransferStatus],
])("%s.md §%s has the numbers of the code", (page, section, index, values) => {
  const listed = tablesOf(page, section)[index]!.map(([number, name]) => [name, numberIn(number)]);
  const known = Object.entries(values).filter(([name]) => name !== "reserved");
  expect(listed).toEqual(known.map(([name, value]) => [named(name), value]));
});

test("transient statuses are marked", () => {
  const marked = tablesOf("operations", "6.2")[0]!.filter(([, , mark]) => mark === "yes");
  const known = Object.values(TransferStatus).filter(
    (status) => transferStatusTransient[status] === 1,
  );
  expect(marked.map(([number]) => numberIn(number))).toEqual(known);
});

test("operations of clients are listed with their elements", () => {
  const kinds = ["", "batch", "query", "books"];
  const known = Object.entries(Operation).filter(
    ([, number]) => operationFromClients[number] === 1,
  );
  expect(
    tablesOf("operations", "1")[0]!.map(([number, name, lists, , event, , result, kind]) => [
      numberIn(number),
      name,
      lists === "yes" ? 1 : 0,
      numberIn(event),
      // The body of a register is described elsewhere.
      numberIn(result),
      kind,
    ]),
  ).toEqual(
    known.map(([name, number]) => [
      number,
      named(name),
      operationMultiBatch[number],
      operationEventSize[number],
      operationResultSize[number],
      kinds[operationKind[number]!],
    ]),
  );
  expect(kinds.indexOf("query")).toBe(OperationKind.query);
});

test("quorums are those of the code", () => {
  const rows = tablesOf("replication", "1")[0]!.map((row) => row.map(Number));
  expect(rows).toEqual(
    rows.map((_, index) => {
      const { replication, viewChange, nack } = quorumsFor(index + 1);
      return [index + 1, replication, viewChange, nack];
    }),
  );
  expect(rows).toHaveLength(6);
});

test("the times of elections are those of the code", () => {
  const text = pagesIn("docs/protocol/replication.md")[0]!.prose.split(/^## /m);
  const times = text.find((part) => part.startsWith("10. Times"))!.matchAll(/(\d+)\s+ms\b/g);
  expect([...times].map(([, ms]) => Number(ms) / tickMs)).toEqual([
    timeouts.heartbeatTicks,
    timeouts.silencePeriod.ticks,
    timeouts.lostTicks,
  ]);
});
