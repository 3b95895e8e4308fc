/**
 * Buffers registered with the kernel, so that it need not look up and pin their pages for every read and write. They
 * count as locked memory, which may be scarce for users other than root. The first refusal for lack of memory ends the
 * attempts and is recorded in the statistics. The buffers then work unregistered.
 *
 * A registered buffer stays mapped until the ring is closed, whatever happens to its owner.
 */
import type { IoBuffer } from "../io.ts";
import type { Engine } from "./engine.ts";
import { registrationRefusal } from "./errors.ts";

/** Entries in the ring's table: more than the number of buffers in a server's pools. */
const placesMax = 8192;

const noMemory = -12;
const tableFull = -28;

export class RegisteredBuffers {
  private open: boolean;

  constructor(private readonly engine: Engine) {
    this.open = this.accepted(engine.addon.ringReserveBuffers(engine.ringId, placesMax));
  }

  register(buffer: IoBuffer): void {
    if (!this.open || buffer.id < 0 || this.engine.isStopped) return;
    const { addon, ringId, stats } = this.engine;
    const error = addon.ringRegisterBuffer(ringId, buffer.id);
    if (this.accepted(error)) {
      stats.registered.buffers += 1;
      stats.registered.bufferBytes += buffer.sizeBytes;
    } else if (error === noMemory || error === tableFull) {
      this.open = false;
    }
  }

  private accepted(error: number): boolean {
    if (error < 0) this.engine.stats.registered.buffersRefusal = registrationRefusal(error);
    return error >= 0;
  }
}
