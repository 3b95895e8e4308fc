/** The overlapping rounds of reads in a replay: which real question has which of the model's numbers, and who reads. */
import { u128Equal } from "../../src/core/u128.ts";
import { Command } from "../../src/wire/header.ts";
import { readIndexHeader } from "../../src/wire/read-index-message.ts";
import { fromClient, type Node } from "../consensus/cluster.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import type { Reply } from "../replica/harness.ts";
import { TestClient } from "../replica/test-client.ts";
import type { Network, Packet } from "./network.ts";

const { answer, nonce } = readIndexHeader.word;
const command = Command.readIndex;

/** It notes the op after which its last request ran. */
export class WatchedClient extends TestClient {
  op = 0;

  override accept(reply: Reply): void {
    super.accept(reply);
    this.op = reply.op;
  }
}

export class Rounds {
  private readonly questions: (Packet | undefined)[] = [];
  private readonly reads: { readonly client: WatchedClient; readonly neededOp: number }[] = [];

  constructor(private readonly network: Network) {}

  get sawStale(): boolean {
    return this.reads.some(({ client, neededOp }) => !client.inFlight && client.op < neededOp);
  }

  read(node: Node, client: WatchedClient, neededOp: number): void {
    const body = encodeRequest(Operation.lookupAccounts, [new Uint8Array(16)]);
    client.readsHere = true;
    this.reads.push({ client, neededOp });
    node.receive(client.request(Operation.lookupAccounts, body), fromClient);
    this.begin(node);
  }

  /** Lets a replica begin the round that it wants. */
  begin(node: Node): void {
    node.turn();
    const where = ({ words }: Packet) => words[answer] === 0;
    this.questions.push(this.network.all({ command, from: node.index, where }).at(-1));
  }

  deliverQuestion({ index }: Node, round: number): void {
    this.network.deliver(this.questions[round - 1], index);
  }

  deliverAnswer({ index: to }: Node, round: number): void {
    const question = this.questions[round - 1];
    if (question === undefined) return;
    const where = ({ words }: Packet) =>
      words[answer] === 1 && u128Equal(words, nonce, question.words, nonce);
    this.network.deliver(this.network.all({ command, to, where })[0]);
  }
}
