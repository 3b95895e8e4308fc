/** HTTP requests that arrive together reach the ledger together. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Connection } from "../../bench/gateway/load.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { times } from "../books/items.ts";
import { ada, chart, line } from "../books/shop.ts";
import { needs } from "../support/systems.ts";
import { startGateway } from "./http.ts";

// Linux delivers to a loopback socket within the sender's call, so one turn of the event loop finds them all.
test("entries of several connections share a request", needs("linuxAbi"), async () => {
  const onRequest = vi.fn();
  const ledger = await openLedger(":memory:", { onRequest });
  onTestFinished(() => ledger.close());
  const { gateway, api } = await startGateway(0, { ledger });
  await api.put("/v1/books/main/chart", chart);
  const connections = times(8, () => new Connection(Number(new URL(gateway.url).port)));
  const body = JSON.stringify({ lines: [line("bank", ada, 1)] });
  const postAll = (key: string) =>
    Promise.all(
      connections.map((each, at) => each.send("PUT", `/v1/books/main/entries/${key}${at}`, body)),
    );
  await postAll("opening");
  onRequest.mockClear();
  expect((await postAll("shared")).map(({ status }) => status)).toEqual(times(8, () => 201));
  expect(onRequest).toHaveBeenCalledTimes(1);
});
