/** The faults that go on while the operator works. Each ends by itself, and none damages a disk. */
import type { Prng } from "../../../src/core/prng.ts";
import { second } from "../backup/loop.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

const kinds = ["crash", "pause", "partition", "clock-jump", "reset"] as const;

const lastsUsMax = 6 * second;

export class Weather {
  /** No further fault strikes meanwhile. */
  isCalm = false;
  private readonly random: Prng;

  constructor(private readonly site: Site) {
    this.random = site.world.random("weather");
    for (const kind of kinds) {
      const meanUs = logarithmicRange(this.random, 4 * second, 40 * second);
      if (this.random.chance(0.7) && !site.world.overrides.without?.includes(kind))
        this.repeat(kind, meanUs);
    }
  }

  private repeat(kind: (typeof kinds)[number], meanUs: number): void {
    const { site, random } = this;
    site.callbacks.after(exponential(random, meanUs), () => {
      const awake = site.running.filter(({ paused }) => !paused);
      if (!this.isCalm && awake.length > 0) this.strike(kind, anyOf(random, awake));
      this.repeat(kind, meanUs);
    });
  }

  private strike(kind: (typeof kinds)[number], machine: Machine): void {
    const { site, random } = this;
    const lastsUs = logarithmicRange(random, second / 20, lastsUsMax);
    site.world.countFault(kind, `${machine.name} for ${lastsUs} us`);
    if (kind === "crash") {
      site.crash(machine, random.chance(0.5), lastsUs);
    } else if (kind === "pause") {
      machine.pause(lastsUs);
    } else if (kind === "partition") {
      const side = site.machines.filter((other) => other === machine || random.chance(0.25));
      site.callbacks.after(lastsUs, site.cutOff(side));
    } else if (kind === "reset") {
      site.linksChangedUs = site.queue.nowUs;
      site.sockets.resetSome();
    } else {
      const jumpUs = anyOf(random, [-1, 1]) * logarithmicRange(random, second, 3600 * second);
      machine.clock.skewUs += jumpUs;
      site.callbacks.after(lastsUs, () => {
        machine.clock.skewUs -= jumpUs;
      });
    }
  }
}
