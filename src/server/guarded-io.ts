/**
 * The I/O of a replica whose data file another machine may take over (io/locks/data-file-lock.ts). Nothing is written or
 * sent, and no write counts as done, unless this process holds the file at that moment. Refused operations end with
 * −ECANCELED.
 *
 * A machine that is suspended between the check and the call that follows still makes that one call when it wakes.
 */
import { assert } from "../core/assert.ts";
import { Completion, Errno, type Io } from "../io/io.ts";

/**
 * Lists every file and socket operation, so that a new one does not compile until it is either guarded or let through.
 * @param holds - Whether this process holds the data file right now.
 */
export function guardIo(io: Io, holds: () => boolean): Io {
  const { name, stats, files, sockets, timers, compute } = io;
  /** The proxy that the backend completes in place of each write's or sync's own completion. Both are reused. */
  const proxies = new WeakMap<Completion, Completion>();

  function checkedAtEnd(completion: Completion): Completion {
    begin(completion);
    return proxies.get(completion) ?? addProxy(completion);
  }

  function addProxy(completion: Completion): Completion {
    const proxy = new Completion(({ result }) => {
      end(completion, result < 0 || holds() ? result : Errno.canceled);
    });
    proxies.set(completion, proxy);
    return proxy;
  }

  function refuse(completion: Completion): void {
    begin(completion);
    timers.timeout(new Completion(() => end(completion, Errno.canceled)), 0);
  }

  return {
    name,
    stats,
    files: {
      write(completion, file, buffer, bufferAt, length, fileAt, durable) {
        if (!holds()) refuse(completion);
        else files.write(checkedAtEnd(completion), file, buffer, bufferAt, length, fileAt, durable);
      },
      sync(completion, file) {
        if (!holds()) refuse(completion);
        else files.sync(checkedAtEnd(completion), file);
      },
      allocate: files.allocate.bind(files),
      read: files.read.bind(files),
    },
    sockets: {
      send(completion, socket, buffer, bufferAt, length) {
        if (!holds()) refuse(completion);
        else sockets.send(completion, socket, buffer, bufferAt, length);
      },
      listen: sockets.listen.bind(sockets),
      accept: sockets.accept.bind(sockets),
      connect: sockets.connect.bind(sockets),
      cancelConnect: sockets.cancelConnect.bind(sockets),
      receive: sockets.receive.bind(sockets),
      closeSocket: sockets.closeSocket.bind(sockets),
      peerAddress: (socket) => sockets.peerAddress?.(socket) ?? "",
    },
    timers,
    compute,
    start: io.start.bind(io),
    stop: io.stop.bind(io),
  };
}

function begin(completion: Completion): void {
  assert(!completion.busy, "a completion is for one operation at a time");
  completion.busy = true;
}

function end(completion: Completion, result: number): void {
  completion.busy = false;
  completion.result = result;
  completion.onDone(completion);
}
