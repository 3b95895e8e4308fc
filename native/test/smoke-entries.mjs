// The kernel for entries under the sanitizers: each call with every argument spoiled in turn, and with every field of
// its shared memory spoiled. A spoiled call may throw or return, but must not touch memory outside its arrays.
import assert from "node:assert/strict";
import { spoilings } from "./smoke-ledger.mjs";

const items = 3;

function fieldOf(addon, work, name, Type = Uint32Array) {
  const { atBytes, sizeBytes } = addon.entryWorkFields[name];
  return new Type(work.buffer, atBytes, sizeBytes / Type.BYTES_PER_ELEMENT);
}

/**
 * A list of two entries that move 5 from "a" to "b:c", and the capture of a hold that does the same. The first entry
 * opens its "b:c", and its "a" has a sum. Returns the arguments of each call as they are after the calls before it.
 */
function sample(addon, work) {
  const entry = (key) => [1, 0, 0, 1, key, 0, 0, 0, 1, 1, 0x74, 2, 0, 1, 0x61, 0, 3, 0x63_3a62];
  const item = (key) => [1, 25, ...entry(key), 1, 1 << 16, 5, 0, 0, 0, 0];
  const capture = [1, 13, 4, 0, 0, 1, 0x63, 0, 1, 0x68, 0, 0, 0, 0, 0];
  const listed = (key, position) => item(key).with(2, (2 << 24) | (position << 16) | 1);
  const words = Uint32Array.of(0, ...listed(0x61, 0), ...listed(0x62, 1), ...capture);
  const hold = Uint32Array.of(1, 42, ...Array(13).fill(0), 25, 3, ...item(0x68).slice(3));
  const field = (name, Type) => fieldOf(addon, work, name, Type);
  for (const [name, value] of Object.entries({
    items,
    currencies: 1,
    today: 9,
    room: 99,
    marks: 1,
    shares: 1,
  }))
    field(name).fill(value);
  field("key_rows", Float64Array).fill(-1, 0, items);
  field("hold_items")[0] = 2;
  const plan = [work, words, words.length, 0, 1, 0, 0];
  assert.equal(addon.planEntries(...plan), items);
  const settle = [work, words, words.length, hold, hold.length, 1, 4];
  assert.equal(addon.planSettlements(...settle), 6);

  const slabs = () => [new Uint32Array(32), new Uint32Array(32)];
  const [book, plain] = [slabs(), slabs()];
  for (const row of [0, 1]) {
    book[row].set([...field("account_keys").subarray(4 * row, 4 * row + 4), row]);
    book[row].set([0, 0, 0, 2 ** 31, 0, 0, 0, 2 ** 30], 12);
    plain[row][29] = 32 << 16; // Closed.
  }
  plain[0][4] = 5;
  plain[1][12] = 5;
  for (const name of ["account_rows", "plain_rows"])
    field(name, Float64Array).set([0, -1, 0, 1, 0, 1]);
  field("forms").set(book[1]);
  book.push(new Uint32Array(32));
  book[2].set(book[1].subarray(12, 20), 21);
  field("sum_rows", Float64Array).fill(-1, 0, 24)[0] = 2;
  const pages = () => [Uint8Array.of(4), 2, 4, 0];
  return {
    planEntries: plan,
    planSettlements: settle,
    findBookAccounts: [work, 0, 6, book, 0, 0, new Int32Array(64), new Int32Array(0), 28, 0],
    bookEntries: [
      ...[work, 0, items, 0, book, 0, 0, plain, 0, 0, ...pages(), ...pages()],
      ...[words, words.length, 106, new Uint32Array(106), 0],
    ],
  };
}

export function entryKernel(addon) {
  const work = new Float64Array(addon.entryWorkBytes / 8);
  const fresh = () => sample(addon, work.fill(0));
  const good = fresh();
  assert.equal(addon.bookEntries(...good.bookEntries), items);
  assert.equal(good.bookEntries[7][0][8], 5 * items);
  assert.equal(good.bookEntries[4][2][6], 5);
  assert.equal(fieldOf(addon, work, "new_plain")[16], 5);
  assert.equal(addon.findBookAccounts(...good.findBookAccounts), 6);

  const attempt = (name, values) => {
    try {
      addon[name](...values);
    } catch (error) {
      assert.ok(error instanceof RangeError || error instanceof TypeError, error);
    }
  };
  for (const [name, values] of Object.entries(good)) {
    assert.throws(() => addon[name](...values.slice(1)), RangeError);
    assert.throws(() => addon[name](...values.with(0, work.subarray(1))), RangeError);
    for (const [at, value] of values.entries()) {
      if (at === 0) continue;
      for (const spoiled of spoilings(value)) attempt(name, fresh()[name].with(at, spoiled));
    }
    for (const field of Object.keys(addon.entryWorkFields)) {
      for (const word of [1, 255, 8189, 32_767, 0x41f0_0000, 2 ** 32 - 1]) {
        const spoiled = fresh()[name];
        fieldOf(addon, work, field).fill(word, 0, 64);
        attempt(name, spoiled);
      }
    }
  }

  // A getter in a list of slabs takes memory away: the shared one, the request, the reply or an account.
  for (const victim of [(all) => all[0], (all) => all[18], (all) => all[21], (all) => all[4][1]]) {
    const values = sample(addon, new Float64Array(work.length)).bookEntries;
    const { buffer } = victim(values);
    const [first] = values[7];
    Object.defineProperty(values[7], 0, {
      get() {
        if (buffer.byteLength > 0) structuredClone(buffer, { transfer: [buffer] });
        return first;
      },
    });
    assert.throws(() => addon.bookEntries(...values), RangeError);
  }
}
