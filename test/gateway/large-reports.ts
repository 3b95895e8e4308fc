/**
 * Reads three whole trial balances at once from a gateway with a small heap, and posts through it meanwhile. Each entry
 * changes one of the first accounts and one of the last, so a report of two moments would not balance.
 */
import { ok, strictEqual } from "node:assert";
import { get, type IncomingMessage } from "node:http";
import { setTimeout } from "node:timers/promises";
import { mainScript } from "../support/processes/server.ts";
import { serveHttp } from "./command.ts";

const forms = {
  json: { end: "}", row: /\{"account":"([^"]+)".*"debits":"(\S+) USD","credits":"(\S+) USD"/ },
  csv: { end: "\n", row: /^([^,]+),\w+,[\d.-]+,([\d.]+),([\d.]+),/ },
};

/** Checks their order and their sum. */
async function countRows(url: string, format: keyof typeof forms): Promise<number> {
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    get(`${url}&format=${format}`, resolve).on("error", reject),
  );
  strictEqual(response.statusCode, 200);
  const { end, row } = forms[format];
  let [count, cents, previous, rest] = [0, 0, "", ""];
  for await (const chunk of response.setEncoding("utf8")) {
    const pieces = `${rest}${chunk}`.split(end);
    rest = pieces.pop()!;
    for (const piece of pieces) {
      const [, account, debits, credits] = row.exec(piece) ?? [];
      if (account === undefined) continue;
      ok(account > previous);
      previous = account;
      count += 1;
      cents += Math.round(100 * (Number(debits) - Number(credits)));
    }
  }
  strictEqual(cents, 0);
  return count;
}

/** @param book - It has `bank`, and `last` in USD. */
export async function readTrialBalances(port: number, book: string, last: string, heapMiB: number) {
  const words = ["gateway", `--addresses=${port}`, "--listen=0", "--timeout=30"];
  const gateway = await serveHttp([mainScript, ...words], `--max-old-space-size=${heapMiB}`);
  const root = new URL(`/v1/books/${book}`, gateway.url);
  const body = JSON.stringify({ lines: [{ debit: "bank", credit: last, amount: "1.00 USD" }] });
  const request = { method: "PUT", headers: { "content-type": "application/json" }, body };
  const postsMs: number[] = [];
  let isReading = true;
  const post = async (): Promise<void> => {
    while (isReading) {
      const startMs = performance.now();
      const response = await fetch(`${root}/entries/meanwhile-${postsMs.length}`, request);
      strictEqual(response.status, 201, await response.text());
      postsMs.push(performance.now() - startMs);
      await setTimeout(10);
    }
  };
  const url = `${root}/reports/trial-balance?currency=USD`;
  const reading = Promise.all([
    countRows(url, "json"),
    countRows(url, "json"),
    countRows(url, "csv"),
  ]).finally(() => {
    isReading = false;
  });
  const [rows] = await Promise.all([reading, post()]).catch((cause: unknown) => {
    throw new Error(`a request failed, and the gateway said: ${gateway.output.stderr}`, { cause });
  });
  return { rows, postsMs, gateway };
}
