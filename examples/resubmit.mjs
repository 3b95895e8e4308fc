// Submits the transfers of a CSV export again, such as those that a restore has left out. They keep their ids, so it
// is safe to run this twice. See docs/operating/backup.md.
// Usage: node examples/resubmit.mjs --cluster=N --addresses=ADDRESSES [--tls-ca=F --tls-cert=F --tls-key=F] FILE
import { createReadStream, readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { CreateTransferStatus, createClient, TransferFlags } from "pacioli/client";

const names = ["cluster", "addresses", "tls-ca", "tls-cert", "tls-key"];
const options = Object.fromEntries(names.map((name) => [name, { type: "string" }]));
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const pem = (name) => (values[name] === undefined ? undefined : readFileSync(values[name], "utf8"));
const client = createClient({
  cluster_id: BigInt(values.cluster ?? 0),
  replica_addresses: (values.addresses ?? "3001").split(","),
  tls: values["tls-ca"] && { ca: pem("tls-ca"), cert: pem("tls-cert"), key: pem("tls-key") },
});

const wide = "id debit_account_id credit_account_id amount pending_id user_data_128 user_data_64";
const narrow = "ledger code timeout user_data_32";

function transferOf(row) {
  const transfer = { flags: 0 };
  for (const name of wide.split(" ")) transfer[name] = BigInt(row[name]);
  for (const name of narrow.split(" ")) transfer[name] = Number(row[name]);
  for (const name of row.flags.split("|")) {
    if (!(name in TransferFlags))
      throw new Error(`transfer ${row.id} has an unknown flag '${name}'`);
    // Every transfer gets a new timestamp.
    if (name !== "imported") transfer.flags |= TransferFlags[name];
  }
  return transfer;
}

let applied = 0;
async function submit(batch) {
  for (const [index, { status }] of (await client.createTransfers(batch)).entries()) {
    if (status === CreateTransferStatus.created || status === CreateTransferStatus.exists) {
      applied += 1;
    } else {
      console.error(`transfer ${batch[index].id}: ${CreateTransferStatus[status]}`);
      process.exitCode = 1;
    }
  }
}

async function* transfers() {
  let columns = null;
  const input = createReadStream(positionals[0]);
  for await (const line of createInterface({ input, crlfDelay: Infinity })) {
    const cells = line.split(",");
    const row = Object.fromEntries((columns ?? []).map((name, index) => [name, cells[index]]));
    columns ??= cells;
    // Skips the header, the summary, and expiries: holds expire by themselves.
    if (row.id && row.type !== "two_phase_expired") yield transferOf(row);
  }
}

// A transfer that is rejected for a missing account would use up its id.
const missing = new Set();
for await (const { debit_account_id, credit_account_id } of transfers())
  missing.add(debit_account_id).add(credit_account_id);
const accounts = [...missing];
for (let at = 0; at < accounts.length; at += 8189) {
  for (const { id } of await client.lookupAccounts(accounts.slice(at, at + 8189)))
    missing.delete(id);
}
if (missing.size > 0) {
  console.error(`Nothing was submitted; first create these accounts: ${[...missing].join(", ")}.`);
  process.exit(1);
}

let batch = [];
/** The linked transfers since the last one that was not. A chain must stay in one batch. */
let chain = [];
for await (const transfer of transfers()) {
  chain.push(transfer);
  if (chain.at(-1).flags & TransferFlags.linked) continue;
  if (batch.length + chain.length > 8189) {
    await submit(batch);
    batch = [];
  }
  batch.push(...chain);
  chain = [];
}
if (batch.length > 0) await submit(batch);
if (chain.length > 0) await submit(chain);
client.destroy();
console.log(`${applied} transfers are in the ledger`);
