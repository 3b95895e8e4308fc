/**
 * Simulated time: a binary heap of events ordered by (time, sequence), so that events of the same instant run in the
 * order in which they were scheduled. Time jumps from event to event.
 *
 * Owners reuse their events; an event is in the queue at most once. Events have many classes, which makes reading
 * their fields slow, so the heap keeps its keys in arrays of its own.
 *
 * Most events schedule another one. The top of the heap therefore stays vacant while an event runs, and the first new
 * event sinks from there: one pass through the heap instead of two.
 */
import { assert } from "../../src/core/assert.ts";

export abstract class SimulatedEvent {
  /** True while it waits. Kept by the queue. */
  queued = false;

  abstract run(): void;
}

export class EventQueue {
  /** Microseconds since the start; never goes back. */
  nowUs = 0;
  /** Events that have run. */
  ran = 0;
  /** The heap: events, when they are due, and the numbers of their scheduling. */
  private readonly heap: SimulatedEvent[] = [];
  private times = new Float64Array(64);
  private sequences = new Float64Array(64);
  private nextSequence = 0;
  /** Places of the heap that are in use, including a vacant top. */
  private size = 0;
  private topVacant = false;

  get length(): number {
    return this.topVacant ? this.size - 1 : this.size;
  }

  /** @param delayUs - Whole, 0 or more. */
  schedule(event: SimulatedEvent, delayUs: number): void {
    assert(!event.queued, "an event waits once");
    assert(delayUs >= 0, "time does not go back");
    assert(Number.isInteger(delayUs), "time is whole microseconds");
    event.queued = true;
    if (this.topVacant) {
      this.topVacant = false;
      this.sink(event, this.nowUs + delayUs, this.nextSequence);
    } else {
      if (this.size === this.times.length) this.grow();
      if (this.size === this.heap.length) this.heap.push(event);
      this.size += 1;
      this.rise(event, this.nowUs + delayUs, this.nextSequence);
    }
    this.nextSequence += 1;
  }

  /** Those of the chosen events that are due at this time become due now, in their order. It sorts the whole queue. */
  hasten(dueUs: number, isChosen: (event: SimulatedEvent) => boolean): void {
    const { heap, times, sequences } = this;
    const waiting = heap
      .slice(0, this.size)
      .map((event, at) => {
        const timeUs = times[at] === dueUs && isChosen(event) ? this.nowUs : times[at]!;
        return { event, timeUs, sequence: sequences[at]! };
      })
      .slice(this.topVacant ? 1 : 0)
      .sort((a, b) => a.timeUs - b.timeUs || a.sequence - b.sequence);
    this.topVacant = false;
    this.size = waiting.length;
    for (const [at, { event, timeUs, sequence }] of waiting.entries()) {
      heap[at] = event;
      times[at] = timeUs;
      sequences[at] = sequence;
    }
  }

  /** Goes to the next event's time and runs it; false when there is none. */
  runNext(): boolean {
    const { heap, times } = this;
    if (this.topVacant) {
      this.topVacant = false;
      this.size -= 1;
      const last = this.size;
      if (last > 0) this.sink(heap[last]!, times[last]!, this.sequences[last]!);
    }
    if (this.size === 0) return false;
    const first = heap[0]!;
    const timeUs = times[0]!;
    this.topVacant = true;
    assert(timeUs >= this.nowUs, "time does not go back");
    this.nowUs = timeUs;
    this.ran += 1;
    first.queued = false;
    first.run();
    return true;
  }

  private grow(): void {
    const times = new Float64Array(2 * this.times.length);
    const sequences = new Float64Array(times.length);
    times.set(this.times);
    sequences.set(this.sequences);
    this.times = times;
    this.sequences = sequences;
  }

  /** Moves the newest event up from the last place. It runs after all others of its time. */
  private rise(event: SimulatedEvent, timeUs: number, sequence: number): void {
    const { heap, times, sequences } = this;
    let at = this.size - 1;
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      if (times[parent]! <= timeUs) break;
      heap[at] = heap[parent]!;
      times[at] = times[parent]!;
      sequences[at] = sequences[parent]!;
      at = parent;
    }
    heap[at] = event;
    times[at] = timeUs;
    sequences[at] = sequence;
  }

  /** Moves an event down from the top. */
  private sink(event: SimulatedEvent, timeUs: number, sequence: number): void {
    const { heap, times, sequences } = this;
    const { size } = this;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= size) break;
      let childUs = times[child]!;
      if (child + 1 < size) {
        const otherUs = times[child + 1]!;
        if (
          otherUs < childUs ||
          (otherUs === childUs && sequences[child + 1]! < sequences[child]!)
        ) {
          child += 1;
          childUs = otherUs;
        }
      }
      if (timeUs < childUs || (timeUs === childUs && sequence < sequences[child]!)) break;
      heap[at] = heap[child]!;
      times[at] = childUs;
      sequences[at] = sequences[child]!;
      at = child;
    }
    heap[at] = event;
    times[at] = timeUs;
    sequences[at] = sequence;
  }
}

/** Functions called later; the events that carry them are used again. */
export class Callbacks {
  private readonly free: CallbackEvent[] = [];

  constructor(private readonly queue: EventQueue) {}

  after(delayUs: number, callback: () => void): void {
    const event = this.free.pop() ?? new CallbackEvent(this.free);
    event.callback = callback;
    this.queue.schedule(event, delayUs);
  }
}

class CallbackEvent extends SimulatedEvent {
  callback: (() => void) | null = null;

  constructor(private readonly free: CallbackEvent[]) {
    super();
  }

  run(): void {
    const callback = this.callback!;
    this.callback = null;
    this.free.push(this);
    callback();
  }
}
