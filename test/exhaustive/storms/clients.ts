/**
 * The clients of a storm. They create accounts, and repeat a request to every replica that believes it leads.
 *
 * Invariant: a read finds every account that was acknowledged before the read began.
 */
import { Operation as Logged } from "../../../src/protocol/operations.ts";
import { type Cluster, fromClient, type Node } from "../../consensus/cluster.ts";
import { encodeRequest, Operation, splitReply } from "../../reference/operations.ts";
import type { Reply } from "../../replica/harness.ts";
import { TestClient } from "../../replica/test-client.ts";
import { fail } from "../judge.ts";

const retryTicks = 50;
const accountSize = 128;

class Client extends TestClient {
  /** Its replies get lost, and it does not ask again. */
  isAway = false;
  /** Where it sends the next copy of its request, instead of to the primaries. */
  target: Node | null = null;
  onReply = (_reply: Reply): void => {};

  override accept(reply: Reply): void {
    if (this.isAway) return;
    super.accept(reply);
    if (reply.operation !== Logged.register) this.onReply(reply);
  }
}

export class Clients {
  private readonly writers = [1, 2, 3].map((id) => new Client(100 + id));
  private readonly readers = [0, 1, 2].map((id) => new Client(200 + id));
  private readonly absent = new Client(300);
  private readonly all = [...this.writers, ...this.readers, this.absent];
  private accounts = 0;
  private readonly acknowledged: number[] = [];
  private ticks = 0;

  constructor(private readonly cluster: Cluster) {
    cluster.others.push(...this.all);
  }

  get areAnswered(): boolean {
    return this.all.every(({ inFlight }) => inFlight === null);
  }

  get areWriting(): boolean {
    return this.writers.some(({ inFlight }) => inFlight !== null);
  }

  /** Sends up to so many requests. Returns how many writers were free. */
  write(count: number): number {
    const free = this.writers.filter(({ inFlight }) => inFlight === null).slice(0, count);
    for (const client of free) this.create(client);
    return free.length;
  }

  /** The first calls only register the readers. */
  readAt(node: Node): void {
    const free = this.readers.filter(({ inFlight }) => inFlight === null);
    const reader = free.find(({ session }) => session === 0) ?? free[0];
    if (reader === undefined) return;
    reader.readsHere = reader.session !== 0;
    reader.target = node;
    this.read(reader);
  }

  /** Returns false if the reader had to register first. */
  read(reader = this.readers[0]!): boolean {
    const ids = [...this.acknowledged];
    const hasSession = reader.session !== 0;
    if (reader.inFlight !== null) return true;
    reader.onReply = ({ body }) => {
      const found = splitReply(Operation.lookupAccounts, body)![0]!.length / accountSize;
      if (found < ids.length)
        fail(`a read misses ${ids.length - found} of the accounts acknowledged before it`);
    };
    this.send(
      reader,
      Operation.lookupAccounts,
      Uint32Array.from(ids.flatMap((id) => [id, 0, 0, 0])),
    );
    return hasSession;
  }

  /** A client asks, and retries only at the end of the storm. Returns false if it had to register first. */
  loseReply(): boolean {
    const { absent } = this;
    if (absent.inFlight !== null) return true;
    absent.isAway = absent.session !== 0;
    this.create(absent);
    return absent.isAway;
  }

  comeBack(): void {
    this.absent.isAway = false;
  }

  private create(client: Client): void {
    this.accounts += 1;
    const id = this.accounts;
    const account = new Uint32Array(accountSize / 4);
    // Id, ledger and code.
    [account[0], account[28], account[29]] = [id, 1, 1];
    client.onReply = () => {
      this.acknowledged.push(id);
    };
    this.send(client, Operation.createAccounts, account);
  }

  private send(client: Client, operation: number, event: Uint32Array): void {
    if (client.session === 0) client.register();
    else client.request(operation, encodeRequest(operation, [new Uint8Array(event.buffer)]));
    this.deliver(client);
  }

  /** A deposed primary comes first, so that it has the chance to answer wrongly. */
  private deliver(client: Client): void {
    const { inFlight, target } = client;
    client.target = null;
    const primaries = this.cluster.nodes.filter(
      (node) => node.up && node.opened && node.replica.isNormalPrimary,
    );
    primaries.sort((a, b) => a.replica.view - b.replica.view);
    for (const node of target === null ? primaries : [target]) {
      node.receive(inFlight!, fromClient);
    }
  }

  tick(): void {
    this.ticks += 1;
    if (this.ticks % retryTicks !== 0) return;
    for (const client of this.all) {
      if (client.inFlight !== null && !client.isAway) this.deliver(client);
    }
  }
}
