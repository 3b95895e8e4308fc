/** The name servers of a site. Each process looks names up through the real `Names`. */
import type { Prng } from "../../../src/core/prng.ts";
import { Names } from "../../../src/dial/names.ts";
import { Completion } from "../../../src/io/io.ts";
import { second } from "../backup/loop.ts";
import type { Callbacks } from "../event-queue.ts";
import type { SocketHost } from "../socket-state.ts";
import { logarithmicRange } from "../streams.ts";

/** `slow`: the first of two servers is down. `forgetful`: the servers deny every name. */
const delaysUs = { slow: 5 * second, down: 10 * second, forgetful: 0 };

type Sickness = keyof typeof delaysUs;

export class NameService {
  readonly records = new Map<string, readonly string[]>();
  private sickness: Sickness | null = null;
  private readonly waiting = new Set<() => void>();

  constructor(
    private readonly callbacks: Callbacks,
    private readonly random: Prng,
  ) {}

  sicken(sickness: Sickness): void {
    this.sickness = sickness;
  }

  /** Lookups that are under way end too: a real resolver's own retries are no part of our promise. */
  cure(): void {
    this.sickness = null;
    for (const answer of this.waiting) this.callbacks.after(0, answer);
  }

  /** @param earlier - Of the process that this one continues, as after a state sync. */
  namesFor(host: SocketHost, earlier?: Names): Names {
    const { generation } = host;
    const names = new Names((name, onDone) => {
      const answer = (): void => {
        if (!this.waiting.delete(answer)) return;
        const { sickness } = this;
        const hosts = sickness === null || sickness === "slow" ? this.records.get(name) : [];
        const code = sickness === "down" ? "EAI_AGAIN" : "ENOTFOUND";
        if (host.generation === generation)
          host.complete(new Completion(() => onDone(hosts ?? [], code)));
      };
      this.waiting.add(answer);
      const lateUs = this.sickness === null ? 0 : delaysUs[this.sickness];
      this.callbacks.after(lateUs + logarithmicRange(this.random, 100, 20_000), answer);
    });
    for (const name of this.records.keys()) names.of(name).hosts = earlier?.of(name).hosts ?? [];
    return names;
  }
}
