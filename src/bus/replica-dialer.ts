/**
 * Dials one replica again and again (dial/dial.ts), for as long as its owner needs a connection. Every dial, including
 * the first, follows a delay of 50 ms + uniform [0, min(950, 50 · 2^n)] ms, where n counts
 * the dials since that replica last answered.
 *
 * A slow attempt is abandoned for a new one. When the network drops packets, the kernel retransmits at growing
 * intervals, so the longer an outage lasts, the later an old attempt would notice its end.
 */
import { tickMs } from "../core/limits.ts";
import type { Prng } from "../core/prng.ts";
import { Dial } from "../dial/dial.ts";
import type { PeerAddress } from "../dial/peer-address.ts";
import { Completion, Errno, type SocketHandle, type SocketIo } from "../io/io.ts";

const delayMsMin = 50;
const delayMsJitterMax = 950;
/** 50 · 2^5 is above the largest jitter already. */
const doublingsMax = 5;
/** Timeout of one attempt. Ticks: 3 s. */
export const connectTicksMax = 300;

/** A negative errno for each address that was tried. Empty if the name has no address. */
export type DialFailures = ReadonlyMap<string, number>;

export class ReplicaDialer {
  private dial: Dial<number> | null = null;
  /** The attempts that are neither over nor cancelled, each with the tick of its timeout. */
  private readonly attempts = new Map<Completion, number>();
  private dials = 0;
  /** Tick of the next dial; −1 while none is planned. */
  private dueTick = -1;
  private ticks = 0;

  constructor(
    private readonly io: SocketIo,
    private readonly random: Prng,
    private readonly address: PeerAddress,
    private readonly onConnected: (socket: SocketHandle, host: string) => void,
    private readonly onFailed: (failures: DialFailures) => void,
  ) {}

  /** In every tick in which a connection is needed. */
  tick(ticks: number): void {
    this.ticks = ticks;
    if (this.dial !== null) {
      for (const [attempt, timeoutTick] of this.attempts) {
        if (ticks >= timeoutTick) this.cancel(attempt);
      }
      this.dial.tick(tickMs);
    } else if (this.dueTick === -1) {
      const jitter = Math.min(
        delayMsJitterMax,
        delayMsMin * 2 ** Math.min(this.dials, doublingsMax),
      );
      // The need arose during the last tick.
      this.dueTick = ticks - 1 + Math.ceil((delayMsMin + this.random.below(jitter + 1)) / tickMs);
    } else if (ticks >= this.dueTick) {
      this.begin();
    }
  }

  /** No connection is needed. A socket that connects all the same is closed. */
  rest(): void {
    this.dial?.cancel();
    this.dial = null;
    this.dueTick = -1;
  }

  /** The replica is alive: resets the backoff, so that the next reconnect is quick. */
  onAnswered(): void {
    this.dials = 0;
  }

  private begin(): void {
    this.dueTick = -1;
    this.dials += 1;
    const dial: Dial<number> = new Dial(this.address, {
      connect: (host) => this.connect(dial, host),
      onFailed: (failures) => {
        this.dial = null;
        // A timeout is pause enough.
        if ([...failures.values()].includes(Errno.timedOut)) this.dials = 0;
        this.onFailed(failures);
      },
    });
    this.dial = dial;
    dial.start();
  }

  private connect(dial: Dial<number>, host: string): () => void {
    const attempt = new Completion(({ result }) => {
      this.attempts.delete(attempt);
      if (result < 0) {
        dial.failed(host, result === Errno.canceled ? Errno.timedOut : result);
      } else if (dial.connected(host)) {
        this.dial = null;
        this.onConnected(result, host);
      } else {
        this.io.closeSocket(new Completion(() => {}), result);
      }
    });
    this.attempts.set(attempt, this.ticks + connectTicksMax);
    this.io.connect(attempt, host, this.address.port);
    return () => this.cancel(attempt);
  }

  private cancel(attempt: Completion): void {
    if (this.attempts.delete(attempt)) this.io.cancelConnect(attempt);
  }
}
