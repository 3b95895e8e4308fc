/**
 * Where a message came from, as the layers above the bus see it. A sender belongs to a connection, not to a message,
 * so delivery allocates nothing. Connections are reused: a sender is valid only during the call that delivers the
 * message.
 */

/** What the transport has proved about the other end. It never comes from a message header. */
export interface Identity {
  readonly name: string;
}

export interface Sender {
  /** A `Peer`: the kind of process that the sender claims to be. */
  readonly peer: number;
  /** The index of the member that the sender claims to be, or −1. */
  readonly replica: number;
  /** Null if the transport does not authenticate. For a forwarded request it names the replica, not the client. */
  readonly identity: Identity | null;
}
