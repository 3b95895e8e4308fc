/** A backup's connection to one address, at which any cluster may be listening. It times out as the real one does. */
import type { BackupLink } from "../../../src/backup/replicas.ts";
import { type Memory, scratchMemory } from "../../../src/wal/headers.ts";
import {
  type BackupQuestion,
  questionSizeMax,
  Topic,
  writeBackupQuestion,
} from "../../../src/wire/backup-message.ts";
import { PlaceState } from "../place.ts";
import { exponential } from "../streams.ts";
import type { Cluster } from "./cluster.ts";
import { second } from "./loop.ts";
import type { Process } from "./process.ts";
import type { World } from "./world.ts";

const silenceUs = 10 * second;
const message = scratchMemory(questionSizeMax);

export class Route {
  /** Until then, questions vanish. */
  cutUntilUs = 0;
  /** Until then, questions for the log and for blocks are slow. */
  slowUntilUs = 0;

  constructor(
    private readonly world: World,
    private readonly replica: number,
    private readonly cluster: () => Cluster,
  ) {}

  connect(process: Process): BackupLink {
    const name = `r${this.replica}`;
    return {
      name,
      trouble: `${name} does not answer`,
      ask: (question, room) => new Promise((resolve) => this.ask(process, question, room, resolve)),
    };
  }

  private ask(
    process: Process,
    question: BackupQuestion,
    room: Memory | undefined,
    resolve: (answer: Memory | null) => void,
  ): void {
    const { loop, format } = this.world;
    const { places, sources } = this.cluster();
    const place = places[this.replica]!;
    const { generation } = place;
    let ended = false;
    const end = (answer: Memory | null): void => {
      ended = true;
      process.after(this.delayUs(question), () => resolve(answer));
    };
    const arrive = (): void => {
      if (loop.nowUs < this.cutUntilUs) return;
      // A replica that still reads its superblock for the first time does not listen yet.
      const source = sources[this.replica];
      if (!source || place.state === PlaceState.down || place.generation !== generation) {
        end(null);
      } else if (place.paused) {
        loop.callbacks.after(place.pausedUntilUs - loop.nowUs, arrive);
      } else {
        writeBackupQuestion(message, format.cluster, 0, question);
        source.onQuestion(message, ({ bytes, size }) => {
          if (!ended) end(copyOf(bytes.subarray(0, size), room));
        });
      }
    };
    // A single server does not listen while it opens.
    if (places.length === 1 && place.state !== PlaceState.up) end(null);
    else loop.callbacks.after(this.delayUs(question), arrive);
    loop.callbacks.after(silenceUs, () => {
      if (!ended) end(null);
    });
  }

  private delayUs({ topic }: BackupQuestion): number {
    const isSlow = topic !== Topic.state && this.world.loop.nowUs < this.slowUntilUs;
    return 50 + exponential(this.world.random("links"), isSlow ? second / 2 : this.world.linkUs);
  }
}

function copyOf(bytes: Uint8Array, room = scratchMemory((bytes.length + 3) & ~3)): Memory {
  room.bytes.set(bytes);
  return {
    bytes: room.bytes.subarray(0, bytes.length),
    words: room.words.subarray(0, bytes.length >>> 2),
  };
}
