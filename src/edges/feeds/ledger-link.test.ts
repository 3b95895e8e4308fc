// @module-tag quick
import { expect, test } from "vitest";
import type { ExtendedClient } from "../../client/client.ts";
import { type ErrorCodes, RequestError } from "../../core/request-error.ts";
import { UserError } from "../../core/user-error.ts";
import { LedgerLink } from "./ledger-link.ts";
import { Setback } from "./runner.ts";

function openLink() {
  const events: string[] = [];
  const link = new LedgerLink(() => {
    events.push("connect");
    return { destroy: () => void events.push("destroy") } as ExtendedClient;
  });
  const fail = (code: ErrorCodes) => link.ask(() => Promise.reject(new RequestError(code)));
  return { link, events, fail };
}

test("a refusal ends the run only until the ledger has answered once", async () => {
  const { link, events, fail } = openLink();
  await expect(fail("ERR_FORBIDDEN")).rejects.toThrow(UserError);
  await expect(fail("ERR_UNREACHABLE")).rejects.toMatchObject({
    side: "ledger",
    message: expect.stringContaining("Check --addresses"),
  });
  expect(await link.ask(async () => 7)).toBe(7);
  await expect(fail("ERR_FORBIDDEN")).rejects.toThrow(Setback);
  expect(events).toEqual(["connect"]);
});

test("an ended session is replaced once, even if a call on it fails later", async () => {
  const { link, events, fail } = openLink();
  let reject = (_: Error): void => {};
  const slow = link.ask(
    () =>
      new Promise((_, given) => {
        reject = given;
      }),
  );
  await expect(fail("ERR_CLIENT_EVICTED")).rejects.toThrow(Setback);
  await link.ask(async () => {});
  reject(new RequestError("ERR_CLIENT_CLOSED"));
  await expect(slow).rejects.toThrow(Setback);
  expect(events).toEqual(["connect", "destroy", "connect"]);
});
