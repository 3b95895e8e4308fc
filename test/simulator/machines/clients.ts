/** Clients with the usual workload. One has the operator's list, and the others try every machine that runs. */
import type { Prng } from "../../../src/core/prng.ts";
import { ownRelease } from "../../../src/protocol/release.ts";
import { fail, second } from "../backup/loop.ts";
import { ClientStreams } from "../client-stream.ts";
import { ClientSession, Heard } from "../clients/session.ts";
import { exponential } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import { Workload } from "../workload/workload.ts";
import type { Machine } from "./machine.ts";
import { clientCount, machinesMax, type Site } from "./site.ts";

const retryUs = 200_000;

/** Then the program starts again. After a loss its session is too far ahead, and only a new op shows the loss. */
const attemptsMax = 20;

export function startClients(site: Site): void {
  const random = site.world.random("load");
  const workload = new Workload(random, { accounts: 12, eventsMax: 3 }, site.judge.history.ledger);
  for (let index = 0; index < clientCount; index += 1) {
    const known = (): Machine[] =>
      index === 0 ? site.members : site.running.filter(({ file }) => !file.isStray);
    new Client(site, index, workload, random, known).register();
  }
}

/** It only begins sessions, which takes an op each and needs no model of that ledger. */
export function startStrayClient(site: Site, known: () => Machine[]): void {
  new Client(site, clientCount, null, site.world.random("stray load"), known).register();
}

class Client {
  private session!: ClientSession;
  private readonly streams: ClientStreams;

  constructor(
    private readonly site: Site,
    private readonly index: number,
    private readonly workload: Workload | null,
    private readonly random: Prng,
    private readonly known: () => Machine[],
  ) {
    const { sockets, world } = site;
    this.streams = new ClientStreams(
      machinesMax + index,
      sockets,
      machinesMax,
      world.format.cluster,
      {
        onFrame: (_address, bytes, _words, size) => this.hear(bytes.subarray(0, size)),
        onBroken() {},
      },
    );
  }

  register(): void {
    const id = Uint32Array.of(this.random.u32(), this.random.u32(), this.index, 1);
    this.session = new ClientSession(id, this.site.world.format.cluster, ownRelease, 0);
    this.send(this.session.register());
  }

  private send(request: Uint8Array, attempt = 0): void {
    const { site, session } = this;
    if (site.world.clientsRest || session.inFlight?.bytes !== request) return;
    if (attempt === attemptsMax) {
      this.register();
      return;
    }
    const replica = (session.view + attempt) % site.replicaTotal;
    const machines = this.known().filter(({ index }) => index === replica);
    if (machines.length > 0) this.streams.send(anyOf(this.random, machines).end, request);
    site.callbacks.after(retryUs, () => this.send(request, attempt + 1));
  }

  private hear(message: Uint8Array): boolean {
    const { site } = this;
    const heard = this.session.hear(message);
    // A session cannot follow two histories.
    if (typeof heard === "string" && !site.judge.hasLoss && this.workload !== null) fail(heard);
    if (heard === Heard.answered) {
      site.world.answered += 1;
      site.callbacks.after(exponential(this.random, 1.5 * second), () => this.next());
    } else if (heard !== Heard.nothing && this.session.inFlight !== null) {
      this.register();
    }
    return true;
  }

  private next(): void {
    if (this.workload === null) {
      this.register();
      return;
    }
    const { operation, body } = this.workload.next(this.session.bodySizeMax);
    this.send(this.session.begin(operation, body));
  }
}
