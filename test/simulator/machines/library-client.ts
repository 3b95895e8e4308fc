/** A program with our client's real session and connections, which knows the replicas by name. It calls twice a second. */
import { Connection } from "../../../src/client/connection.ts";
import { allocateMemory } from "../../../src/client/fields.ts";
import { Session } from "../../../src/client/session.ts";
import type { SessionOwner } from "../../../src/client/session-owner.ts";
import { headerSize } from "../../../src/core/limits.ts";
import type { Prng } from "../../../src/core/prng.ts";
import type { Names } from "../../../src/dial/names.ts";
import { fail, second } from "../backup/loop.ts";
import { SimulatedPlatform } from "../clients/client-platform.ts";
import { lastingHost } from "../socket-state.ts";
import type { Workload } from "../workload/workload.ts";
import type { Site } from "./site.ts";

export class LibraryClient implements SessionOwner {
  readonly session: Session;
  readonly names: Names;
  answeredUs = 0;
  private bodySizeMax = 0;

  constructor(
    private readonly site: Site,
    readonly end: number,
    private readonly workload: Workload,
    private readonly random: Prng,
  ) {
    const { world, sockets, nameService, hosts } = site;
    const host = lastingHost(end);
    const names = nameService.namesFor(host);
    this.names = names;
    const platform = new SimulatedPlatform(world.loop, sockets.open(host), random, () => {}, names);
    this.session = new Session(
      (owner, cluster) =>
        hosts.map(
          (name, index) => new Connection(index, name, cluster, owner, undefined, platform),
        ),
      world.format.cluster,
      this,
      platform,
    );
    this.session.hold(true);
  }

  registered(bodySizeMax: number): void {
    this.bodySizeMax = bodySizeMax;
    this.replied();
  }

  replied(): void {
    const { world, callbacks } = this.site;
    world.answered += 1;
    this.answeredUs = world.loop.nowUs;
    callbacks.after(this.random.below(second), () => {
      const { operation, body } = this.workload.next(this.bodySizeMax);
      const memory = allocateMemory(headerSize + 16 * Math.ceil(body.length / 16));
      memory.bytes.set(body, headerSize);
      this.session.send({ memory, operation, bodySize: body.length });
    });
  }

  rejected(): never {
    fail("a request is rejected, although there is no access control");
  }

  refused(code: string): never {
    fail(`a client is refused with ${code}`);
  }

  evicted(code: string): never {
    fail(`a client is evicted with ${code}`);
  }
}
