// @module-tag quick
import { expect, test } from "vitest";
import type { Message } from "../../bus/message-pool.ts";
import { headerSize } from "../../core/limits.ts";
import { Operation } from "../../protocol/operations.ts";
import { RequestFields, writeRequest } from "../../wire/build.ts";
import { replyHeader, requestHeader } from "../../wire/header.ts";
import { Binding } from "./client-ids.ts";

function blank(): Message {
  const bytes = new Uint8Array(headerSize);
  return { bytes, words: new Uint32Array(bytes.buffer), size: headerSize } as unknown as Message;
}

function requestOf(operation: number, request: number, lane: number): Message {
  const message = blank();
  const fields = Object.assign(new RequestFields(), { operation, request, lane });
  fields.client[0] = 7;
  writeRequest(message.bytes, message.words, 0, fields);
  return message;
}

test.each(["bindRequest", "noteForwarded"] as const)(
  "the writes and reads of all lanes get their replies after %s",
  (pass) => {
    const requests = [0, 2, 3, 4, 5, 6, 7, 8]
      .flatMap((lane) => [
        requestOf(Operation.createTransfers, 2 * lane + 1, lane),
        requestOf(Operation.lookupAccounts, 2 * lane + 2, lane),
      ])
      .reverse();
    const checksums = requests.map(({ words }) => words.slice(0, 4));
    const { client } = requestHeader.word;
    const binding = new Binding("shop", requests[0]!.words, client);
    for (const request of requests) {
      if (pass === "noteForwarded") binding.bind(request, client);
      binding[pass](request);
    }
    for (const [index, { bytes, words }] of requests.entries()) {
      const reply = blank();
      const { requestChecksum } = replyHeader.word;
      reply.bytes[replyHeader.at.operation] = bytes[requestHeader.at.operation]!;
      reply.words.set(words.subarray(client, client + 4), replyHeader.word.client);
      reply.words.set(words.subarray(0, 4), requestChecksum);
      expect(binding.unbindReply(reply)).toBe(true);
      expect(reply.words.slice(requestChecksum, requestChecksum + 4)).toEqual(checksums[index]);
    }
  },
);
