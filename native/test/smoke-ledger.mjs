// The kernels for transfers under the sanitizers: each is called correctly, and then with every argument spoiled in
// turn. A spoiled call may throw or return, but must not touch memory outside its arrays.
import assert from "node:assert/strict";

const count = 40;

function sample() {
  const events = new Uint32Array(count * 32);
  const slabs = [new Uint32Array(64), new Uint32Array(64)];
  for (let row = 0; row < 4; row += 1) {
    slabs[row >> 1][(row & 1) * 32] = row + 1;
    slabs[row >> 1][(row & 1) * 32 + 28] = 1;
  }
  for (let event = 0; event < count; event += 1) {
    events.set([event + 1, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 5], event * 32);
    events.set([1, 1], event * 32 + 28);
  }
  // The last two events post and void the pending transfers in rows 0 and 3.
  const holds = new Uint32Array(64);
  const places = new Int32Array(count).fill(-1);
  const pendingRows = new Float64Array(count).fill(-1);
  for (const index of [0, 1]) {
    const event = count - 2 + index;
    holds.set([100 + index, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 5], index * 32);
    holds.set([1, 1 | (2 << 16)], index * 32 + 28);
    events[event * 32 + 16] = 100 + index;
    events[event * 32 + 29] = (4 << index) << 16;
    places[event] = index * 32;
    pendingRows[event] = index * 3;
  }
  // The last five events are a chain, which a spoiled call may have to undo.
  for (let event = count - 5; event < count - 1; event += 1) events[event * 32 + 29] |= 1 << 16;
  slabs[0][4] = 10;
  slabs[1][32 + 12] = 10;
  const statuses = [Uint8Array.of(1, 0), Uint8Array.of(0, 1)];
  const table = () => [new Int32Array(2 * 256), new Int32Array(0), 25, 0];
  const hashes = Int32Array.from({ length: count }, (_, event) => Math.imul(event, 0x9e37_79b1));
  const rows = Float64Array.from({ length: 2 * count }, (_, index) => (index % 2) * 3);
  const paged = (list) => [list, 1, 0, Uint8Array.of(4, 4), 1, 4];
  const words = (size) => [new Uint32Array(count * size), 0];
  return {
    probeIds: [count, events, 0, 7, ...table(), ...table(), hashes, 0, new Int32Array(count), 0],
    findAccounts: [
      ...[count, slabs, 1, 0, events, 0, holds, places, 0],
      ...[7, ...table(), rows.slice(), 0, ...words(2)],
    ],
    createPlain: [
      ...[count, ...paged(slabs), rows, 0, ...paged(statuses), pendingRows, 0, holds, places, 0],
      ...[events, 0, hashes, 0, new Float64Array(2 * count), 0, ...table(), ...words(4), 1],
      ...[...words(32), ...words(32), ...words(4), 0xffff_fff0, 1],
    ],
  };
}

export function spoilings(value) {
  const any = [undefined, "1", -1, 0.5, Number.NaN];
  if (typeof value === "number") return [...any, 0, value + 1, 31, 257, 2 ** 32, 2 ** 53 - 1];
  if (Array.isArray(value)) return [...any, [], [value[0]], value.map((slab) => slab.slice(1))];
  const Type = value.constructor;
  const filled = [-1, 1, 33, 2 ** 30, 2 ** 60, Number.NaN].map((word) => value.slice().fill(word));
  const shared = new Type(new SharedArrayBuffer(value.byteLength));
  return [...any, ...filled, value.slice(1), new Type(0), new Uint16Array(value.length), shared];
}

export function ledger(addon) {
  const good = sample();
  assert.equal(addon.createPlain(...good.createPlain), count);
  assert.equal(good.createPlain[1][0][8], 5 * (count - 1));
  assert.deepEqual(good.createPlain[9], [Uint8Array.of(2, 0), Uint8Array.of(0, 3)]);
  assert.equal(addon.probeIds(...good.probeIds), 1 | 4 | 8);
  assert.equal(addon.findAccounts(...good.findAccounts), 0);
  assert.deepEqual([...good.findAccounts[14]], Array(2 * count).fill(-1));

  for (const [name, values] of Object.entries(good)) {
    assert.throws(() => addon[name](...values.slice(1)), RangeError);
    for (const [at, value] of values.entries()) {
      // The list of slabs is read only where an account was found.
      if (!Array.isArray(value))
        assert.throws(() => addon[name](...values.with(at, undefined)), RangeError);
      for (const spoiled of spoilings(value)) {
        try {
          addon[name](...sample()[name].with(at, spoiled));
        } catch (error) {
          assert.ok(error instanceof RangeError || error instanceof TypeError, error);
        }
      }
    }
  }

  // A pending transfer that ends one word behind its array.
  for (const [name, at] of [
    ["findAccounts", 7],
    ["createPlain", 18],
  ]) {
    const values = sample()[name];
    values[at][count - 1] = 33;
    assert.throws(() => addon[name](...values), RangeError);
  }

  // Damaged books: a pending balance lacks the pending amount. The kernel leaves the post's chain to the twin.
  for (const [slab, word] of [
    [0, 4],
    [1, 32 + 12],
  ]) {
    const values = sample().createPlain;
    values[1][slab][word] = 4;
    assert.equal(addon.createPlain(...values), count - 5);
  }

  // A chain that stays open is undone: accounts, statuses and slots are as if the run had ended before it.
  const [open, before] = [sample().createPlain, sample().createPlain.with(0, count - 5)];
  open[20][(count - 1) * 32 + 29] |= 1 << 16;
  for (const values of [open, before]) assert.equal(addon.createPlain(...values), count - 5);
  for (const at of [1, 9, 26]) assert.deepEqual(open[at], before[at]);

  // A getter in a list of slabs takes memory away: that of the events, the pending transfers or an account.
  for (const list of [1, 9]) {
    for (const victim of [
      (values) => values[20],
      (values) => values[17],
      (values) => values[1][1],
    ]) {
      const values = sample().createPlain;
      const { buffer } = victim(values);
      const [first] = values[list];
      Object.defineProperty(values[list], 0, {
        get() {
          structuredClone(buffer, { transfer: [buffer] });
          return first;
        },
      });
      assert.throws(() => addon.createPlain(...values), RangeError);
    }
  }
}
