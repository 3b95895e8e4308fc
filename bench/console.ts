/**
 * Measures the console's pages in Chromium, over the load of books/orders.ts.
 * Each page is loaded several times with the whole console, and then reached once from another page.
 * "First content" is the time from the navigation to the frame after the first data from the API.
 *
 * Usage: node scripts/bench.mjs console [OPTIONS]
 *   --accounts=N   default 1000000
 *   --rounds=N     loads of each page; default 3
 *   --serve        only loads the books, and prints a URL
 *   --url=URL      only measures, at such a URL
 */
import { strictEqual } from "node:assert";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { projectRoot } from "../src/service/project-root.ts";
import { launchChromium, settled } from "../test/console/chromium.ts";
import { BooksServer } from "./books/books-server.ts";
import { Orders, repeat } from "./books/orders.ts";
import { Program } from "./peers/processes.ts";

const { values } = parseArgs({
  options: {
    accounts: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "3" },
    serve: { type: "boolean" },
    url: { type: "string" },
  },
});

const places = [
  "entries",
  "entry?key=order-7",
  "holds",
  "account?name=wallets:7",
  "account?name=bank",
  "names?under=wallets",
  "postings?account=wallets&types=liability",
  "search?q=777",
  "plain-accounts",
  "transfers",
  "cluster",
  "api",
  "overview",
  "accounts",
  "balance-sheet",
  "income",
  "trial-balance",
  "account?name=wallets",
];

/** Rows with links, so that the overview's replicas do not count as its content. */
const watch = `window.firstContent = new Promise((resolve) => {
  const content = location.hash === "#/cluster" ? "main td" : "main tbody a, main summary";
  new MutationObserver((_, observer) => {
    if (!document.querySelector(content + ", .failure")) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
  }).observe(document, { childList: true, subtree: true });
})`;

async function serve(): Promise<string> {
  const count = Number(values.accounts) / 20;
  const orders = new Orders(Number(values.accounts), count);
  const server = await BooksServer.create(orders);
  await repeat(
    BooksServer.callers,
    () => orders.count < count,
    () => server.order(),
  );
  for (let hold = 0; hold < 100; hold += 1)
    await server.books.post(`hold-${hold}`, { ...orders.next().entry, hold: {} });
  const main = join(projectRoot, "dist", "command", "main.js");
  const gateway = new Program([
    process.execPath,
    main,
    "gateway",
    `--addresses=${server.port}`,
    "--listen=0",
  ]);
  await gateway.printed("listening on");
  return /http:\S+/.exec(gateway.text)![0];
}

async function measure(url: string): Promise<void> {
  const browser = await launchChromium();
  const page = await browser.newPage();
  await page.addInitScript(watch);
  let visits = 0;
  for (const place of places) {
    const times: number[] = [];
    for (let round = 0; round < Number(values.rounds); round += 1) {
      visits += 1;
      await page.goto(`${url}/?${visits}#/${place}`);
      times.push(Math.round(await page.evaluate<number>("firstContent")));
    }
    await page.evaluate(`location.hash = "#/none"`);
    await settled(page);
    const startMs = await page.evaluate<number>(
      `location.hash = "#/${place}"; ${watch}; performance.now()`,
    );
    const linkMs = Math.round((await page.evaluate<number>("firstContent")) - startMs);
    await settled(page);
    const [completeMs, elements, failure] = await page.evaluate<[number, number, string?]>(
      `[performance.now(), document.all.length, document.querySelector(".failure")?.innerText]`,
    );
    strictEqual(failure, undefined);
    times.sort((a, b) => a - b);
    const first = `first content ${times[times.length >> 1]} ms (slowest ${times.at(-1)}), by link ${linkMs} ms`;
    console.log(
      `${place}: ${first}, complete ${Math.round(completeMs - startMs)} ms, ${elements} elements`,
    );
  }
  await browser.close();
}

const url = values.url ?? (await serve());
if (values.serve) console.log(url);
else {
  await measure(url);
  // This also ends the servers.
  process.exit(0);
}
