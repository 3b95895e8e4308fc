/**
 * Clients that send the main simulator's workload: holds that expire, chains, failing transfers and reads. They work in
 * bursts, which overrun a backup, and take long breaks, during which only the primary's claims advance it.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { ownRelease } from "../../../src/protocol/release.ts";
import { ClientSession, Heard } from "../clients/session.ts";
import type { Packet, Receiver } from "../network.ts";
import { exponential } from "../streams.ts";
import { Workload } from "../workload/workload.ts";
import { type Cluster, clientCount } from "./cluster.ts";
import { fail, second } from "./loop.ts";
import type { World } from "./world.ts";

const retryUs = 300_000;

export function startClients(world: World, cluster: Cluster): void {
  const random = world.random("load");
  const workload = new Workload(random, { accounts: 12, eventsMax: 6 }, cluster.history.ledger);
  for (let index = 0; index < clientCount; index += 1) {
    cluster.receivers.push(new Client(world, cluster, cluster.receivers.length, workload, random));
  }
}

class Client implements Receiver {
  private session: ClientSession;
  private burst = 0;

  constructor(
    private readonly world: World,
    private readonly cluster: Cluster,
    private readonly end: number,
    private readonly workload: Workload,
    private readonly random: Prng,
  ) {
    this.session = this.newSession();
    cluster.callbacks.after(random.below(second), () => this.send(this.session.register()));
  }

  private newSession(): ClientSession {
    const id = Uint32Array.of(this.random.u32(), this.random.u32(), this.end, 1);
    return new ClientSession(id, this.world.format.cluster, ownRelease, 0);
  }

  private send(request: Uint8Array, attempt = 0): void {
    const { cluster, session } = this;
    if (cluster.ended || session.inFlight?.bytes !== request) return;
    const replica = (session.view + attempt) % cluster.replicaTotal;
    cluster.network.send(this.end, replica, request, null, request.length);
    cluster.callbacks.after(retryUs, () => this.send(request, attempt + 1));
  }

  receive({ bytes, size }: Packet): number {
    const heard = this.session.hear(bytes.subarray(0, size));
    if (typeof heard === "string") fail(heard);
    if (heard === Heard.evicted) {
      this.session = this.newSession();
      this.send(this.session.register());
    } else if (heard === Heard.answered) {
      this.world.answered += 1;
      this.cluster.callbacks.after(this.pauseUs(), () => this.next());
    }
    return 0;
  }

  private pauseUs(): number {
    const { random } = this;
    this.burst -= 1;
    if (this.burst > 0 || this.cluster.isRushing) return 0;
    if (random.chance(0.015)) this.burst = random.range(5, 50);
    return exponential(random, random.chance(0.05) ? 5 * second : second / 2);
  }

  private next(): void {
    if (this.cluster.ended || this.world.clientsRest) return;
    const { operation, body } = this.workload.next(this.session.bodySizeMax);
    this.send(this.session.begin(operation, body));
  }
}
