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
  const table = () => [new Int32Array(2 * 256), new Int32Array(0), 25, 0];
  const hashes = Int32Array.from({ length: count }, (_, event) => Math.imul(event, 0x9e37_79b1));
  const rows = (row) => [new Float64Array(count).fill(row), 0];
  const words = (size) => [new Uint32Array(count * size), 0];
  return {
    probeIds: [count, events, 0, 7, ...table(), ...table(), hashes, 0, new Uint8Array(count), 0],
    findAccounts: [slabs, 1, 0, count, events, 4, 7, ...table(), ...rows(9), ...words(1)],
    createPlain: [
      ...[slabs, 1, 0, count, Uint8Array.of(4, 4), 1, 4, ...rows(0), ...rows(3), events, 0],
      ...[hashes, 0, new Float64Array(2 * count), 0, ...table(), ...words(4), 1],
      ...[...words(32), ...words(32), ...words(4), 0xffff_fff0, 1],
    ],
  };
}

function spoilings(value) {
  const any = [undefined, "1", -1, 0.5, Number.NaN];
  if (typeof value === "number") return [...any, 0, value + 1, 31, 257, 2 ** 32, 2 ** 53 - 1];
  if (Array.isArray(value)) return [...any, [], [value[0]], value.map((slab) => slab.slice(1))];
  const Type = value.constructor;
  const filled = [-1, 1, 2 ** 30, 2 ** 60, Number.NaN].map((word) => value.slice().fill(word));
  const shared = new Type(new SharedArrayBuffer(value.byteLength));
  return [...any, ...filled, value.slice(1), new Type(0), new Uint16Array(value.length), shared];
}

export function ledger(addon) {
  const good = sample();
  assert.equal(addon.createPlain(...good.createPlain), count);
  assert.equal(good.createPlain[0][0][8], 5 * count);
  assert.equal(addon.probeIds(...good.probeIds), 0);
  assert.equal(addon.findAccounts(...good.findAccounts), 0);
  assert.deepEqual([...good.findAccounts[11]], Array(count).fill(-1));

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

  // A getter in the list of slabs takes the events' memory away.
  const values = sample().createPlain;
  const [first] = values[0];
  Object.defineProperty(values[0], 0, {
    get() {
      structuredClone(values[11].buffer, { transfer: [values[11].buffer] });
      return first;
    },
  });
  assert.throws(() => addon.createPlain(...values), RangeError);
}
