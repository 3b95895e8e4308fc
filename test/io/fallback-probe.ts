/**
 * The child of fallback.test.ts: opens a backend, moves something through it, has something computed, and
 * prints what it got as one line of JSON when the backend has stopped: which takes as long as the task, though nothing
 * else keeps the process alive. Arguments: backend, path of a file to write.
 */
import { closeSync, openSync } from "node:fs";
import { Completion } from "../../src/io/io.ts";
import { type IoOptions, openIo } from "../../src/io/open-io.ts";
import { BuildTask } from "../../src/native/kernels/sorted-runs/build-task.ts";
import { runKernels } from "../../src/native/kernels/sorted-runs/kernels.ts";

const [backend, path] = process.argv.slice(2) as [IoOptions["backend"], string];

/** Takes some milliseconds. */
function sorting(): BuildTask {
  const entries = 1 << 18;
  const from = Uint32Array.from({ length: entries * 4 }, (_, word) => Math.imul(word, 0x9e37_79b1));
  const task = new BuildTask(runKernels());
  task.begin(4);
  task.addInput(from, false);
  task.addPart(0, from.length);
  task.setTarget(new Uint32Array(from.length));
  task.sortWith(new Uint32Array(from.length));
  task.addOutput(0, entries);
  return task;
}

try {
  const { io, note } = openIo({ backend, drive: "owned" });
  const fd = openSync(path, "w+");
  const buffer = io.files.allocate(4096);
  io.start(() => {});
  const written = new Completion((done) => {
    const { result } = done;
    io.compute.compute(new Completion(() => {}), sorting());
    io.stop(() => {
      closeSync(fd);
      console.log(JSON.stringify({ name: io.name, note, result }));
    });
  });
  io.files.write(written, fd, buffer, 0, 4096, 0, true);
} catch (error) {
  const { name, code, message } = error as Error & { code: string };
  console.log(JSON.stringify({ name, code, message }));
}
