/** Only parsing: nothing here connects. test/feeds/postgres-urls.test.ts compares connections with psql. */
import type { ConnectionOptions } from "node:tls";
import pg from "pg";
import { expect, onTestFinished, test, vi } from "vitest";
import { tlsModeOf } from "./tls.ts";
import { parseUrl } from "./url.ts";

test.each([
  ["", { host: "localhost", port: 5432 }],
  ["u:p%2F@[::1]:7/a%23b", { user: "u", password: "p/", host: "::1", port: 7, dbname: "a#b" }],
  ["u:a?b#c:d@h", { password: "a?b#c:d", host: "h" }],
  ["u@corp:p@ss@h/d", { user: "u@corp", password: "p@ss", host: "h" }],
  ["u@h?sslmode=verify-full&application_name=a@b", { host: "h", sslmode: "verify-full" }],
  ["h?user=a@b&password=c+d", { host: "h", user: "a@b", password: "c+d" }],
  ["%2Fsockets/d", { host: "/sockets" }],
  ["h:1/d?host=i&port=2&dbname=e&port=3&", { host: "i", port: 3, dbname: "e" }],
])("postgres://%s has its parts", (rest, expected) => {
  const { host, port, settings } = parseUrl(`postgres://${rest}`, {});
  expect({ ...settings, host, port }).toMatchObject(expected);
});

test("variables fill in what the URL leaves out, and are checked too", () => {
  expect(parseUrl("postgres://h", { PGHOST: "i", PGPORT: "9" })).toMatchObject({
    host: "h",
    port: 9,
  });
  for (const variable of [
    "PGSSLMODE",
    "PGCHANNELBINDING",
    "PGGSSENCMODE",
    "PGSERVICE",
    "PGHOSTADDR",
  ])
    expect(() => parseUrl("postgres://h", { [variable]: "x" })).toThrow(variable);
});

test.each([
  ["u:s3cret/x?s3cret=@h", "port must be"],
  ["h:65536", "port must be"],
  ["u:s3cret%@h", "percent code"],
  ["u:s3cret%00@h", "%00"],
  ["h?password=a&s3cret", "has no value"],
  ["h?sslmode=s3cret", "sslmode must be"],
  ["h?sslmode=", "sslmode must be"],
  ["h?constructor=s3cret", "parameter constructor"],
  ["h,i", "several hosts"],
  ["?host=h,i", "host must be"],
  ["h?require_auth=md5,!none", "require_auth must be"],
])("postgres://%s is refused without its secret", (rest, words) => {
  const parse = () => parseUrl(`postgres://${rest}`, {});
  expect(parse).toThrow(words);
  expect(parse).not.toThrow("s3cret");
});

test.each([
  ["h", {}, "prefer", "verify-full"],
  ["h?sslmode=prefer&uselibpqcompat=true", {}, "prefer", "verify-full"],
  ["h", { PGSSLMODE: "allow" }, "allow", "verify-full"],
  ["h?require_auth=scram-sha-256", {}, "prefer", "verify-full"],
  ["h?channel_binding=require", {}, "prefer", "require"],
  ["h?sslmode=require&uselibpqcompat=true", {}, "require", "require"],
  ["h?sslmode=require", {}, "verify-full", "verify-full"],
  ["h?sslmode=disable", {}, "disable", "disable"],
  ["h?ssl=0", {}, "disable", "disable"],
  ["h", { PGSSLMODE: "disable" }, "disable", "disable"],
  ["%2Fsockets", {}, "disable", "disable"],
])(
  "postgres://%s with %o has the mode %s, and %s where clear text is banned",
  (rest, variables, ...modes) => {
    const url = parseUrl(`postgres://${rest}`, variables);
    expect([false, true].map((isBanned) => tlsModeOf(url, isBanned).mode)).toEqual(modes);
  },
);

test("each setting that verifies the server in node-postgres 8 verifies it here too", () => {
  const warning = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => {
    warning.mockRestore();
    vi.unstubAllEnvs();
  });
  const modes = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full", "no-verify"];
  const choices = [
    modes.map((mode) => `sslmode=${mode}`),
    ["ssl=true", "ssl=1", "ssl=0", "ssl=no-verify"],
    ["sslrootcert=LICENSE", "sslcert=LICENSE"],
    ["uselibpqcompat=true"],
    ["sslnegotiation=direct"],
  ];
  let urls = ["postgres://h?"];
  for (const pairs of choices)
    urls = urls.flatMap((url) => [url, ...pairs.map((pair) => `${url}&${pair}`)]);
  function verified(url: string): boolean {
    try {
      const ssl = new pg.Client(url).ssl as ConnectionOptions | boolean;
      return typeof ssl === "boolean"
        ? ssl
        : ssl.rejectUnauthorized !== false && !ssl.checkServerIdentity;
    } catch {
      return false;
    }
  }
  for (const PGSSLMODE of ["", ...modes]) {
    vi.stubEnv("PGSSLMODE", PGSSLMODE);
    const verifying = urls.filter(verified);
    expect(verifying.length).toBeGreaterThan(200);
    expect(
      verifying.filter(
        (url) => tlsModeOf(parseUrl(url, { PGSSLMODE }), false).mode !== "verify-full",
      ),
    ).toEqual([]);
  }
});
