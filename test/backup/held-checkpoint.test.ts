/** A held checkpoint over a disk that performs and completes its operations in random order, and sometimes fails. */
import { expect, test } from "vitest";
import { blockSize } from "../../src/core/limits.ts";
import { Prng } from "../../src/core/prng.ts";
import { Completion, Errno, type FileIo, type IoBuffer } from "../../src/io/io.ts";
import { HeldCheckpoint, lanesBytes } from "../../src/server/backup-source/held-checkpoint.ts";
import { memoryBuffer } from "../wal/memory-file-io.ts";

const [dataFile, sideFile] = [1, 2];
const gridAt = 4 * blockSize;
const addresses = 96;

/** A block's content is its first word. */
class ShuffledDisk implements FileIo {
  readonly content = new Map<string, number>();
  /** Operations on this file fail. */
  failing = -1;
  private readonly steps: (() => void)[] = [];
  private onSide = 0;

  constructor(private readonly random: Prng) {}

  get sideIsBusy(): boolean {
    return this.onSide > 0;
  }

  allocate = memoryBuffer;
  sync = () => expect.fail("nothing is synced");

  read(...[completion, file, buffer, at, , fileAt]: Parameters<FileIo["read"]>) {
    this.start(completion, file, () => {
      buffer.words[at / 4] = this.content.get(`${file} ${fileAt}`)!;
    });
  }

  write(...[completion, file, buffer, at, , fileAt]: Parameters<FileIo["read"]>) {
    this.start(completion, file, () =>
      this.content.set(`${file} ${fileAt}`, buffer.words[at / 4]!),
    );
  }

  private start(completion: Completion, file: number, perform: () => void): void {
    if (file === sideFile) this.onSide += 1;
    this.steps.push(() => {
      completion.result = file === this.failing ? Errno.noSpace : blockSize;
      if (completion.result > 0) perform();
      this.steps.push(() => {
        if (file === sideFile) this.onSide -= 1;
        completion.onDone(completion);
      });
    });
  }

  step(): boolean {
    if (this.steps.length === 0) return false;
    this.steps.splice(this.random.below(this.steps.length), 1)[0]!();
    return true;
  }
}

type Ending = "never" | "released" | "side file fails" | "disk is full";

function run(seed: number, ending: Ending) {
  const random = new Prng(seed);
  const disk = new ShuffledDisk(random);
  const fileAt = (address: number): number => gridAt + (address - 1) * blockSize;
  for (let address = 1; address <= addresses; address += 1) {
    disk.content.set(`${dataFile} ${fileAt(address)}`, address);
  }
  const seen = { closes: 0, failures: [] as string[], reads: 0, started: 0, written: 0 };
  const hold = new HeldCheckpoint({
    io: disk,
    file: dataFile,
    gridAt,
    // Addresses 1 to 64, except 5.
    held: Uint32Array.of(0xffff_ffef, 0xffff_ffff),
    buffer: memoryBuffer(lanesBytes),
    side: {
      fd: sideFile,
      hasRoom: () => ending !== "disk is full",
      close() {
        expect(disk.sideIsBusy).toBe(false);
        seen.closes += 1;
      },
    },
    onFailed: (why) => seen.failures.push(why),
  });
  const writing = new Set<number>();
  for (let turn = 0; turn < 1500; turn += 1) {
    if (turn === 200 && ending === "released") hold.end();
    if (turn === 200 && ending === "side file fails") disk.failing = sideFile;
    const address = 1 + random.below(addresses);
    const buffer = { words: Uint32Array.of(1000 + turn) } as IoBuffer;
    // In bursts, so that writes queue for the lanes.
    const choice = turn % 300 < 100 ? random.below(2) : random.below(12);
    if (choice === 0 && !writing.has(address)) {
      writing.add(address);
      seen.started += 1;
      const done = new Completion(() => {
        writing.delete(address);
        seen.written += 1;
      });
      const write = () => disk.write(done, dataFile, buffer, 0, blockSize, fileAt(address));
      if (hold.protects(fileAt(address), blockSize))
        hold.writeLater(fileAt(address), blockSize, write);
      else write();
    } else if (choice === 1) {
      hold.read(address, buffer, 0, (read) => {
        if (read) expect(buffer.words[0], `seed ${seed}`).toBe(address);
        if (ending === "never") expect(read).toBe(address <= 64 && address !== 5);
        seen.reads += Number(read);
      });
    } else {
      disk.step();
    }
  }
  while (disk.step());
  return seen;
}

const seeds = Array.from({ length: 40 }, (_, index) => index + 1);

test("every read gets the held block, however often it is overwritten meanwhile", () => {
  for (const seed of seeds) {
    const { reads, started, written, closes, failures } = run(seed, "never");
    expect(reads).toBeGreaterThan(100);
    expect({ written, closes, failures }).toEqual({ written: started, closes: 0, failures: [] });
  }
});

test.each<[Ending, RegExp[]]>([
  ["released", []],
  ["side file fails", [/^its side file cannot be written/]],
  ["disk is full", [/^the disk has too little space/]],
])("%s: all writes go on, and the side file is closed once", (ending, reasons) => {
  for (const seed of seeds) {
    const { started, written, closes, failures } = run(seed, ending);
    const expected = reasons.map((reason) => expect.stringMatching(reason));
    expect({ written, closes, failures }).toEqual({
      written: started,
      closes: 1,
      failures: expected,
    });
  }
});
