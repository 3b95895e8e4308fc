/** Batches and filters of webhooks, and events that a receiver never accepts. */
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { cleanUp } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import {
  allEvents,
  chart,
  command,
  freshLedger,
  ids,
  newPath,
  pay,
  Receiver,
  succeeds,
} from "./harness.ts";

afterAll(cleanUp);

const lines = [{ debit: "bank", credit: "wallets:a", amount: "1.00 USD" }];
const idsIn = (body: string): string[] => JSON.parse(body).data.map(({ id }: { id: string }) => id);

async function setUp() {
  const { client, at } = await freshLedger();
  const books = await openBooks(client);
  await books.define(chart);
  const receiver = await Receiver.create();
  const args = ["feed", at, `--to=${receiver.url}`, `--cursor-file=${newPath()}`];
  return { client, at, books, receiver, args };
}

test("batches keep both limits and the order, through failures and a crash", async () => {
  const { client, books, receiver, args } = await setUp();
  await pay(client, ...ids(1, 200));
  for (let size = 1; size <= 12; size += 1)
    await books.post(`e${size}`, { lines, data: "€".repeat(250 * size) });
  args.push("--batch-events=10", "--batch-bytes=8KiB", "--once");
  const feed = command(args);
  receiver.faults
    .set(2, (response) => response.writeHead(413).end())
    .set(5, (response) => response.destroy())
    .set(12, () => void feed.stop("SIGKILL"));
  await feed.ended;
  expect(feed.stderr).toMatch(
    /a batch of 10 from event t\d+-\d+ \(transfer \d+\): status 413 \(lower --batch-bytes/,
  );
  await succeeds(command(args));

  expect(receiver.accepted).toEqual((await allEvents(client)).map(({ id }) => id));
  const bodies = receiver.requests.map(({ body }) => body);
  const counts = bodies.map((body) => idsIn(body).length);
  expect(counts.slice(0, 12)).toEqual([10, 10, 10, 1, 2, 4, 1, 2, 4, 8, 10, 10]);
  const large = bodies.filter((body) => Buffer.byteLength(body) > 8192);
  expect(large.map((body) => idsIn(body).length)).toEqual([1, 1]);
  // Only the batch of the crash is repeated, and only it repeats its id.
  expect(receiver.requests[13]).toEqual(receiver.requests[12]);
  expect(new Set(receiver.requests.map(({ id }) => id)).size).toBe(bodies.length - 1);
});

nightlyTest.each([
  ["alone", []],
  ["in a batch", ["--batch-events=50"]],
])("an event that is refused %s is named, and --skip passes only that one", async (_, more) => {
  const { client, books, receiver, args } = await setUp();
  for (const key of ["a", "b", "bad-1", "c", "bad-2", "d"]) await books.post(key, { lines });
  receiver.refuses = /bad-/;
  const events = await allEvents(client);
  const isBad = ({ data }: (typeof events)[number]) => "key" in data && data.key.startsWith("bad");
  const goodIds = (end?: number) =>
    events
      .slice(0, end)
      .filter((event) => !isBad(event))
      .map(({ id }) => id);
  for (const [index, event] of events.filter(isBad).entries()) {
    const feed = command([...args, ...more]);
    await feed.says(
      `: event ${event.id} (record.entry "bad-${index + 1}" in the book main): status 422 (--skip=${event.id} `,
    );
    expect(await feed.stop()).toBe(0);
    expect(receiver.accepted).toEqual(goodIds(events.indexOf(event)));
    args.push(`--skip=${event.id}`);
  }
  const last = command([...args, ...more, "--once", `--skip=${events.at(-1)!.id}`]);
  await succeeds(last);
  expect(last.stderr).toMatch(/left out .*"bad-2".*\[feed_event_skipped\]/);
  expect(receiver.accepted).toEqual(goodIds(-1));
});

test("a filter delivers only its types, and the cursor passes the others", async () => {
  const { client, at, books, receiver, args } = await setUp();
  await pay(client, ...ids(1, 250));
  await books.post("a", { lines });
  await pay(client, ...ids(1000, 250));
  const events = await allEvents(client);
  await succeeds(command([...args, "--once", "--types=account,record.entry", "--batch-events=5"]));
  await succeeds(command([...args, "--once"]));
  const wanted = events.filter(({ type, data }) => type === "account" || "entry" in data);
  expect(receiver.accepted).toEqual(wanted.map(({ id }) => id));
  const printed = await succeeds(command(["feed", at, "--to=stdout", "--once", "--types=record"]));
  expect(printed.match(/.+/g)!.map((line) => JSON.parse(line).id)).toEqual(
    events.filter(({ type }) => type === "record").map(({ id }) => id),
  );
});

test("neither a batch nor the cursor ends within an atomic list, and entries can have balances", async () => {
  const { client, books, receiver, args } = await setUp();
  const keyed = (keys: string) => [...keys].map((key) => ({ key, entry: { lines } }));
  await books.postMany(keyed("a"));
  await books.postMany(keyed("bcd"), { atomic: true });
  await books.postMany(keyed("e"));
  await books.postMany(keyed("fgh"), { atomic: true });
  const entries = (await allEvents(client)).filter(({ data }) => "key" in data);
  receiver.faults.set(1, (response) => response.writeHead(500).end());
  args.push("--types=record.entry", "--balances", `--skip=${entries.at(-1)!.id}`, "--once");
  await succeeds(command([...args, "--batch-events=2"]));
  type Sent = { data: { key: string }; listContinues?: true; balances: { posted: string }[] };
  const batches = receiver.requests.map(({ body }): Sent[] => JSON.parse(body).data);
  const shown = ({ data, listContinues }: Sent) => `${data.key}${listContinues ? "+" : ""}`;
  expect(batches.map((batch) => batch.map(shown).join(""))).toEqual([
    "a",
    "b+c+d",
    "b+c+d",
    "e",
    "f+g",
  ]);
  expect(batches[1]!.map(({ balances }) => balances[0]!.posted)).toEqual([
    "2.00 USD",
    "3.00 USD",
    "4.00 USD",
  ]);

  const single = await Receiver.create();
  single.faults.set(2, (response) => response.writeHead(500).end());
  const again = args.map((arg) => (arg.startsWith("--to=") ? `--to=${single.url}` : arg));
  await succeeds(command(again.map((arg) => arg.replace(/(--cursor-file=).*/, `$1${newPath()}`))));
  expect(single.requests.map(({ body }) => JSON.parse(body).data.key).join("")).toBe("abcbcdefg");
});
