// Prints every event of a book, also across restarts of the gateway. Needs `npm install eventsource`.
//
//   PACIOLI_TOKEN=... node follow.mjs http://127.0.0.1:3080/v1/books/shop [CURSOR]
import { EventSource } from "eventsource";

const [bookUrl, after = "now"] = process.argv.slice(2);
const token = process.env.PACIOLI_TOKEN;
const { protocol, hostname } = new URL(bookUrl);
if (token && protocol !== "https:" && !["localhost", "127.0.0.1", "[::1]"].includes(hostname))
  throw new Error("a token needs https:// beyond this machine");

const source = new EventSource(`${bookUrl}/events?after=${encodeURIComponent(after)}`, {
  async fetch(url, init) {
    const headers = { ...init.headers, ...(token && { authorization: `Bearer ${token}` }) };
    const answer = await fetch(url, { ...init, headers });
    if (answer.status < 500 && answer.status !== 429) return answer;
    // An EventSource gives up for good at a status such as a proxy's 502, but tries again after an error.
    await answer.body?.cancel();
    throw new Error(`status ${answer.status}`);
  },
});

// Both kinds have a `cursor`. Save it with what you make of the event, and pass it at the next start.
source.addEventListener("position", ({ data }) => console.log(data));
source.addEventListener("message", ({ data }) => console.log(data));
source.addEventListener("problem", ({ data }) => console.error(data));
source.addEventListener("error", ({ message }) => {
  console.error(message ?? "the stream has ended");
  if (source.readyState === source.CLOSED) process.exit(1);
});
// The package's timer for the next attempt need not keep Node.js running.
setInterval(() => {}, 60_000);
