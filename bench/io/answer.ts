/**
 * The other end of the exchanges, as a process: answers every request of the given size, until its parent disconnects.
 * Arguments: the backend and the size. It sends its port to the parent.
 */
import { Completion, type SocketHandle } from "../../src/io/io.ts";
import { openIo } from "../../src/io/open-io.ts";
import { type BackendName, backends, replyBytes } from "./cases.ts";

const { io } = openIo(backends[process.argv[2] as BackendName]);
const sizeBytes = Number(process.argv[3]);
const { sockets } = io;

function serve(socket: SocketHandle): void {
  const buffer = io.files.allocate(sizeBytes);
  const received = new Completion(({ result }) => {
    if (result === sizeBytes) sockets.send(sent, socket, buffer, 0, replyBytes);
  });
  const receive = (): void => sockets.receive(received, socket, buffer, 0, sizeBytes, true);
  const sent = new Completion(receive);
  receive();
}

const { listener, port } = sockets.listen("127.0.0.1", 0);
const accepted = new Completion(({ result }) => {
  if (result < 0) throw new Error(`accept failed with ${result}`);
  serve(result);
  sockets.accept(accepted, listener);
});
io.start(() => {});
sockets.accept(accepted, listener);
process.on("disconnect", () => process.exit());
process.send!(port);
