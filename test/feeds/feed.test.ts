/** `pacioli feed` with the sinks that need no other program: webhooks and stdout. */
import { appendFileSync, closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { ask, untilScraped } from "../monitoring/scrape.ts";
import { freePorts } from "../support/ports.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import {
  allEvents,
  chart,
  clientOf,
  command,
  fails,
  freshLedger,
  ids,
  newPath,
  oddText,
  pay,
  Receiver,
  secret,
  succeeds,
} from "./harness.ts";

afterAll(cleanUp);

const eventsIn = (text: string) => (text.match(/.+/g) ?? []).map((line) => JSON.parse(line));

test("a webhook gets the same event again until it accepts it", async () => {
  const { client, at } = await freshLedger();
  const receiver = await Receiver.create();
  receiver.faults
    .set(0, (response) => response.writeHead(307, { location: "/moved" }).end())
    .set(2, () => {})
    .set(4, (response) => response.destroy())
    .set(6, (response) => response.writeHead(429, { "retry-after": "3000" }).end());
  const secrets = newPath();
  writeFileSync(secrets, `whsec_${"A".repeat(32)}\r\n${secret}\n`);
  const port = (await freePorts(1))[0]!;
  const args = [
    "feed",
    at,
    `--to=${receiver.url}`,
    `--cursor-file=${newPath()}`,
    `--secret-file=${secrets}`,
  ];
  const feed = command([...args, "--timeout-seconds=3", `--metrics=${port}`]);
  await feed.says("status 429; retrying in 3000.0 s [feed_sink_failed]");
  expect(feed.stderr).toMatch(/redirects are not followed.*no answer within 3 s/s);
  expect(feed.stderr).not.toContain("s3cret");
  const samples = await untilScraped(port, (now) => now["pacioli_feed_lag_seconds"]! > 3);
  expect(samples).toMatchObject({
    pacioli_feed_events_total: 3,
    'pacioli_feed_failures_total{side="sink"}': 4,
  });
  expect((await ask(port, "/readyz")).text).toContain("feed_sink_failed");
  await fails(command(args), "another process uses");
  expect(await feed.stop()).toBe(0);

  // An answer whose body never ends still counts.
  receiver.faults.set(7, (response) => response.write(Buffer.alloc(100_000)));
  const again = command([...args, `--metrics=${port}`]);
  await again.says("delivering to");
  await untilScraped(port, (now) => now["pacioli_feed_lag_seconds"]! < 3);
  const twice = (await allEvents(client)).flatMap(({ id }) => [id, id]);
  expect(receiver.requests).toMatchObject(
    twice.map((id) => ({ id, path: "/s3cret", event: { id, type: "account" } })),
  );
  receiver.faults.set(8, (response) => response.writeHead(410).end());
  await pay(client, { id: 1n });
  await fails(again, "wants no more events");
});

test("stdout has exact values, and its cursor never passes what could not be written", async () => {
  const { client, at } = await freshLedger();
  const [cursor, output] = [newPath(), newPath()];
  const args = ["feed", at, "--to=stdout", "--once", "--after=now", `--cursor-file=${cursor}`];
  expect(await succeeds(command(args))).toBe("");
  await pay(client, { id: 1n, amount: 2n ** 128n - 1n });
  const books = await openBooks(client);
  await books.define(chart);
  await books.post("odd", {
    memo: oddText,
    lines: [{ debit: "bank", credit: "wallets:a", amount: "1.00 USD" }],
  });

  const unread = command(args);
  unread.process.stdout!.destroy();
  await fails(unread, "stdout takes no more events (EPIPE)");
  await fails(command(args, { stdio: ["ignore", "ignore", "pipe"] }), "closed or discarded");
  await fails(command([...args, "--book=main"]), "holds no cursor of the book 'main'");

  const torn = '{"type":"tra';
  appendFileSync(output, torn);
  const fd = openSync(output, "a");
  await succeeds(command(args, { stdio: ["ignore", fd, "pipe"] }));
  await pay(client, { id: 2n, amount: 0n });
  await succeeds(command(args, { stdio: ["ignore", fd, "pipe"] }));
  closeSync(fd);
  const [first, ...lines] = readFileSync(output, "utf8")
    .trimEnd()
    .split(/[\n\u2028\u0085]/);
  const events = lines.map((line) => JSON.parse(line));
  expect(first).toBe(torn);
  expect(events.map(({ id }) => id)).toEqual(
    (await allEvents(client)).slice(4).map(({ id }) => id),
  );
  expect(events[0].data.amount).toBe(String(2n ** 128n - 1n));
  expect(events.at(-2).data.entry.memo).toBe(oddText);
  const ofBook = eventsIn(await succeeds(command(["feed", at, "--to=-", "--once", "--book=main"])));
  expect(ofBook.map(({ data }) => data)).toEqual(
    events.filter(({ book }) => book).map(({ data }) => data),
  );
});

