// @module-tag nightly
/** Requests made from the routes' own schemas, half of them damaged. `Api` checks that each answer is documented. */
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import type { Route } from "../../src/edges/gateway/route.ts";
import { routes } from "../../src/edges/gateway/routes.ts";
import { object } from "../../src/edges/gateway/schemas.ts";
import { ada, bob, chart, fees, line } from "../books/shop.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { startGateway } from "./http.ts";

afterAll(cleanUp);

interface Schema {
  type?: string;
  enum?: string[];
  anyOf?: Schema[];
  examples?: string[];
  pattern?: string;
  items?: Schema;
  properties?: Record<string, Schema>;
  required?: string[];
  additionalProperties?: Schema;
  minimum?: number;
  maximum?: number;
}

const { constantFrom: pick } = fc;
const text = fc.string({ unit: pick(...'ab1 /%.:*=&"\\<\n\u0301\u202eé漢💶'), maxLength: 12 });
const junk = fc.oneof(
  text,
  fc.jsonValue({ maxDepth: 2 }),
  pick<unknown>(
    "",
    "__proto__",
    "constructor",
    "*",
    "a::b",
    "\0",
    "\ud800",
    "x".repeat(5000),
    -1,
    2 ** 32,
    1e21,
  ),
  pick(
    "0000-00-00",
    "9999-12-31",
    "1499-12-31",
    "2024-02-30",
    "9999-12-31T23:59:59Z",
    "1969-01-01T00:00:00Z",
  ),
  pick(
    "-1 USD",
    "1e3 USD",
    "1 XXX",
    `${"9".repeat(40)} USD`,
    "9".repeat(39),
    String(2n ** 63n - 1n),
    String(2n ** 128n - 1n),
  ),
);
const rarely = <T>(rare: fc.Arbitrary<T>, usual: fc.Arbitrary<T>, weight: number) =>
  fc.oneof(rare, { arbitrary: usual, weight });

const key = fc.oneof(pick("first", "held"), fc.nat(300).map(String));
const cursor = fc.tuple(
  fc.bigInt(0n, 10n ** 19n),
  fc.nat(262_143),
  fc.bigInt(0n, 10n ** 14n),
  fc.integer(),
);
/** By a schema's example, or else by the name of its field. */
const likely: Record<string, fc.Arbitrary<unknown>> = {
  "wallets:ada": pick(ada, bob, fees, "bank"),
  "2026-11-30": pick("2024-01-01", "2024-02-29", "2025-06-30"),
  "12.50 USD": pick("0.01 USD", "12.5 USD", "7 JPY", "900 USD"),
  // Mostly free, so that entries are booked.
  "order-1": rarely(pick("first", "held"), fc.nat(9999).map(String), 2),
  key,
  settles: key,
  reverses: key,
  tag: pick("USD=1", "a="),
  after: fc.oneof(
    pick("2", "now"),
    cursor.map((parts) => parts.join("_")),
  ),
};

function valuesOf(schema: Schema, name: string, damaged: boolean): fc.Arbitrary<unknown> {
  const part = (inner: Schema, field = name) => {
    const values = valuesOf(inner, field, damaged);
    return damaged ? rarely<unknown>(junk, values, 5) : values;
  };
  if (schema.enum) return pick(...schema.enum);
  if (schema.anyOf) return fc.oneof(...schema.anyOf.map((one) => part(one)));
  if (schema.items) return fc.array(part(schema.items), { maxLength: 3 });
  if (schema.additionalProperties) {
    const names = pick("USD", "EUR", ...(damaged ? ["__proto__", "toString", ""] : []));
    return fc.dictionary(names, part(schema.additionalProperties), { maxKeys: 2 });
  }
  if (schema.properties) {
    const fields = Object.entries(schema.properties).map(([field, inner]) => {
      const isUsual = schema.required?.includes(field) || field === "lines";
      return [field, isUsual ? part(inner, field) : rarely(part(inner, field), pick(undefined), 4)];
    });
    if (damaged) fields.push(["extra", rarely<unknown>(junk, pick(undefined), 20)]);
    return fc.record(Object.fromEntries(fields));
  }
  if (schema.type === "integer")
    return fc.integer({ min: schema.minimum ?? 0, max: schema.maximum ?? 99 });
  if (schema.type === "boolean") return fc.boolean();
  if (schema.type === "null") return pick(null);
  if (schema.type !== "string") return fc.jsonValue({ maxDepth: 2 });
  const [example = ""] = schema.examples ?? [];
  return (
    likely[example] ??
    likely[name] ??
    (example ? pick(example) : schema.pattern ? pick("0", "1") : text)
  );
}

const escaped = (value: unknown): string =>
  encodeURIComponent(
    Buffer.from(typeof value === "string" ? value.slice(0, 900) : JSON.stringify(value)).toString(),
  );

function requestsOf(route: Route, damaged: boolean) {
  const parts = [object(route.params ?? {}), object(route.query ?? {}), route.body];
  const values = parts.map((part) =>
    part ? valuesOf(part as Schema, "", damaged) : pick(undefined),
  );
  return fc.tuple(fc.nat(400), ...values).map(([cut, params, query, body]) => {
    const path = route.path.replace(/\{(\w+)\}/g, (_, name) =>
      escaped(Reflect.get(params as object, name)),
    );
    const pairs = Object.entries(query as object).flatMap(([name, value]) =>
      value === undefined ? [] : [value].flat().map((one) => `${name}=${escaped(one)}`),
    );
    const isCut = damaged && body !== undefined && cut < 40;
    return {
      route,
      path: `${path}?${pairs.join("&")}`,
      body: isCut ? Buffer.from(JSON.stringify(body)).subarray(0, cut) : body,
    };
  });
}

test("no request gets a 5xx, and every answer fits its schema", sweep, async () => {
  const { server } = await startFresh();
  const { api, logged } = await startGateway(server.port);
  const lines = [line("bank", ada, 500)];
  await api.put("/v1/books/main/chart", chart);
  await api.put("/v1/books/main/entries/first", { lines, date: "2024-01-10" });
  await api.put("/v1/books/main/entries/held", { lines, hold: {} });
  const newest = async (kind: string) => (await api.get(`/v1/${kind}`)).body.items[0].id;
  likely["id"] = pick("0", await newest("accounts"), await newest("transfers"));
  const kinds = routes.flatMap((route) =>
    [false, true].map((damaged) => ({
      arbitrary: requestsOf(route, damaged),
      weight: route.body ? 3 : 1,
    })),
  );
  const requests = (
    await fc.sample(fc.oneof(...kinds), { numRuns: sized(1500, 10_000), seed: 1 })
  ).values();
  const succeeded = new Set<string>();
  const statuses = new Set<number>();
  async function work(): Promise<void> {
    for (const { route, path, body } of requests) {
      const { status } = await api.send(route.method, path, body).catch((error) => {
        throw new Error(logged.join("\n"), { cause: error });
      });
      expect(status, `${path} ${JSON.stringify(body)}`).toBeLessThan(500);
      statuses.add(status);
      if (status < 300) succeeded.add(route.id);
    }
  }
  await Promise.all(Array.from({ length: 8 }, work));
  expect(succeeded).toEqual(new Set(routes.map(({ id }) => id)));
  expect([...statuses]).toEqual(expect.arrayContaining([200, 201, 204, 400, 404, 422]));
  expect(logged).toEqual([]);
});
