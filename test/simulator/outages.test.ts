/**
 * All replicas lose their power at once, again and again, under load: the cluster always serves again, and nothing
 * that was acknowledged is lost. A few times here, and more in `npm run test:release`; PACIOLI_OUTAGES=2000 runs so
 * many, from the seed PACIOLI_OUTAGE_SEED on, and says how far it is.
 */
import { expect, test } from "vitest";
import { sized, sweep } from "../support/sweeps.ts";
import { createLoad } from "./clients/load.ts";
import { Simulation } from "./simulation.ts";

const wanted = Number(process.env["PACIOLI_OUTAGES"] ?? sized(6, 18));
const firstSeed = Number(process.env["PACIOLI_OUTAGE_SEED"] ?? 1);

/** By seed. */
const replicaCounts = [3, 5, 2, 3, 4, 3, 6, 3] as const;
/** Of one seed. */
const outagesMax = wanted > 100 ? 25 : 6;

test("the cluster serves after every power failure of all replicas", {
  ...sweep,
  timeout: 1e8,
}, () => {
  const seeds = Math.ceil(wanted / outagesMax);
  let count = 0;
  for (let index = 0; index < seeds; index += 1) {
    const seed = firstSeed + index;
    const replicas = replicaCounts[index % replicaCounts.length]!;
    const outages = Math.min(outagesMax, wanted - count);
    const simulation = new Simulation({
      seed: BigInt(seed),
      overrides: { replicas, outages },
      createLoad,
      canary: null,
      onLog: null,
    });
    let result: ReturnType<Simulation["run"]>;
    try {
      result = simulation.run();
    } catch (error) {
      throw new Error(`seed ${seed} with ${replicas} replicas, ${outages} outages`, {
        cause: error,
      });
    }
    expect(result.faults).toEqual({ outages });
    expect(result.answered).toBeGreaterThan(outages);
    count += outages;
    if (wanted > 100) console.log(`${count} power failures up to seed ${seed}`);
  }
  expect(count).toBe(wanted);
});