nightlyTest("a stalled reader of stdout does not prevent a stop", async () => {
  const { client, at } = await freshLedger();
  await pay(client, ...ids(1, 5000));
  const cursor = newPath();
  const feed = command(["feed", at, "--to=stdout", `--cursor-file=${cursor}`]);
  const output = feed.process.stdout!;
  await new Promise((resolve) => output.once("data", () => resolve(output.pause())));
  expect(await feed.stop()).toBe(0);
  expect(feed.stdout).toContain(readFileSync(cursor, "utf8").trim());
});

test("a restored ledger stops the feed until the operator decides", async () => {
  const { server, path, client, at } = await freshLedger();
  const args = ["feed", "--to=stdout", `--cursor-file=${newPath()}`];
  const feed = command([...args, at]);
  await feed.says("delivering to");
  client.destroy();
  await server.stop();
  const restored = newPath();
  await succeeds(command(["restore", `--from=${path}`, restored]));
  await ServerProcess.start(restored, { port: server.port });
  await pay(await clientOf([server.port]), { id: 9n });
  const [resume] = /--resume=[\w-]+/.exec(await fails(feed, "was restored or resized"))!;
  const resumed = [...args, "--once", resume];
  expect(eventsIn(await succeeds(command([...resumed, at])))).toMatchObject([
    { data: { id: "9" } },
  ]);
  await fails(command([...resumed, (await freshLedger()).at]), "events that this ledger lacks");
});

test("mistakes are refused without repeating a secret or touching another file", async () => {
  const notes = newPath();
  writeFileSync(notes, "s3cret");
  const local = `127.0.0.1:${(await freePorts(1))[0]}`;
  const amqp = "amqp --vhost=/ --user=u";
  for (const [line, words] of [
    [`feed --to=mysql://u:s3cret@${local}`, "feed needs --to"],
    [`feed --to=postgres://${local} --after=now`, "does not apply"],
    [`feed --to=postgres://${local} --schema=a;b`, "--schema takes"],
    [`feed --to=http://${local}`, "needs --cursor-file"],
    [`feed --to=http://${local} --cursor-file=${notes} --secret-file=${notes}`, "must hold whsec_"],
    [`feed --to=stdout --cursor-file=${notes}`, "holds no cursor"],
    [`feed --to=stdout --cursor-file=${notes}/x`, "cannot be written (ENOTDIR)"],
    ["feed --to=stdout --after=yesterday", "--after holds no cursor"],
    ["feed --to=stdout --types=entry", "record.entry"],
    ["feed --to=stdout --types=account --book=main", "with --book, --types takes"],
    ["feed --to=stdout --batch-events=5", "does not apply"],
    [`feed --to=postgres://${local} --types=transfer`, "does not apply"],
    [`feed --to=postgres://${local} --skip=t1-1`, "does not apply"],
    [`feed --to=http://${local} --cursor-file=${notes} --skip=order-1`, "--skip takes"],
    [`feed --to=http://${local} --cursor-file=${notes} --batch-bytes=1MiB`, "--batch-events=N"],
    [`${amqp} --host=${local}`, "needs --publish-exchange"],
    [`${amqp} --host=amqp://u:s3cret@${local} --publish-exchange=e`, "--host takes"],
    [`${amqp} --host=${local} --publish-exchange=${"e".repeat(256)}`, "255 bytes"],
  ] as const) {
    const { status, stderr } = await pacioliHere([...line.split(" "), `--addresses=${local}`]);
    expect([status, stderr]).toEqual([1, expect.stringContaining(words)]);
    expect(stderr).not.toContain("s3cret");
  }
  expect(readFileSync(notes, "utf8")).toBe("s3cret");
});

test("an unknown book, a foreign cursor file and an unusable database URL are explained", async () => {
  const { at } = await freshLedger();
  const args = ["feed", at, "--to=stdout", "--once"];
  await fails(command([...args, "--book=none"]), "the ledger has no book 'none'");
  const [notes, text] = [newPath(), "notes\n".repeat(30)];
  writeFileSync(notes, text);
  await fails(command([...args, `--cursor-file=${notes}`]), "is not a cursor file");
  expect(readFileSync(notes, "utf8")).toBe(text);
  const url = `postgres://me:s3cret@127.0.0.1:${(await freePorts(1))[0]}/db?sslrootcert=${newPath()}`;
  await fails(command(["feed", at, `--to=${url}`]), "cannot be read (ENOENT)");
});

test("a single run that is stopped before the end of the feed fails", async () => {
  const { at } = await freshLedger();
  const receiver = await Receiver.create();
  receiver.faults.set(0, (response) => response.writeHead(429, { "retry-after": "3000" }).end());
  const feed = command([
    "feed",
    at,
    `--to=${receiver.url}`,
    `--cursor-file=${newPath()}`,
    "--once",
  ]);
  await feed.says("status 429");
  expect(await feed.stop()).toBe(1);
  expect(feed.stderr).toContain("stopped before the end of the feed");
});
