/** A connection from the plain listener. The owner's operations go straight to the backend. */
import { Completion, type IoBuffer, type SocketHandle, type SocketIo } from "../io.ts";
import type { OpenSocket } from "./connection.ts";
import type { SecurePeer } from "./secure-sockets.ts";

export class PlainSocket implements OpenSocket {
  readonly peer: SecurePeer;

  constructor(
    private readonly sockets: SocketIo,
    readonly handle: SocketHandle,
  ) {
    const address = sockets.peerAddress?.(handle) ?? "";
    this.peer = { channel: "plain", certificate: null, address };
  }

  receive(completion: Completion, to: IoBuffer, at: number, length: number, whole: boolean): void {
    this.sockets.receive(completion, this.handle, to, at, length, whole);
  }

  send(completion: Completion, from: IoBuffer, at: number, length: number): void {
    this.sockets.send(completion, this.handle, from, at, length);
  }

  close(onClosed: (result: number) => void): void {
    this.sockets.closeSocket(new Completion(({ result }) => onClosed(result)), this.handle);
  }
}
