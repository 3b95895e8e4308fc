/**
 * Binds client ids to identities without any replicated state. The gate replaces the id that a client chose by a
 * *bound id*, and changes it back in every answer:
 *
 *     bound id = 64 bits of SHA-256(name, chosen id) ‖ the *owner*: 64 bits of SHA-256(name)
 *
 * Every replica computes the same id, also after a restart. Another identity that sends the same chosen id reaches a
 * different session, so it can neither take over replies nor disturb requests. The session table shows each session's
 * owner, which is all that a limit per identity needs (consensus/clients/client-sessions.ts).
 *
 * The id is part of a header's checksum, and a reply names its request by that checksum. A binding therefore remembers
 * both checksums of the latest request in each lane (wire/window.ts).
 */

import { createHash } from "node:crypto";
import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { headerWords } from "../../core/limits.ts";
import { u128Copy, u128Equal } from "../../core/u128.ts";
import { clientOwnerWord } from "../../protocol/operations.ts";
import { resealHeader } from "../../wire/build.ts";
import { frame, replyHeader, requestHeader } from "../../wire/header.ts";
import { laneIndex } from "../../wire/window.ts";
import { type BookRequest, bookRequestsOf } from "./book-rules.ts";

function writeOwner(name: string, id: Uint32Array): void {
  const digest = createHash("sha256").update("owner:").update(name).digest();
  // A client id is never zero.
  id[clientOwnerWord] = digest.readUInt32LE(0) | 1;
  id[clientOwnerWord + 1] = digest.readUInt32LE(4);
}

/** The owner of a bound id, as a key for maps. */
export function ownerKey(words: Uint32Array, clientAt: number): string {
  return `${words[clientAt + clientOwnerWord]}.${words[clientAt + clientOwnerWord + 1]}`;
}

export function ownerKeyOf(name: string): string {
  const id = new Uint32Array(4);
  writeOwner(name, id);
  return ownerKey(id, 0);
}

const scratchWords = new Uint32Array(headerWords);
const scratchBytes = new Uint8Array(scratchWords.buffer);

/** What a binding remembers of a request. */
class Passed {
  /** A reply does not name its book. */
  bookRequests: readonly BookRequest[] | null = null;
  /** Its number, or −1, and its checksum with each id. */
  request = -1;
  readonly chosenChecksum = new Uint32Array(4);
  readonly boundChecksum = new Uint32Array(4);
}

/** The client id of one connection. */
export class Binding {
  private readonly chosen = new Uint32Array(4);
  private readonly bound = new Uint32Array(4);
  /** By `laneIndex`. */
  private readonly lanes: (Passed | undefined)[] = [];
  /** Those of the reply that `unbindReply` has accepted last. */
  bookRequests: readonly BookRequest[] | null = null;

  constructor(name: string, words: Uint32Array, clientAt: number) {
    u128Copy(this.chosen, 0, words, clientAt);
    const digest = createHash("sha256").update("id:").update(this.chosen).update(name).digest();
    this.bound[0] = digest.readUInt32LE(0);
    this.bound[1] = digest.readUInt32LE(4);
    writeOwner(name, this.bound);
  }

  private latest(request: Uint32Array): Passed {
    const index = laneIndex(request);
    this.lanes[index] ??= new Passed();
    return this.lanes[index];
  }

  isFor(words: Uint32Array, clientAt: number): boolean {
    return u128Equal(words, clientAt, this.chosen, 0);
  }

  /** Rewrites a message from the client. */
  bind(message: Message, clientAt: number): void {
    assert(this.isFor(message.words, clientAt), "a connection has one client id");
    u128Copy(message.words, clientAt, this.bound, 0);
    resealHeader(message.bytes, 0);
  }

  bindRequest(request: Message): void {
    const { words } = request;
    const latest = this.latest(words);
    latest.request = words[requestHeader.word.request]!;
    latest.bookRequests = bookRequestsOf(request);
    u128Copy(latest.chosenChecksum, 0, words, frame.word.checksum);
    this.bind(request, requestHeader.word.client);
    u128Copy(latest.boundChecksum, 0, words, frame.word.checksum);
  }

  /**
   * A follower forwarded this client's request. Its reply will leave here, so derive the checksum that the client
   * knows.
   */
  noteForwarded(request: Message): void {
    const { words } = request;
    const latest = this.latest(words);
    assert(u128Equal(words, requestHeader.word.client, this.bound, 0), "it is this client's");
    // A late copy of an older request must not hide the latest.
    if (words[requestHeader.word.request]! < latest.request) return;
    latest.bookRequests = bookRequestsOf(request);
    latest.request = words[requestHeader.word.request]!;
    u128Copy(latest.boundChecksum, 0, words, frame.word.checksum);
    for (let word = 0; word < headerWords; word += 1) scratchWords[word] = words[word]!;
    u128Copy(scratchWords, requestHeader.word.client, this.chosen, 0);
    resealHeader(scratchBytes, 0);
    u128Copy(latest.chosenChecksum, 0, scratchWords, frame.word.checksum);
  }

  /** Restores the id in a message for the client, and leaves it unsealed. False if it is for another client. */
  unbind(words: Uint32Array, clientAt: number): boolean {
    if (!u128Equal(words, clientAt, this.bound, 0)) return false;
    u128Copy(words, clientAt, this.chosen, 0);
    return true;
  }

  /** As `unbind`. Also false if the request never passed this connection; the client then repeats it. */
  unbindReply({ words }: Message): boolean {
    const { requestChecksum, client } = replyHeader.word;
    for (const latest of this.lanes) {
      if (!latest || !u128Equal(words, requestChecksum, latest.boundChecksum, 0)) continue;
      u128Copy(words, requestChecksum, latest.chosenChecksum, 0);
      this.bookRequests = latest.bookRequests;
      return this.unbind(words, client);
    }
    return false;
  }
}
