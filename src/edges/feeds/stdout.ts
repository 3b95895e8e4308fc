/** JSON Lines on stdout. The cursor moves once a file has the lines on disk, or a pipe has taken them. */
import {
  closeSync,
  fdatasync,
  fstatSync,
  openSync,
  readSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { promisify } from "node:util";
import { UserError } from "../../core/user-error.ts";
import type { CursorStore } from "./cursor-file.ts";
import { eventJson } from "./event-json.ts";
import type { EventSink } from "./events.ts";

const stdout = 1;

export function stdoutSink(file: CursorStore | undefined): EventSink {
  const stat = fstatSync(stdout);
  // Node.js replaces a closed stdout by /dev/null.
  if (
    file &&
    stat.isCharacterDevice() &&
    stat.rdev === statSync("/dev/null", { throwIfNoEntry: false })?.rdev
  )
    throw new UserError(
      "stdout is closed or discarded, so events would be lost; send it to a file or a pipe.",
    );
  const store = file ?? { cursor: undefined, save() {} };
  const put = stat.isFile() ? putInFile : putInStream;
  // A crash may have left half a line, which must not spoil the next event.
  let prefix = stat.isFile() && stat.size > 0 && !endsWithNewline(stat.size) ? "\n" : "";
  return {
    name: "stdout",
    open: async () => ({
      get cursor() {
        return store.cursor;
      },
      async write({ events, cursor }, onDelivered) {
        if (events.length > 0) {
          await put(`${prefix}${events.map(eventJson).join("\n")}\n`).catch(
            ({ code }: NodeJS.ErrnoException) => {
              throw new UserError(
                `stdout takes no more events (${code}); check its reader or disk, and start again.`,
              );
            },
          );
          prefix = "";
          onDelivered(events.length);
        }
        store.cursor = cursor;
        store.save();
      },
    }),
  };
}

/** `process.stdout` would ignore a short write to a full disk. The next page is decoded while the disk flushes. */
async function putInFile(text: string): Promise<void> {
  writeFileSync(stdout, text);
  await promisify(fdatasync)(stdout);
}

function putInStream(text: string): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(text, (error) => (error ? reject(error) : resolve()));
  });
}

/** False also where the system does not let stdout be read. */
function endsWithNewline(size: number): boolean {
  let fd: number | undefined;
  try {
    fd = openSync("/dev/stdout", "r");
    const last = Buffer.alloc(1);
    readSync(fd, last, 0, 1, size - 1);
    return last.toString() === "\n";
  } catch {
    return false;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}
