/** A program that stays connected through a restore never uses what it knew of the lost history. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { HistoryChanged, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { shrinkWindows } from "../books/company.ts";
import { ada, all, chart, codeOf, line } from "../books/shop.ts";
import {
  cleanUp,
  copyDataFile,
  ServerProcess,
  startFresh,
  temporaryFolder,
} from "../support/processes/server.ts";
import { restore } from "./restoring.ts";

afterAll(cleanUp);

test("a currency that has another position after a restore is neither booked nor read as another", async () => {
  let { server, path } = await startFresh({ development: true });
  const { port } = server;
  const connect = () => {
    const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
    onTestFinished(() => client.destroy());
    return openBooks(client);
  };
  // Their sessions are older than the copy, so the restored ledger still knows them.
  const [writer, reader, lister, other, reporter] = await Promise.all([
    connect(),
    connect(),
    connect(),
    connect(),
    connect(),
  ]);
  await writer.define({ ...chart, currencies: { USD: 2 } });
  for (const key of ["first", "second"]) await writer.post(key, { lines: [line("bank", ada, 1)] });
  await server.stop();
  const copy = join(temporaryFolder(), "copy");
  copyDataFile(path, copy);

  server = await ServerProcess.start(path, { port });
  await (await connect()).define({ currencies: { JPY: 0, KWD: 3 } });
  for (const books of [writer, reader, other]) await books.balance("bank", "JPY");
  const { next: after } = await lister.entries().page({ limit: 1 });
  const lost = Array.from({ length: 40 }, (_, at) => line("bank", `wallets:lost-${at}`, 1));
  await (await connect()).post("lost", { lines: lost });
  shrinkWindows();
  const { pages } = await reporter.streamReport("trial-balance", "USD");
  await server.stop();

  const { files, status, stderr } = await restore([copy]);
  expect(status, stderr).toBe(0);
  await ServerProcess.start(files[0]!, { port });
  const operator = await connect();
  await operator.define({ currencies: { GBP: 2, JPY: 0, KWD: 2 } });
  await operator.post("pounds", { lines: [line("bank", ada, "7.00 GBP")] });

  const lines = [line("bank", ada, "50000 JPY")];
  await writer.post("sale", { lines });
  expect((await operator.entry("sale"))!.lines).toEqual(lines);
  const dinars = { lines: [line("bank", ada, "1.000 KWD")] };
  expect(await codeOf(other.post("dinars", dinars))).toBe("chart_conflict");
  expect(await reader.balance(ada, "JPY")).toMatchObject({ posted: "50000 JPY" });
  await expect(lister.entries().page({ after })).rejects.toThrow(HistoryChanged);
  // The restore came between two passes of this report.
  await expect(all(pages)).rejects.toThrow(HistoryChanged);
});
