/** Asks a replica's state machine directly, outside of the log: for the last comparison of a seed. */
import { assert } from "../../src/core/assert.ts";
import { messageSizeMax } from "../../src/core/limits.ts";
import { type StateMachine, unanswered } from "../../src/ledger/state-machine.ts";
import { answerAlone } from "../support/answer-alone.ts";
import { applyQueryPatches } from "./canaries/patch.ts";
import { type Place, PlaceState } from "./place.ts";

const reply = new Uint32Array(messageSizeMax / 4);
const replyBytes = new Uint8Array(reply.buffer);

/**
 * From now on the replica executes nothing more. A query may wait for the disk, or for another replica
 * when a block has rotted; meanwhile a pulse or an upgrade would change the state that is compared.
 */
export function holdLog(place: Pick<Place, "parts">): void {
  const { replica, stateMachine } = place.parts!;
  replica.execution["startOp"] = () => false;
  // For the remaining requests of an op that has begun.
  stateMachine.prefetch = () => false;
}

export class StateQuery {
  /** @param advance - Lets simulated time go on: a query may read from disk. */
  constructor(
    private readonly place: Place,
    private readonly advance: () => boolean,
  ) {}

  /** The reply's body, valid until the next query. */
  run(operation: number, body: Uint8Array): Uint8Array {
    assert(this.place.state === PlaceState.up, "a running replica is asked");
    const { stateMachine } = this.place.parts!;
    const bytes = new Uint8Array(Math.ceil(Math.max(16, body.length) / 16) * 16);
    bytes.set(body);
    const words = new Uint32Array(bytes.buffer);
    // `holdLog` hides the method of the replica's own class.
    const { prefetch } = Object.getPrototypeOf(stateMachine) as StateMachine;
    let ready = prefetch.call(
      stateMachine,
      operation,
      0,
      0x7000_0000,
      words,
      bytes,
      0,
      body.length,
      reply,
      replyBytes,
      0,
      () => {
        ready = true;
      },
    );
    const advance = (): void => assert(this.advance(), "a query is waiting for something");
    while (!ready) advance();
    const size = stateMachine.commit();
    if (size !== unanswered) return replyBytes.subarray(0, size);
    return answerAlone(stateMachine, advance, (run) => applyQueryPatches(stateMachine, run));
  }
}
