// @module-tag quick
/** The gateway in the quick tier: one book over HTTP, on a real server. */
import { afterAll, expect, test } from "vitest";
import { ada, bob, chart, line } from "../books/shop.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { startGateway } from "./http.ts";

afterAll(cleanUp);

test("entries that are posted over HTTP count once, and keep the chart's limits", async () => {
  const { api } = await startGateway((await startFresh()).server.port);
  const book = "/v1/books/shop";
  const put = async (path: string, body: object) =>
    (await api.put(`${book}/${path}`, body)).outcome;
  const topUp = { lines: [line("bank", ada, 100)] };
  expect(await put("chart", chart)).toBe("204");
  expect(await put("entries/top-up", topUp)).toBe("201");
  expect(await put("entries/top-up", topUp)).toBe("200");
  expect(await put("entries/pay", { lines: [line(ada, bob, 101)] })).toBe("422 below_minimum");
  expect(await put("entries/pay", { lines: [line(ada, bob, 30)] })).toBe("201");
  const balance = await api.get(`${book}/accounts/${ada}/balance?currency=USD`);
  expect(balance.body).toMatchObject({ posted: "70.00 USD" });
  const entries = await api.get(`${book}/entries`);
  expect(entries.body.items).toMatchObject([{ key: "top-up" }, { key: "pay" }]);
});
