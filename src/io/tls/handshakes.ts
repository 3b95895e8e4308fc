/**
 * All handshakes under way: how many there may be, and when each gets the processor.
 *
 * Accepted connections have two limits, before and after their ClientHello is answered. At either, the oldest gives
 * way. So silent connections never displace a started handshake, and stalled handshakes never keep a new client out.
 * Dialled ones are limited by the owner and never give way.
 *
 * A loop turn starts one accepted and one dialled handshake, and continues a few others. A handshake costs
 * milliseconds, and the same thread runs consensus.
 */
import type { Shared } from "./cipher-stream.ts";
import { NextTurn } from "./completions.ts";
import type { Contexts, Handshake, HandshakeQueue } from "./handshake.ts";
import { Reason } from "./reasons.ts";

/** Started handshakes are continued until one of these limits is reached in a turn. */
const continuedMax = 8;
const continuedMsMax = 1;

/** With fewer handshakes than this, a lack of descriptors is not their fault. */
const sheddableMin = 16;

export class Handshakes implements HandshakeQueue {
  /** Every handshake is in one of these three. Sets keep their order of insertion. */
  private readonly waiting = new Set<Handshake>();
  private readonly started = new Set<Handshake>();
  private readonly dialled = new Set<Handshake>();
  /** Those that want a step. */
  private readonly toAnswer = new Set<Handshake>();
  private readonly toDial = new Set<Handshake>();
  private readonly toContinue = new Set<Handshake>();
  private readonly nextTurn: NextTurn;

  constructor(
    private readonly shared: Shared,
    public contexts: Contexts,
  ) {
    this.nextTurn = new NextTurn(shared.timers, () => this.run());
  }

  add(handshake: Handshake): void {
    const { dialled } = handshake.stream;
    if (!dialled) makeRoom(this.waiting, this.shared.limits.waitingMax);
    (dialled ? this.dialled : this.waiting).add(handshake);
    handshake.begin();
  }

  onReady(handshake: Handshake): void {
    const { session, dialled } = handshake.stream;
    (session !== null ? this.toContinue : dialled ? this.toDial : this.toAnswer).add(handshake);
    this.nextTurn.request();
  }

  onStart(handshake: Handshake): void {
    if (handshake.stream.dialled) return;
    makeRoom(this.started, this.shared.limits.startedMax);
    if (this.waiting.delete(handshake)) this.started.add(handshake);
  }

  onGone(handshake: Handshake): void {
    const { waiting, started, dialled, toAnswer, toDial, toContinue } = this;
    for (const set of [waiting, started, dialled, toAnswer, toDial, toContinue]) {
      set.delete(handshake);
    }
  }

  sweep(): void {
    for (const handshake of [...this.waiting, ...this.started, ...this.dialled]) handshake.sweep();
  }

  /** Ends those that have seen the current credentials. */
  abandonStarted(errno: number): void {
    for (const handshake of [...this.started, ...this.dialled]) {
      if (handshake.stream.session !== null) handshake.abandon(errno);
    }
  }

  /** Frees a descriptor, if handshakes hold many. */
  shed(): boolean {
    const larger = this.waiting.size >= this.started.size ? this.waiting : this.started;
    if (larger.size < sheddableMin) return false;
    makeRoom(larger, larger.size);
    return true;
  }

  private run(): void {
    const untilMs = performance.now() + continuedMsMax;
    let count = 0;
    while (count < continuedMax && stepFirst(this.toContinue) && performance.now() < untilMs) {
      count += 1;
    }
    stepFirst(this.toDial);
    stepFirst(this.toAnswer);
    if (this.toContinue.size + this.toDial.size + this.toAnswer.size > 0) this.nextTurn.request();
  }
}

function makeRoom(handshakes: Set<Handshake>, sizeMax: number): void {
  if (handshakes.size < sizeMax) return;
  const [oldest] = handshakes;
  oldest!.fail(Reason.crowded);
}

/** Returns false if none wants a step. */
function stepFirst(handshakes: Set<Handshake>): boolean {
  const [first] = handshakes;
  if (first === undefined) return false;
  handshakes.delete(first);
  first.step();
  return true;
}
