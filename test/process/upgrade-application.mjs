// An application on a test host, which takes its calls over Node's channel between processes. It repeats no call, so
// that the test sees every failure. Its arguments are the command of a package, the replicas' addresses, and
// `tls` or `plain`.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import process from "node:process";

const [main, addresses, transport] = process.argv.slice(2);
const hasTls = transport === "tls";
const require = createRequire(main);
const pem = (name) => readFileSync(`tls/${name}`);
const client = require("pacioli/client").createClient({
  cluster_id: 0n,
  replica_addresses: addresses.split(","),
  ...(hasTls && { tls: { ca: pem("ca.pem"), cert: pem("app.pem"), key: pem("app.key") } }),
});
const books = await require("pacioli/books").openBooks(client);

const methods = {
  define: (chart) => books.define(chart),
  post: (key, entry, options) => books.post(key, entry, options),
  async put(gateway, key, entry) {
    const response = await fetch(`http://${gateway}/v1/books/main/entries/${key}`, {
      method: "PUT",
      headers: {
        ...(hasTls && { authorization: `Bearer ${readFileSync("web.token", "utf8").trim()}` }),
        "content-type": "application/json",
      },
      body: JSON.stringify(entry),
    });
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    return response.json();
  },
  async entries() {
    const entries = [];
    for await (const record of books.records()) if (record.type === "entry") entries.push(record);
    return entries;
  },
};

process.on("message", ({ id, method, args }) => {
  methods[method](...args).then(
    (result) => process.send({ id, result }),
    (error) => process.send({ id, error: `${method}: ${error.code ?? ""} ${error.message}` }),
  );
});
